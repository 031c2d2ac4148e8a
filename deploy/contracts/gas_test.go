package contracts_test

import (
	"bytes"
	"fmt"
	"math/big"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/core/tracing"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

// These budgets apply to 3 of 4 signers under the Osaka rules.
const (
	maxSinglePriceGas = 66_000
	maxBatchPriceGas  = 24_000 // per price, in a batch of ten or more
	maxReadGas        = 5_700
	maxHiddenReadGas  = 8_000 // in the block of an update
)

// bench is a contract whose gas is measured, with the pairs of its network.
type bench struct {
	*contract
	members []signing.Key
	quorum  int
	pairs   []price.Pair
}

func newBench(t *testing.T, isAmsterdam bool, members, quorum, pairs int) *bench {
	t.Helper()
	chain := newChain(t)
	if isAmsterdam {
		chain.useAmsterdam()
	}
	b := &bench{members: forge.Keys(t, members), quorum: quorum}
	b.contract = chain.withoutFeeds(b.members, quorum)
	for i := range pairs {
		b.pairs = append(b.pairs, price.Pair(fmt.Sprintf("A%02d-USD", i)))
	}
	return b
}

// withFeeds adds a feed for every pair.
func (b *bench) withFeeds(decimals uint8) *bench {
	for _, pair := range b.pairs {
		b.addFeed(string(pair), decimals)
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

// steadyState returns the highest gas per price of five updates.
func (b *bench) steadyState(count int) (gas int) {
	for range 5 {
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

// settle is pull for a round that is older than maxAge.
func (b *bench) settle(count int) int {
	r := b.next(count)
	b.wait(time.Hour)
	return b.inTransaction(b.contract, "verify", r.Prices[0].Pair, r)
}

// inTransaction returns what a call adds to a consumer's transaction that carries its arguments.
func (b *bench) inTransaction(c *contract, method string, args ...any) int {
	data, err := c.ABI.Pack(method, args...)
	if err != nil {
		b.t.Fatal(err)
	}
	zeros := bytes.Count(data, []byte{0})
	calldataGas := zeros*int(params.TxDataZeroGas) + (len(data)-zeros)*int(params.TxDataNonZeroGasEIP2028)
	return b.inContract(c, method, args...) + calldataGas
}

// inContract returns what a call costs a consumer that has the arguments in its code: the access to a cold account,
// and the execution.
func (b *bench) inContract(c *contract, method string, args ...any) int {
	var gas uint64
	c.tracer = &tracing.Hooks{OnExit: func(_ int, _ []byte, used uint64, _ error, _ bool) { gas = used }}
	defer func() { c.tracer = nil }()
	if _, err := c.call(method, args...); err != nil {
		b.t.Fatal(err)
	}
	if c.fork.AmsterdamTime != nil {
		return int(gas + params.ColdAccountAccessAmsterdam)
	}
	return int(gas + params.ColdAccountAccessCostEIP2929)
}

func withCommas(gas int) string {
	if gas < 1000 {
		return fmt.Sprint(gas)
	}
	return fmt.Sprintf("%s,%03d", withCommas(gas/1000), gas%1000)
}

// tableRow formats a row of a table in docs/internals/gas.md, and checks the first figure against a limit, unless that
// is 0.
func tableRow(t *testing.T, what string, limit int, gas ...int) string {
	t.Helper()
	if limit > 0 && gas[0] > limit {
		t.Errorf("%s: %d gas, want at most %d", what, gas[0], limit)
	}
	cells := []string{what}
	for _, figure := range gas {
		cells = append(cells, withCommas(figure))
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// TestGasPerPriceIsWithinBudget measures the gas per price, and compares the table with docs/internals/gas.md:
// go test -run TestGasPerPriceIsWithinBudget -v ./deploy/contracts
func TestGasPerPriceIsWithinBudget(t *testing.T) {
	t.Parallel()
	table := "| Update | 3 of 4 signers | 13 of 19 | 3 of 4, Amsterdam | 13 of 19, Amsterdam |\n|---|---|---|---|---|\n"
	for _, row := range []struct {
		what         string
		measure      func(b *bench, count int) int
		count, pairs int
		decimals     uint8
		limit        int
	}{
		{"Single pair", (*bench).steadyState, 1, 1, 8, maxSinglePriceGas},
		{"Single pair, not 8 decimals", (*bench).steadyState, 1, 1, 18, 0},
		{"Single pair, roster change scheduled", (*bench).whileScheduled, 1, 1, 8, 0},
		{"1 of 10 pairs", (*bench).steadyState, 1, 10, 8, 0},
		{"Batch of 10 pairs", (*bench).steadyState, 10, 10, 8, maxBatchPriceGas},
		{"Batch of 30 out of 100 pairs", (*bench).steadyState, 30, 100, 8, maxBatchPriceGas},
		{"Duplicate (reverts)", (*bench).repeated, 1, 1, 8, 0},
		{"`read`, 1 of 10 pairs", (*bench).pull, 1, 10, 8, 0},
		{"`verify`, 1 of 10 pairs", (*bench).settle, 1, 10, 8, 0},
		{"`readMany`, 10 pairs", (*bench).pull, 10, 10, 8, 0},
	} {
		var gas []int
		for _, isAmsterdam := range []bool{false, true} {
			for _, size := range [][2]int{{4, 3}, {19, 13}} {
				b := newBench(t, isAmsterdam, size[0], size[1], row.pairs).withFeeds(row.decimals)
				gas = append(gas, row.measure(b, row.count))
			}
		}
		table += tableRow(t, row.what, row.limit, gas...)
	}
	compareWithDocs(t, "internals/gas.md", "gas", table)
}

// TestGasOfReadsIsWithinBudget measures what consumers pay.
func TestGasOfReadsIsWithinBudget(t *testing.T) {
	t.Parallel()
	const pair = "A00-USD"
	benches := []*bench{newBench(t, false, 4, 3, 1).withFeeds(8), newBench(t, true, 4, 3, 1).withFeeds(8)}
	table := "| Read | Osaka | Amsterdam |\n|---|---|---|\n"
	add := func(what string, limit int, measure func(*bench) int) {
		table += tableRow(t, what, limit, measure(benches[0]), measure(benches[1]))
	}
	for _, b := range benches {
		b.steadyState(1)
		b.wait(blockTime)
	}
	latestRoundData := func(b *bench) int { return b.inContract(b.feed(pair), "latestRoundData") }
	add("`latestRoundData`", maxReadGas, latestRoundData)
	add("`latestAnswer`", maxReadGas, func(b *bench) int { return b.inContract(b.feed(pair), "latestAnswer") })
	add("`getRoundData`", 0, func(b *bench) int { return b.inContract(b.feed(pair), "getRoundData", big.NewInt(firstID)) })
	add("`latestRoundData` of a `PriceFeed`", 0, func(b *bench) int {
		return b.inContract(b.priceFeed(pair, 18), "latestRoundData")
	})
	add("`latest` of `GossipPrice`", 0, func(b *bench) int { return b.inContract(b.contract, "latest", pair) })
	add("`latestRoundData`, in the block of an update", maxHiddenReadGas, func(b *bench) int {
		b.first(1)
		return latestRoundData(b)
	})
	compareWithDocs(t, "internals/gas.md", "read gas", table)
}

// TestGasOfOtherCallsMatchesDocs measures what owners pay.
func TestGasOfOtherCallsMatchesDocs(t *testing.T) {
	t.Parallel()
	const pair = "A00-USD"
	benches := []*bench{newBench(t, false, 4, 3, 1), newBench(t, true, 4, 3, 1)}
	table := "| Operation (3 of 4 signers) | Osaka | Amsterdam |\n|---|---|---|\n"
	add := func(what string, send func(*bench)) {
		send(benches[0])
		send(benches[1])
		table += tableRow(t, what, 0, int(benches[0].last.UsedGas), int(benches[1].last.UsedGas))
	}
	add("Deploy `GossipPrice`", func(*bench) {})
	add("`addFeed`", func(b *bench) { b.withFeeds(8) })
	add("Deploy a `PriceFeed`", func(b *bench) { b.last = b.priceFeed(pair, 18).last })
	add("`schedule`", func(b *bench) { b.schedule(b.members, 3, b.now.Add(time.Hour)) })
	add("`pause`", func(b *bench) { b.expect(done, "pause", pair) })
	add("`resume`, with wrong rounds", func(b *bench) {
		b.expect(done, "resume", []string{pair}, uint32(0), uint32(b.now.Unix()), uint64(1))
	})
	add("`revoke` of 3 keys, with 20 feeds", func(b *bench) {
		b.addFeeds(19)
		b.expect(done, "revoke", addressesOf(forge.Keys(t, 7)[3:]), uint8(3), maxAgeArgument)
	})
	compareWithDocs(t, "internals/gas.md", "other gas", table)
}

// revoke writes to every feed, and bans the keys of every term. It is for emergencies, so it must fit a transaction
// even after eight complete changes of the largest roster.
func TestGasOfLargestRevokeIsWithinBudget(t *testing.T) {
	t.Parallel()
	const members, quorum, maxTerms = 46, 31, 8
	keys := slices.Collect(slices.Chunk(forge.Keys(t, (maxTerms+1)*members), members))
	for isAmsterdam, budget := range map[bool]uint64{false: params.MaxTxGas, true: 60_000_000} {
		b := newBench(t, isAmsterdam, members, quorum, 0)
		b.expect(done, "configure", addressesOf(keys[0]), uint8(quorum), maxAgeArgument)
		b.addFeeds(maxFeeds)
		for i := 1; i < maxTerms; i++ {
			b.schedule(keys[i], quorum, b.now.Add(time.Duration(i)*time.Second))
		}
		b.wait(blockTime)
		b.expect(done, "revoke", addressesOf(keys[maxTerms]), uint8(quorum), maxAgeArgument)
		t.Logf("Amsterdam = %t: %d gas", isAmsterdam, b.last.UsedGas)
		if b.last.UsedGas > budget {
			t.Errorf("Amsterdam = %t: revoke took %d gas, want at most %d", isAmsterdam, b.last.UsedGas, budget)
		}
	}
}
