package source_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// These tests check the promises in docs/reference/price-rules.md. They know which sources are healthy, but not how the
// rules work.

// venue is an exchange in a generated market.
type venue struct {
	mid, spread float64 // the spread is a fraction of mid, and a mid of 0 means that the exchange is down
	latency     time.Duration
}

func (v venue) bid() float64 { return v.mid * (1 - v.spread/2) }
func (v venue) ask() float64 { return v.mid * (1 + v.spread/2) }

var (
	orderBooks = []string{"kraken", "bitstamp", "gemini", "cryptocom", "coinbase-exchange"}

	first    = source.Config{Rule: source.First}
	strict   = source.Config{Rule: source.Median}
	tolerant = source.Config{Rule: source.Median, MedianTolerance: 250_000}
)

// forRandomMarkets runs a test with many seeds.
func forRandomMarkets(t *testing.T, test func(*rand.Rand)) {
	t.Helper()
	for seed := uint64(0); seed < 200 && !t.Failed(); seed++ {
		test(rand.New(rand.NewPCG(seed, 1)))
	}
}

// healthyVenues returns exchanges with prices from 100 to 100 + scatter, whose spreads grow with the scatter. They
// respond within two seconds.
func healthyVenues(random *rand.Rand, count int, scatter float64) (venues []venue) {
	for range count {
		venues = append(venues, venue{
			mid:     100 + scatter*random.Float64(),
			spread:  oneOf(random, 0, scatter/100*random.Float64()),
			latency: time.Duration(random.IntN(2000)) * time.Millisecond,
		})
	}
	return venues
}

// priceFrom returns the price that a new node gets from the venues, or 0.
func priceFrom(t *testing.T, c source.Config, venues []venue) (p float64) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c.Sources = orderBooks[:len(venues)]
		w := newTestMarket(t, c, func(w http.ResponseWriter, r *http.Request) {
			v := venues[slices.Index(orderBooks, strings.Split(r.URL.Path, "/")[1])]
			global.Wait(r.Context(), v.latency)
			if bid, err := price.Parse(fmt.Sprint(v.bid())); err == nil {
				source.ServeBooks(w, r, map[price.Pair]price.Price{"ETH-USD": bid}, fmt.Sprint(v.ask()))
			} else {
				w.WriteHeader(http.StatusBadGateway)
			}
		})
		_, _ = w.fetch(t, "ETH-USD")
		p, _ = strconv.ParseFloat(w.quotes["ETH-USD"].Price.String(), 64)
	})
	return p
}

func isInRange(p float64, venues []venue) bool {
	const rounding = 1e-9
	return slices.ContainsFunc(venues, func(v venue) bool { return v.mid <= p+rounding }) &&
		slices.ContainsFunc(venues, func(v venue) bool { return v.mid >= p-rounding })
}

func shuffled(random *rand.Rand, venues ...[]venue) []venue {
	all := slices.Concat(venues...)
	random.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	return all
}

func TestWrongMinorityNeitherStopsAMedianNorMovesItOutOfRange(t *testing.T) {
	t.Parallel()
	forRandomMarkets(t, func(random *rand.Rand) {
		for i, c := range []source.Config{strict, tolerant} {
			count := 3 + random.IntN(3)
			healthy := healthyVenues(random, count/2+1, []float64{0.9, 20}[i])
			wrong := slices.Repeat([]venue{{mid: oneOf(random, 0.1, 80, 99.5, 101, 122, 1e5)}}, count-len(healthy))
			if count > 3 && random.IntN(3) == 0 {
				wrong[0] = venue{} // down
			}
			p := priceFrom(t, c, shuffled(random, healthy, wrong))
			if !isInRange(p, healthy) {
				t.Errorf("tolerance %d: got %v with the faulty %+v, want a price among %+v", c.MedianTolerance, p, wrong, healthy)
			}
		}
	})
}

func TestToleranceWaitsForASlowMajority(t *testing.T) {
	t.Parallel()
	forRandomMarkets(t, func(random *rand.Rand) {
		healthy := healthyVenues(random, 3, oneOf(random, 0.0, 5))
		for i := range healthy {
			healthy[i].latency += oneOf(random, 0, 2900*time.Millisecond)
		}
		lagging := slices.Repeat([]venue{{mid: oneOf(random, 92.0, 108)}}, 2)
		if p := priceFrom(t, tolerant, shuffled(random, healthy, lagging)); !isInRange(p, healthy) {
			t.Errorf("got %v with the lagging %+v, want a price among %+v", p, lagging, healthy)
		}
	})
}

func TestNoRuleGivesAPriceBeyondAllOtherSources(t *testing.T) {
	t.Parallel()
	forRandomMarkets(t, func(random *rand.Rand) {
		venues := healthyVenues(random, 3+random.IntN(3), oneOf(random, 2.0, 8, 40))
		for _, c := range []source.Config{first, strict, tolerant} {
			p := priceFrom(t, c, venues)
			var below, above int
			for _, v := range venues {
				if v.ask() < 0.99*p {
					below++
				} else if v.bid() > 1.01*p {
					above++
				}
			}
			if p != 0 && max(below, above) >= len(venues)-1 {
				t.Errorf("rule %s, tolerance %d: got %v, want no price that all others contradict: %+v",
					c.Rule, c.MedianTolerance, p, venues)
			}
		}
	})
}

func TestFirstRuleKeepsThePrimaryIfAnotherSourceIsFaulty(t *testing.T) {
	t.Parallel()
	forRandomMarkets(t, func(random *rand.Rand) {
		healthy := healthyVenues(random, 2+random.IntN(3), 0.9)
		faulty := venue{mid: oneOf(random, 0, 0.1, 95, 105, 1e5), spread: oneOf(random, 0, 0.02, 1)}
		venues := slices.Concat(healthy[:1], shuffled(random, healthy[1:], []venue{faulty}))
		if p := priceFrom(t, first, venues); !isInRange(p, healthy[:1]) {
			t.Errorf("got %v from %+v, want the first price", p, venues)
		}
	})
}

func TestMedianWithoutToleranceNeedsACloseMajority(t *testing.T) {
	t.Parallel()
	forRandomMarkets(t, func(random *rand.Rand) {
		venues := shuffled(random, healthyVenues(random, 2+random.IntN(3), 3), make([]venue, random.IntN(2)))
		p := priceFrom(t, strict, venues)
		isFar := func(v venue) bool { return v.mid < 0.99*p || v.mid > 1.01*p || v.spread > 0.01 }
		if near := slices.DeleteFunc(slices.Clone(venues), isFar); p != 0 && 2*len(near) <= len(venues) {
			t.Errorf("got %v from %+v, want no price unless most are within 1%%", p, venues)
		}
	})
}
