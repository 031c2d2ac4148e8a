package contracts_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/test/forge"
)

// smallBlock is the block gas limit that docs/guides/solidity.md requires of a chain.
const smallBlock = 5_300_000

// forks returns Ethereum's chain configurations, keyed by their latest fork.
func forks() map[string]params.ChainConfig {
	osaka := *params.MergedTestChainConfig
	prague := osaka
	prague.OsakaTime = nil
	cancun := prague
	cancun.PragueTime = nil
	shanghai := cancun
	shanghai.CancunTime = nil
	paris := shanghai
	paris.ShanghaiTime = nil
	london := paris
	london.TerminalTotalDifficulty = nil
	berlin := london
	berlin.LondonBlock = nil
	return map[string]params.ChainConfig{
		"Berlin": berlin, "London": london, "Paris": paris, "Shanghai": shanghai,
		"Cancun": cancun, "Prague": prague, "Osaka": osaka,
	}
}

// Besu's tutorial for a private chain has blocks of 4.7 million gas.
func TestDefaultNetworksContractFitsBesusTutorialChain(t *testing.T) {
	t.Parallel()
	chain := newChain(t)
	chain.gasLimit = 4_700_000
	if gas := chain.withoutFeeds(forge.Keys(t, 4), 3).last.MaxUsedGas; gas > chain.gasLimit {
		t.Errorf("the deployment takes %d gas, want at most %d", gas, chain.gasLimit)
	}
}

// The largest roster makes every transaction as expensive as it can be. Each change of the signers also runs the
// creation code of a new data contract.
func TestEveryForkSinceBerlinRunsContractsInSmallBlocks(t *testing.T) {
	t.Parallel()
	const members, quorum = 46, 31
	keys := forge.Keys(t, members)
	for name, fork := range forks() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			chain := newChain(t)
			chain.fork, chain.gasLimit = &fork, smallBlock
			c := chain.withoutFeeds(keys, quorum)
			feeds := []*contract{c.addFeed("ETH-USD", 8), c.priceFeed("ETH-USD", 8)}
			round := c.now
			signed := eth(t, 3000, round, keys[:quorum]...)
			c.wait(blockTime)
			c.expect(latest(3000, round), "read", "ETH-USD", signed)
			c.expect(done, "update", signed)
			c.wait(blockTime)
			for _, feed := range feeds {
				feed.expectPrice(firstID, 3000_0000_0000, round)
			}
			c.schedule(keys, quorum, c.now.Add(time.Hour))
			c.expect(done, "revoke", addressesOf(keys), uint8(quorum), maxAgeArgument)
			for _, feed := range feeds {
				feed.expectNoPrice()
			}
		})
	}
}

// instructions returns the opcodes in the compiler's output, up to the INVALID that separates code from data. It also
// returns the size of that data.
func instructions(code []byte) (opcodes []vm.OpCode, dataSize int) {
	for len(code) > 0 && vm.OpCode(code[0]) != vm.INVALID {
		opcode := vm.OpCode(code[0])
		opcodes = append(opcodes, opcode)
		code = code[1:]
		if opcode.IsPush() {
			code = code[opcode-vm.PUSH0:]
		}
	}
	return opcodes, len(code)
}

// The compiler's target is Paris, which has two opcodes that Berlin doesn't. This covers the paths that no test runs
// under Berlin's rules.
func TestBytecodeHasOnlyBerlinOpcodes(t *testing.T) {
	t.Parallel()
	const maxDataSize = 200 // the compiler's metadata, and a few constants
	berlin, err := vm.LookupInstructionSet(params.Rules{IsBerlin: true})
	if err != nil {
		t.Fatal(err)
	}
	oracle := newChain(t).gossipPrice(forge.Keys(t, 4), 3)
	feed := oracle.priceFeed("ETH-USD", 8)
	oracleCode := oracle.state.GetCode(oracle.address)
	_, embeddedSize := instructions(oracleCode)
	// Each contract is a sequence of programs: a constructor is followed by the code that it deploys, and
	// GossipPrice's code by the constructor of Feed.
	for name, program := range map[string]struct {
		code   []byte
		isLast bool
	}{
		"GossipPrice's constructor": {oracle.Bytecode, false},
		"GossipPrice":               {oracleCode, false},
		"Feed's constructor":        {oracleCode[len(oracleCode)-embeddedSize+1:], false},
		"Feed":                      {oracle.state.GetCode(oracle.feed("ETH-USD").address), true},
		"PriceFeed's constructor":   {feed.Bytecode, false},
		"PriceFeed":                 {oracle.state.GetCode(feed.address), true},
	} {
		opcodes, dataSize := instructions(program.code)
		if program.isLast && dataSize > maxDataSize {
			t.Errorf("the last %d bytes of %s weren't scanned, want at most %d", dataSize, name, maxDataSize)
		}
		if !slices.Contains(opcodes, vm.RETURN) {
			t.Errorf("the scan of %s ended after %d opcodes, before any RETURN", name, len(opcodes))
		}
		for _, opcode := range opcodes {
			exists := berlin[opcode].HasCost() || opcode == vm.STOP
			if !exists || opcode == vm.PREVRANDAO { // in Berlin, the same byte means DIFFICULTY
				t.Fatalf("%s contains %s, which Berlin doesn't have", name, opcode)
			}
		}
	}
}
