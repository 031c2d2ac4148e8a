package contracts_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

const (
	// maxSinglePriceGas is the gas budget for one price with 3 of 4 signers. In a batch of ten, each price gets a
	// third of it.
	maxSinglePriceGas = 69_000
	// transactionGas is the base cost of a transaction.
	transactionGas = 21_000
)

// bench is a contract whose gas is measured, with the pairs of its network.
type bench struct {
	*contract
	members []signing.Key
	quorum  int
	pairs   []price.Pair
}

func newBench(t *testing.T, members, quorum, pairs int) *bench {
	t.Helper()
	b := &bench{members: forge.Keys(t, members), quorum: quorum}
	b.contract = newChain(t).gossipPrice(b.members, quorum)
	for i := range pairs {
		b.pairs = append(b.pairs, price.Pair(fmt.Sprintf("A%02d-USD", i)))
	}
	return b
}

// next starts a block and returns a report for a new round, with count pairs spread evenly over all pairs. The
// last members sign, which is the most expensive case.
func (b *bench) next(count int) *contracts.Report {
	var seen strings.Builder
	var chosen []price.Pair
	for i, pair := range b.pairs {
		fmt.Fprintf(&seen, "%s %d.25\n", pair, 3280+i)
		if i%(len(b.pairs)/count) == 0 && len(chosen) < count {
			chosen = append(chosen, pair)
		}
	}
	round := b.now
	b.wait(blockTime)
	signers := b.members[len(b.members)-b.quorum:]
	return report(b.t, certify(b.t, network, round, round, seen.String(), signers...), chosen...)
}

// first sends one update and returns its gas per price.
func (b *bench) first(count int) int {
	b.expect(done, "update", b.next(count))
	return int(b.last.UsedGas) / count
}

// steadyState returns the highest gas per price over the four updates after the first, which is two passes through
// the ring buffer.
func (b *bench) steadyState(count int) (gas int) {
	b.first(count)
	for range 4 {
		gas = max(gas, b.first(count))
	}
	return gas
}

// whileScheduled is steadyState with a roster change pending.
func (b *bench) whileScheduled(count int) int {
	b.schedule(b.members, b.quorum, b.now.Add(time.Hour))
	return b.steadyState(count)
}

// repeated returns the gas per price of an update that another relay has already sent.
func (b *bench) repeated(count int) int {
	r := b.next(count)
	b.expect(done, "update", r)
	b.expect("NothingNew", "update", r)
	return int(b.last.UsedGas) / count
}

// pull returns the gas per price, including calldata, when a consumer supplies the report.
func (b *bench) pull(count int) int {
	b.first(count)
	r := b.next(count)
	if count == 1 {
		return b.inTransaction(b.contract, "read", r.Prices[0].Pair, r)
	}
	var pairs []string
	for _, p := range r.Prices {
		pairs = append(pairs, p.Pair)
	}
	return b.inTransaction(b.contract, "readMany", pairs, r) / count
}

// inTransaction returns what a call adds to a consumer's transaction that carries its arguments.
func (b *bench) inTransaction(c *contract, method string, args ...any) int {
	if _, err := c.call(method, args...); err != nil {
		b.t.Fatal(err)
	}
	return int(c.last.UsedGas+params.ColdAccountAccessCostEIP2929) - transactionGas
}

// inContract returns what a call costs a consumer that has the arguments in its code.
func (b *bench) inContract(c *contract, method string, args ...any) int {
	data, err := c.ABI.Pack(method, args...)
	if err != nil {
		b.t.Fatal(err)
	}
	return b.inTransaction(c, method, args...) - calldataGas(data)
}

func calldataGas(data []byte) int {
	zeros := uint64(bytes.Count(data, []byte{0}))
	others := uint64(len(data)) - zeros
	return int(zeros*params.TxDataZeroGas + others*params.TxDataNonZeroGasEIP2028)
}

func withCommas(gas int) string {
	if gas < 1000 {
		return fmt.Sprint(gas)
	}
	return fmt.Sprintf("%s,%03d", withCommas(gas/1000), gas%1000)
}

// TestGasPerPriceIsWithinBudget measures the gas per price, and compares the table with docs/internals/gas.md:
// go test -run TestGasPerPriceIsWithinBudget -v ./deploy/contracts
func TestGasPerPriceIsWithinBudget(t *testing.T) {
	t.Parallel()
	table := "| Update | 3 of 4 signers | 13 of 19 signers |\n|---|---|---|\n"
	for _, row := range []struct {
		what         string
		measure      func(b *bench, count int) int
		count, pairs int
		limit        int // with 3 of 4 signers; 0 means no limit
	}{
		{"Single pair", (*bench).steadyState, 1, 1, maxSinglePriceGas},
		{"Single pair, roster change scheduled", (*bench).whileScheduled, 1, 1, maxSinglePriceGas},
		{"1 of 10 pairs", (*bench).steadyState, 1, 10, maxSinglePriceGas},
		{"Batch of 10 pairs", (*bench).steadyState, 10, 10, maxSinglePriceGas / 3},
		{"Batch of 30 out of 100 pairs", (*bench).steadyState, 30, 100, maxSinglePriceGas / 3},
		{"First price, without a feed", (*bench).first, 1, 1, 0},
		{"Duplicate (reverts with `NothingNew`)", (*bench).repeated, 1, 1, 0},
		{"Caller-supplied: `read`, 1 of 10 pairs", (*bench).pull, 1, 10, 0},
		{"Caller-supplied: `readMany`, 10 pairs", (*bench).pull, 10, 10, 0},
	} {
		few := row.measure(newBench(t, 4, 3, row.pairs), row.count)
		many := row.measure(newBench(t, 19, 13, row.pairs), row.count)
		if row.limit > 0 && few >= row.limit {
			t.Errorf("%s: %d gas, want less than %d", row.what, few, row.limit)
		}
		table += fmt.Sprintf("| %s | %s | %s |\n", row.what, withCommas(few), withCommas(many))
	}
	compareWithDocs(t, "internals/gas.md", "gas", table)
}

// TestGasOfOtherCallsMatchesDocs measures what readers and owners pay.
func TestGasOfOtherCallsMatchesDocs(t *testing.T) {
	t.Parallel()
	table := "| Operation (3 of 4 signers) | Gas |\n|---|---|\n"
	add := func(what string, gas int) { table += fmt.Sprintf("| %s | %s |\n", what, withCommas(gas)) }
	b := newBench(t, 4, 3, 1)
	pair := string(b.pairs[0])
	add("Deploy `GossipPrice`", int(b.last.UsedGas))
	feed := b.priceFeed(pair, 8)
	add("Deploy a `PriceFeed` (64 history slots)", int(feed.last.UsedGas))
	add("First price, with a feed", b.first(1))
	for range 64 {
		b.first(1)
	}
	previous := id(b.now.Add(-blockTime - time.Second))
	b.wait(blockTime)
	add("`latest`", b.inContract(b.contract, "latest", pair))
	add("`latestRoundData`", b.inContract(feed, "latestRoundData"))
	add("`getRoundData`, previous round", b.inContract(feed, "getRoundData", previous))
	b.expect(done, "keep", pair, uint16(164))
	add("`keep`, 100 more slots", int(b.last.UsedGas))
	b.schedule(b.members, 3, b.now.Add(time.Hour))
	add("`schedule`", int(b.last.UsedGas))
	compareWithDocs(t, "internals/gas.md", "other gas", table)
}
