package contracts_test

import (
	"fmt"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/forge"
)

// gains are what a trader gained round by round, in parts per million.
type gains []int64

// add adds a trade at one price, and its opposite at another one.
func (g *gains) add(first, second *big.Int) {
	gain := new(big.Int).Sub(second, first)
	gain.Abs(gain).Mul(gain, big.NewInt(1_000_000)).Div(gain, first)
	*g = append(*g, gain.Int64())
}

// String returns cells of a table: how many gains are above 0.3 %, and the greatest.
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

// recordedNight returns the prices of a volatile night, one each 10 minutes.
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

// trade lets a trader push each price of the night, and trade at latest before and after.
func trade(t *testing.T, folder string) (inOneBlock, inTwoBlocks gains) {
	t.Helper()
	keys := forge.Keys(t, 4)
	chain := newChain(t)
	chain.folder = folder
	c := chain.gossipPrice(keys, 3)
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

// TestChoice prints what a trader gains by pushing prices, and compares it with docs/guides/solidity.md:
// go test -run TestChoice -v ./deploy/contracts
func TestChoice(t *testing.T) {
	t.Parallel()
	released, _ := trade(t, firstRelease)
	inOneBlock, inTwoBlocks := trade(t, "")
	table := "| Sell in | Rounds with profit above 0.3% | Largest profit |\n|---|---|---|\n" +
		fmt.Sprintf("| Same block (v1 contract) | %s |\n", released) +
		fmt.Sprintf("| Same block | %s |\n", inOneBlock) +
		fmt.Sprintf("| Next block | %s |\n", inTwoBlocks)
	compareWithDocs(t, "guides/solidity.md", "choice", table)
	if got := inOneBlock.String(); !strings.HasSuffix(got, "| 0.00%") {
		t.Errorf("in one block: %s", got)
	}
}
