package cache_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/relay/internal/cache"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const deliveryTime = 20 * time.Second

func at(second int) time.Time { return time.Unix(int64(second), 0) }

type fixture struct {
	*cache.Prices
	t       *testing.T
	network *storetest.Network
}

func newFixture(t *testing.T) fixture {
	t.Helper()
	f := fixture{cache.New([]price.Pair{"ETH-USD"}, deliveryTime), t, storetest.NewNetwork(t, "test", 2, 2)}
	terms := []contracts.Term{{Term: roster.Term{Members: f.network.Roster, Quorum: 2}}}
	f.SetRules(cache.Rules{Network: "test", Contract: contracts.Settings{Terms: terms}})
	return f
}

func (f fixture) row(round int) consensus.Row {
	return f.network.Certify(f.t, consensus.Round(round), 3000).Row("test", "ETH-USD")
}

func (f fixture) add(round, now int) bool {
	f.t.Helper()
	added, err := f.Add("node", f.row(round), at(now))
	if err != nil {
		f.t.Fatal(err)
	}
	return added
}

func (f fixture) prices() []cache.Price {
	prices, _ := f.Of("ETH-USD")
	return prices
}

func TestAddRejectsInvalidRows(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for want, change := range map[string]func(*consensus.Row){
		"the contract is for":      func(r *consensus.Row) { r.Network = "other" },
		"only 1 of the required 2": func(r *consensus.Row) { r.SignData = r.SignData[:1] },
		"only 0 of the required 2": func(r *consensus.Row) { *r = newFixture(t).row(100) },
		"not sorted and unique":    func(r *consensus.Row) { r.SignData[1] = r.SignData[0] },
		"bad signature":            func(r *consensus.Row) { r.SignData[1].Signature = r.SignData[0].Signature },
		"id does not match":        func(r *consensus.Row) { r.RoundTime.Time = at(99) },
		"200 signatures":           func(r *consensus.Row) { r.SignData = slices.Repeat(r.SignData, 100) },
	} {
		row := f.row(100)
		change(&row)
		_, err := f.Add("node", row, at(100))
		if _, heard := f.Of("ETH-USD"); heard || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("Add: error = %v, pair recorded = %t, want %q and nothing recorded", err, heard, want)
		}
	}
}

func TestFutureRoundDoesNotBlockCurrentRounds(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	got := []bool{f.add(9000, 100), f.add(100, 100), f.add(100, 100), f.add(99, 100), f.add(101, 101)}
	if want := []bool{true, true, false, false, true}; !slices.Equal(got, want) {
		t.Errorf("added %v, want %v", got, want)
	}
}

func TestSetTimingUpdatesDeadlinesAndPrunes(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.add(100, 100)
	f.add(110, 110)
	f.add(120, 120)
	f.SetTiming(at(135), at(0), 2*deliveryTime)
	f.SetTiming(at(135), at(0), deliveryTime)
	for i, want := range []time.Time{{}, at(130), at(160)} {
		if got := f.prices()[i].Deadline; !got.Equal(want) {
			t.Errorf("price %d has the deadline %s, want %s", i, got, want)
		}
	}
	f.SetTiming(at(135), at(135), deliveryTime)
	if prices := f.prices(); len(prices) != 2 || prices[0].Round() != 110 {
		t.Errorf("prices = %v, want rounds 110 (the last overdue one) and 120", prices)
	}
}

// A chain whose clock is far behind must still find a usable price every few rounds.
func TestManyRoundsAreThinnedOut(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for round := 100; round <= 200; round++ {
		f.add(round, round)
	}
	prices := f.prices()
	if len(prices) != 32 || prices[0].Round() != 100 || prices[31].Round() != 200 {
		t.Fatalf("got %d prices starting at round %d, want 32 from round 100 to 200", len(prices), prices[0].Round())
	}
	for i, p := range prices[1:] {
		if gap := p.Round() - prices[i].Round(); gap > 6 {
			t.Errorf("gap before round %d = %d, want at most 6", p.Round(), gap)
		}
	}
}

// Each expired row would evict the other, and so seem new forever.
func TestRecallIgnoresExpiredRows(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	terms := []contracts.Term{{Term: roster.Term{Members: f.network.Roster, Quorum: 2}}}
	f.SetRules(cache.Rules{Network: "test", Contract: contracts.Settings{Terms: terms, MaxAge: time.Minute}})
	var got []bool
	for _, round := range []int{100, 110, 100, 990, 990} {
		got = append(got, f.Recall(f.row(round), at(1000)))
	}
	if want := []bool{false, false, false, true, false}; !slices.Equal(got, want) {
		t.Errorf("recalled %v, want %v", got, want)
	}
}
