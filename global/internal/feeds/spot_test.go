package feeds_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/test/message"
)

func TestSpotCallsAreRejectedByName(t *testing.T) {
	t.Parallel()
	for call, isSpot := range map[string]bool{
		"slot0()":                          true,
		"getSlot0(bytes32)":                true,
		"getReserves()":                    true,
		"getAmountsOut(uint256,address[])": true,
		"get_dy(int128, int128, uint256)":  true,
		"quoteExactInput(bytes,uint256)":   true,
		"quoteExactInputSingle((address,address,uint256,uint24,uint160))": true,
		"price_oracle()":  false,
		"getRate()":       false,
		"stEthPerToken()": false,
	} {
		text := fmt.Sprintf("sources: {dex: {rpc: 'http://rpc.test', chain_id: 1, contract: %q, decimals: 18, pair: ACME-ETH, call: %q}}",
			poolAddress, call)
		_, problems := feeds.Parse(text, settings(0))
		name, _, _ := strings.Cut(call, "(")
		want := "sources.dex.call " + name + " returns a spot price…pool source"
		if isSpot && (len(problems) != 1 || !message.Mentions(fmt.Sprint(problems), want)) {
			t.Errorf("%s: got the problems %v, want only %s", call, problems, want)
		} else if !isSpot && problems != nil {
			t.Errorf("%s: got the problems %v, want none", call, problems)
		}
	}
}
