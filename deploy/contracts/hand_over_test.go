package contracts_test

import (
	"bytes"
	"fmt"
	"math/big"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/vm/program"
)

// These tests use accounts as successors, to show what a feed enforces by itself. test/onchain has a complete one.
var successor, nextSuccessor = common.HexToAddress("0x5cce01"), common.HexToAddress("0x5cce02")

// handOver calls handOver while an account has code that names the given feed creator.
func (c *oracle) handOver(want string, account, creator common.Address) {
	c.t.Helper()
	c.state.SetCode(account, program.New().ReturnData(common.LeftPadBytes(creator[:], 32)).Bytes(), 0)
	c.expect(want, "handOver", account)
	c.state.SetCode(account, nil, 0) // an account with code can't send transactions
}

// write calls one of the functions that a feed has for its writer, and checks the error that it reverts with, if any.
func (c *oracle) write(sender common.Address, wantError, signature string, args ...*big.Int) {
	c.t.Helper()
	data, feed, usual := selector(signature), c.feed("ETH-USD").address, c.sender
	for _, arg := range args {
		data = slices.Concat(data, common.BigToHash(arg).Bytes())
	}
	c.sender = sender
	result := c.transact(&feed, data)
	c.sender = usual
	if result.Failed() != (wantError != "") || result.Failed() && !bytes.Equal(result.Revert(), selector(wantError+"()")) {
		c.t.Errorf("%s with %v from %s: error = %v %x, want %q", signature, args, sender, result.Err, result.Revert(), wantError)
	}
}

const publish = "publish(uint256,uint256,uint256)"

func milliseconds(t time.Time) *big.Int { return big.NewInt(t.UnixMilli()) }

func TestContractFeedContinuesUnderSuccessor(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	first := c.push(3000)
	c.handOver(done, successor, c.address)
	c.expectEvents(fmt.Sprint("SuccessorSet ", []any{successor}))
	second := c.now
	c.wait(blockTime)
	c.write(successor, "", publish, big.NewInt(3e18), id(second), milliseconds(second))
	c.expect(latest(3000, first), "latest", "ETH-USD")
	c.wait(blockTime)
	c.expect(latest(3, second), "latest", "ETH-USD")
	for _, feed := range c.feeds() {
		feed.expectPrice(firstID+1, 3, second)
	}
	c.expect("[false]", "paused", "ETH-USD")
	c.write(successor, "", "setPaused(bool)", common.Big1)
	c.expect("[true]", "paused", "ETH-USD")
}

func TestContractFeedHasOneWriterAtATime(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	expectLockedOut := func(senders ...common.Address) {
		t.Helper()
		for _, sender := range senders {
			for _, signature := range []string{publish, "setPaused(bool)", "cut(uint256)", "clear(uint256)"} {
				c.write(sender, "NotTheGossipPrice", signature, common.Big1, common.Big1, common.Big1)
			}
		}
	}
	expectLockedOut(c.sender, successor)
	c.handOver("BadSettings", successor, stranger)
	if _, err := c.call("handOver", successor); err == nil {
		t.Error("handOver to an address without code succeeded, want a revert")
	}
	c.handOver(done, successor, c.address)
	c.handOver(done, nextSuccessor, c.address) // the first one was faulty
	expectLockedOut(c.sender, successor)
	c.write(nextSuccessor, "", "setPaused(bool)", common.Big1)
}

// The retired contract doesn't learn of later pauses and revocations, so it must not vouch for a report.
func TestContractIsRetiredAfterHandOver(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	r, pairs, signers := c.sign(c.now, c.now), []string{"ETH-USD"}, addressesOf(c.keys)
	c.wait(blockTime)
	c.expect(done, "pause", "BTC-USD")
	c.handOver(done, successor, c.address)
	for method, args := range map[string][]any{
		"update":    {r},
		"read":      {"ETH-USD", r},
		"readMany":  {pairs, r},
		"verify":    {"ETH-USD", r},
		"status":    {pairs},
		"addFeed":   {"XRP-USD", uint8(8)},
		"pause":     {"ETH-USD"},
		"pauseMany": {pairs},
		"resume":    c.resumeArgs(never, never, "BTC-USD"),
		"configure": {signers, uint8(1), maxAgeArgument},
		"schedule":  {signers, uint8(1), unix(c.now)},
		"revoke":    {signers, uint8(1), maxAgeArgument},
		"ban":       {addressesOf(c.spare)},
	} {
		c.expect("HandedOver", method, args...)
	}
}

func TestContractFeedRejectsImpossiblePricesFromSuccessor(t *testing.T) {
	t.Parallel()
	c := newOracle(t)
	c.handOver(done, successor, c.address)
	round, observed, future := id(c.now), milliseconds(c.now.Add(-time.Millisecond)), id(c.now.Add(time.Second))
	for _, args := range [][]*big.Int{
		{common.Big0, round, observed},
		{new(big.Int).Lsh(common.Big1, 128), round, observed},
		{common.Big1, future, observed},
		{common.Big1, round, milliseconds(c.now)},
		{common.Big1, round, common.MaxHash.Big()},
		{common.Big1, round, milliseconds(c.now.Add(-time.Second << 17))},
	} {
		c.write(successor, "OutOfRange", publish, args...)
	}
	c.write(successor, "OutOfRange", "clear(uint256)", future)
	c.write(successor, "OutOfRange", "cut(uint256)", future)
}
