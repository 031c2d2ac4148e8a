//go:build slow && unix

package onchain_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"
)

// releasedBytecodes returns the creation code of each released GossipPrice, keyed by one release that has it.
func (s *shell) releasedBytecodes() map[string]string {
	files, err := filepath.Glob("../released/testdata/*/contracts/GossipPrice.json")
	if len(files) == 0 {
		s.t.Fatalf("found no released contracts (error: %v)", err)
	}
	bytecodes := map[string]string{}
	seen := map[string]bool{}
	for _, file := range files {
		var compiled struct{ Bytecode string }
		s.check(json.Unmarshal([]byte(s.read(file)), &compiled))
		if !seen[compiled.Bytecode] {
			seen[compiled.Bytecode] = true
			bytecodes[filepath.Base(filepath.Dir(filepath.Dir(file)))] = compiled.Bytecode
		}
	}
	return bytecodes
}

// A deployed contract can't be upgraded, so today's relay and commands must work with each one that was released.
func TestRelayAndCommandsWorkWithEveryReleasedContract(t *testing.T) {
	t.Parallel()
	s := newShell(t)
	guide := blocksOf(s.read("../../docs/guides/contracts.md"))
	network := &operator{shell: s, nodes: map[string]func(){}}
	network.startNetwork()
	for release, bytecode := range s.releasedBytecodes() {
		t.Run(release, func(t *testing.T) {
			t.Parallel()
			o := &operator{
				shell: &shell{t: t, dir: t.TempDir(), variables: slices.Clone(s.variables)},
				page:  &page{t: t, blocks: guide},
			}
			o.run("HOME=$PWD; tar -C " + s.dir + " --exclude data -cf - acme | tar -xpf -") // without the live databases
			o.startChain(defaultRules, o.page)
			arguments := o.find(`"arguments":"0x(\w+)"`, o.run("gossip-price contract deploy acme --owner $OWNER --json"))
			deploy := o.page.next("contract deploy", "$(gossip-price contract deploy acme --owner $OWNER)", bytecode+arguments)
			o.expect(o.run(deploy), matchesRoster)

			o.startRelay()
			o.await(callLatest)
			if release == "64e38eb" { // a v1 contract has no feeds, schedule or revoke
				return
			}
			o.run(o.page.next("contract feed"))
			o.run("cast call $FEED 'latestRoundData()'")
			o.mustFail(o.guide("contracts", "org change acme --add node5"))
			o.expect(o.run(o.guide("contracts", "for data in")), matchesRoster)
			o.expect(o.run(o.guide("contracts", "--stolen")), "1 (success)")
			o.mustFail(callLatest)
		})
	}
}
