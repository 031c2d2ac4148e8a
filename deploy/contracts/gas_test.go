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
	// maxLinkedPriceGas is that budget if the pair has a linked feed. It is what Chronicle's update costs.
	maxLinkedPriceGas = 70_600
	// maxLinkedReadGas is the budget for reading a linked feed, outside the block of an update.
	maxLinkedReadGas = 6_000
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

// withFeeds is steadyState with a linked feed for every pair.
func (b *bench) withFeeds(count int) int {
	for _, pair := range b.pairs {
		b.linkedFeed(string(pair), 8)
	}
	return b.steadyState(count)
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

// settle is pull for a round that is older than maxAge.
func (b *bench) settle(count int) int {
	r := b.next(count)
	b.wait(time.Hour)
	return b.inTransaction(b.contract, "verify", r.Prices[0].Pair, r)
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
		{"Single pair with a linked feed", (*bench).withFeeds, 1, 1, maxLinkedPriceGas},
		{"Single pair, roster change scheduled", (*bench).whileScheduled, 1, 1, maxSinglePriceGas},
		{"1 of 10 pairs", (*bench).steadyState, 1, 10, maxSinglePriceGas},
		{"Batch of 10 pairs", (*bench).steadyState, 10, 10, maxSinglePriceGas / 3},
		{"Batch of 10 pairs with linked feeds", (*bench).withFeeds, 10, 10, maxLinkedPriceGas / 2},
		{"Batch of 30 out of 100 pairs", (*bench).steadyState, 30, 100, maxSinglePriceGas / 3},
		{"First price, without a feed", (*bench).first, 1, 1, 0},
		{"Duplicate (reverts with `NothingNew`)", (*bench).repeated, 1, 1, 0},
		{"Caller-supplied: `read`, 1 of 10 pairs", (*bench).pull, 1, 10, 0},
		{"Caller-supplied: `verify`, 1 of 10 pairs", (*bench).settle, 1, 10, 0},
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

// TestGasOfReadsIsWithinBudget measures what consumers pay.
func TestGasOfReadsIsWithinBudget(t *testing.T) {
	t.Parallel()
	b := newBench(t, 4, 3, 1)
	pair := string(b.pairs[0])
	linked, unlinked := b.linkedFeed(pair, 8), b.priceFeed(pair, 8)
	for range 65 {
		b.first(1)
	}
	table := "| Read | Linked feed | Unlinked feed |\n|---|---|---|\n"
	add := func(what, method string, args ...any) int {
		gas := b.inContract(linked, method, args...)
		table += fmt.Sprintf("| %s | %s | %s |\n", what, withCommas(gas), withCommas(b.inContract(unlinked, method, args...)))
		return gas
	}
	previous := id(b.now.Add(-blockTime - time.Second))
	b.wait(blockTime)
	for _, method := range []string{"latestAnswer", "latestRoundData"} {
		if gas := add("`"+method+"`", method); gas > maxLinkedReadGas {
			t.Errorf("%s: %d gas, want at most %d", method, gas, maxLinkedReadGas)
		}
	}
	add("`getRoundData`, previous round", "getRoundData", previous)
	b.first(1)
	add("`latestRoundData`, in the block of an update", "latestRoundData")
	compareWithDocs(t, "internals/gas.md", "read gas", table)
}

// TestGasOfOtherCallsMatchesDocs measures what owners pay, and consumers without a feed.
func TestGasOfOtherCallsMatchesDocs(t *testing.T) {
	t.Parallel()
	table := "| Operation (3 of 4 signers) | Gas |\n|---|---|\n"
	add := func(what string, gas int) { table += fmt.Sprintf("| %s | %s |\n", what, withCommas(gas)) }
	b := newBench(t, 4, 3, 1)
	send := func(what, method string, args ...any) {
		b.expect(done, method, args...)
		add(what, int(b.last.UsedGas))
	}
	pair := string(b.pairs[0])
	add("Deploy `GossipPrice`", int(b.last.UsedGas))
	send("`addFeed` (64 history slots)", "addFeed", pair, uint8(8))
	add("Deploy an unlinked feed (64 history slots)", int(b.priceFeed("OTHER-USD", 8).last.UsedGas))
	add("First price, with a linked feed", b.first(1))
	b.wait(blockTime)
	add("`latest`", b.inContract(b.contract, "latest", pair))
	send("`keep`, 100 more slots", "keep", pair, uint16(164))
	b.schedule(b.members, 3, b.now.Add(time.Hour))
	add("`schedule`", int(b.last.UsedGas))
	send("`pause`", "pause", pair)
	send("`resume`", "resume", pair)
	for i := range 19 {
		b.linkedFeed(fmt.Sprintf("B%d-USD", i), 8)
	}
	b.wait(blockTime)
	send("`revoke`, with 20 linked feeds", "revoke", addressesOf(b.members), uint8(3), maxAgeArgument)
	compareWithDocs(t, "internals/gas.md", "other gas", table)
}
