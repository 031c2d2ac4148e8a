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

// oracle is a contract with one signer, for tests that aren't about quorums.
type oracle struct {
	*contract
	keys  []signing.Key // the current signers
	spare []signing.Key // the signers after replaceSigners
}

func newOracle(t *testing.T) *oracle {
	t.Helper()
	keys := forge.Keys(t, 2)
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
	c.keys, c.spare = c.spare, c.keys
	c.revoke()
}

func (c *oracle) pauseAndResume(pair string) {
	c.t.Helper()
	c.expect(done, "pause", pair)
	c.expect(done, "resume", pair)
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
