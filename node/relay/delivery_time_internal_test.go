package relay

import (
	"math/big"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestDeliveryTimeScalesWithChainAndLoad(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		block, lag, read int // seconds
		relays, pairs    int
		want             int
	}{
		{2, 0, 0, 1, 100, 26},
		{2, 0, 0, 3, 1, 40},
		{2, 0, 0, 1, 1000, 89},
		{12, 0, 0, 1, 100, 66},
		{12, 0, 0, 3, 1, 120},
		{12, 0, 0, 1, 1000, 309},

		{2, 20, 1, 1, 1, 52},
		{3600, 0, 0, 1, 1, 78},
		{2, 3600, 0, 1, 1, 86},
		{2, 0, 50, 1, 1, 86},
		{12, 0, 10, 3, 1000, 600},
	} {
		keys := forge.Keys(t, test.relays)
		r := &lane{Relay: &Relay{Options: Options{Key: keys[0]}}}
		r.Pairs = storetest.Pairs(test.pairs)
		r.Others = forge.Addresses(keys)
		for number := range 3 {
			head := &types.Header{Number: big.NewInt(int64(number)), Time: uint64(number * test.block)}
			began := time.Unix(int64(number*test.block+test.lag), 0)
			r.timing.record(head, began, began.Add(time.Duration(test.read)*time.Second))
		}
		if got := r.deliveryTime(); got != time.Duration(test.want)*time.Second {
			t.Errorf("%+v: deliveryTime = %s, want %ds", test, got, test.want)
		}
	}
}
