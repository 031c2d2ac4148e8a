//go:build slow && unix

package onchain_test

import (
	"strings"
	"testing"
	"time"
)

// The test follows "If the contract can't pause" in docs/guides/contracts.md on the contract of release 0609fee, first
// without the wait and then with it. The network stops BTC-USD and keeps signing ETH-USD, and the relay runs throughout.
func TestWrongPriceStaysClearedOnlyAfterMaxAge(t *testing.T) {
	t.Parallel()
	const wrong, both = "BTC-USD", "ETH-USD,BTC-USD"
	s := newShell(t)
	guide := s.read("../../docs/guides/contracts.md")
	o := &operator{shell: s, page: &page{t: t, blocks: blocksOf(guide)}, nodes: map[string]func(){}}
	_, section, _ := strings.Cut(guide, "### If the contract can't pause")
	procedure := openPage(t, section)
	wait, revoke := procedure.next("MAX_AGE="), procedure.next("--wrong-price")
	readMaxAge, _, _ := strings.Cut(wait, "sleep")
	revoke = readMaxAge + revoke
	latest := strings.Replace(callLatest, "ETH-USD", wrong, 1)

	source := o.freeAddress()
	o.start("gossip-price replay-prices --step 1h --also " + wrong + " --addr " + source)
	o.run("GP_PRICEURL=http://" + source)
	o.createNetwork()
	o.restartNodes(both)
	o.start("sh acme/local.sh bootstrap") // only now, because restartNodes briefly removes network.env
	o.deployRelease("0609fee", berlinRules)
	o.startRelay()
	price := strings.Fields(o.await(latest))[0]

	o.restartNodes("ETH-USD")
	o.expect(o.run(revoke), receiptSucceeded)
	o.expect(o.await(latest), price) // the relay has pushed it back

	o.run(wait)
	o.expect(o.run(latest), price) // waiting alone clears nothing
	block := o.blockOf(o.run(revoke))
	noPrice := o.selector("NoPrice(string)")
	o.expect(o.mustFail(atBlock(callLatest, block)), noPrice) // the other pair is cleared too
	o.awaitRoundAfter(time.Now().Add(5 * time.Second))
	o.expect(o.mustFail(latest), noPrice)
	o.expect(o.run("gossip-price contract check acme"), matchesRoster)

	o.restartNodes(both)
	o.await(latest)
}

// restartNodes runs the four members with the given GP_PAIRS.
func (o *operator) restartNodes(pairs string) {
	for _, stop := range o.nodes {
		stop()
	}
	o.run("sed -i.old 's/^GP_PAIRS=.*/GP_PAIRS=" + pairs + "/' acme/network.env")
	for _, name := range []string{"node1", "node2", "node3", "node4"} {
		o.nodes[name] = o.start("sh acme/local.sh " + name)
	}
}
