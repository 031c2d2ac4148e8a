package contracts_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/forge"
)

// gains holds a trader's profit in each round, in parts per million.
type gains []int64

// add records the profit of opening a position at one price and closing it at another.
func (g *gains) add(first, second *big.Int) {
	gain := new(big.Int).Sub(second, first)
	gain.Abs(gain).Mul(gain, big.NewInt(1_000_000)).Div(gain, first)
	*g = append(*g, gain.Int64())
}

// String formats two table cells: how many gains exceed 0.3%, and the largest gain.
func (g gains) String() string {
	var above, greatest int64
	for _, gain := range g {
		greatest = max(greatest, gain)
		if gain > 3000 {
			above++
		}
	}
	hundredths := (greatest + 50) / 100
	return fmt.Sprintf("%d of %d | %d.%02d%%", above, len(g), hundredths/100, hundredths%100)
}

// recordedNight returns the prices of a volatile night, at 10-minute intervals.
func recordedNight(t *testing.T) (usd []string) {
	t.Helper()
	for line := range strings.Lines(text(t, "../../global/source/eth-usd-coinbase-1m.csv")) {
		_, price, isRound := strings.Cut(line, "0:00Z,")
		if isRound {
			usd = append(usd, strings.TrimSpace(price))
		}
	}
	return usd
}

// trade simulates a trader who pushes each recorded price, and trades at latest just before and after.
func trade(t *testing.T) (inOneBlock, inTwoBlocks gains) {
	t.Helper()
	keys := forge.Keys(t, 4)
	c := newChain(t).gossipPrice(keys, 3)
	price := func() *big.Int {
		values, err := c.call("latest", "ETH-USD")
		if err != nil {
			return nil
		}
		price, _ := values[0].(*big.Int)
		return price
	}
	for _, usd := range recordedNight(t) {
		c.wait(10*time.Minute - blockTime)
		before := price()
		c.expect(done, "update", eth(t, usd, c.now.Add(-blockTime), keys...))
		after := price()
		c.wait(blockTime)
		if before != nil {
			inOneBlock.add(before, after)
			inTwoBlocks.add(before, price())
		}
	}
	return inOneBlock, inTwoBlocks
}

// TestSameBlockTradeEarnsNothing measures what a trader gains by pushing prices, and compares the table with
// docs/guides/solidity.md:
// go test -run TestSameBlockTrade -v ./deploy/contracts
func TestSameBlockTradeEarnsNothing(t *testing.T) {
	t.Parallel()
	inOneBlock, inTwoBlocks := trade(t)
	table := "| Sell in | Rounds with profit above 0.3% | Largest profit |\n|---|---|---|\n" +
		fmt.Sprintf("| Same block | %s |\n", inOneBlock) +
		fmt.Sprintf("| Next block | %s |\n", inTwoBlocks)
	compareWithDocs(t, "guides/solidity.md", "choice", table)
	if got := inOneBlock.String(); !strings.HasSuffix(got, "| 0.00%") {
		t.Errorf("same-block gains = %s, want a largest profit of 0.00%%", got)
	}
}
