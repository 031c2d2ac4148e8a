package contracts_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/test/forge"
)

// never is the first and last wrong round of a mistaken pause.
var never time.Time

// oracle is a contract with one signer, for tests that aren't about quorums.
type oracle struct {
	*contract
	keys  []signing.Key // the current signers
	spare []signing.Key // what replaceSigners draws from
}

func newOracle(t *testing.T) *oracle {
	t.Helper()
	keys := forge.Keys(t, 3)
	return &oracle{contract: newChain(t).gossipPrice(keys[:1], 1), keys: keys[:1], spare: keys[1:]}
}

// push starts a block, and stores an ETH-USD price in it. It returns the price's round, which started with the
// previous block.
func (c *oracle) push(usd any) time.Time {
	c.t.Helper()
	round := c.now
	c.wait(blockTime)
	c.expect(done, "update", eth(c.t, usd, round, c.keys...))
	return round
}

// sign returns a report of ETH-USD at $3,280.
func (c *oracle) sign(round, observedAt time.Time) *contracts.Report {
	c.t.Helper()
	return report(c.t, certify(c.t, network, round, observedAt, prices, c.keys...), "ETH-USD")
}

// revoke clears all prices, and keeps the signers.
func (c *oracle) revoke() {
	c.t.Helper()
	c.expect(done, "revoke", addressesOf(c.keys), uint8(1), maxAgeArgument)
}

// replaceSigners clears all prices, and replaces every signer.
func (c *oracle) replaceSigners() {
	c.t.Helper()
	c.keys, c.spare = c.spare[:1], c.spare[1:]
	c.revoke()
}

// resumeArgs returns the arguments of resume. Zero times mean that no round was wrong.
func (c *oracle) resumeArgs(from, until time.Time, pairs ...string) []any {
	c.t.Helper()
	pauses, err := c.call("pauses")
	if err != nil {
		c.t.Fatal(err)
	}
	return []any{pairs, uint32(max(from.Unix(), 0)), uint32(max(until.Unix(), 0)), pauses[0]}
}

// resume ends a pair's pause, and names its wrong rounds.
func (c *oracle) resume(pair string, from, until time.Time) {
	c.t.Helper()
	c.expect(done, "resume", c.resumeArgs(from, until, pair)...)
}

// withdraw pauses a pair, and resumes it with these wrong rounds.
func (c *oracle) withdraw(pair string, from, until time.Time) {
	c.t.Helper()
	c.expect(done, "pause", pair)
	c.resume(pair, from, until)
}

// feeds returns the feed of ETH-USD, and a PriceFeed that reads it.
func (c *oracle) feeds() []*contract {
	c.t.Helper()
	return []*contract{c.feed("ETH-USD"), c.priceFeed("ETH-USD", 0)}
}

// expectAs is expect for a call from another account.
func (c *contract) expectAs(sender common.Address, want, method string, args ...any) {
	c.t.Helper()
	usual := c.sender
	c.sender = sender
	c.expect(want, method, args...)
	c.sender = usual
}

// priceOf returns the expected result of read and verify for a report with one price.
func priceOf(r *contracts.Report) string {
	return fmt.Sprint([]any{r.Prices[0].Price, r.Round, r.ObservedAt})
}
