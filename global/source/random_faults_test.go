package source_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// behavior is what an exchange does for the length of a round.
type behavior struct {
	latency    time.Duration
	price      float64 // of every pair; 0 means that it lists none
	status     int     // if not 0, the immediate response to every request
	retryAfter int     // seconds
}

// simulation is a random configuration, and exchanges whose behavior changes randomly between rounds.
type simulation struct {
	*testMarket
	random *rand.Rand
	names  []string
	pairs  []price.Pair

	mu        sync.Mutex // guards the fields below
	behaviors map[string]behavior
	arrivals  map[string][]time.Time // of all requests so far
	waitUntil map[string]time.Time   // from Retry-After
}

// forEachSeed runs a test on simulations with up to maxPairs pairs.
func forEachSeed(t *testing.T, seeds, maxPairs int, test func(*testing.T, *simulation)) {
	t.Helper()
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				random := rand.New(rand.NewPCG(seed, 0))
				s := &simulation{
					random: random, pairs: somePairs(1 + random.IntN(maxPairs)),
					names:     []string{"coinbase", "kraken", "bitstamp", "gemini", "coinbase-exchange"},
					behaviors: map[string]behavior{}, arrivals: map[string][]time.Time{}, waitUntil: map[string]time.Time{},
				}
				random.Shuffle(4, func(i, j int) { s.names[i+1], s.names[j+1] = s.names[j+1], s.names[i+1] })
				s.names = s.names[:2+random.IntN(4)]
				s.testMarket = newExchanges(t, s.names, func(w http.ResponseWriter, r *http.Request) { s.serve(t, w, r) })
				s.UseRule(oneOf(random, source.First, source.First, source.Median))
				s.Interval = oneOf(random, 5*time.Second, 15*time.Second, 30*time.Second)
				test(t, s)
			})
		})
	}
}

func oneOf[T any](random *rand.Rand, values ...T) T { return values[random.IntN(len(values))] }

// change gives some exchanges a new behavior. The others keep theirs, so that faults last for several rounds.
func (s *simulation) change() {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, name := range s.names {
		if _, ok := s.behaviors[name]; ok && s.random.IntN(4) > 0 {
			continue
		}
		// The odd nanoseconds keep responses from coinciding with each other or with a timeout.
		b := behavior{
			latency: time.Duration(oneOf(s.random, 50, 50, 800, 1900, 2500, 2500, 3500, 4900, 60_000)*1e6 + 1 + s.random.IntN(1e6)),
			price:   oneOf(s.random, 100, 100, 100, 100, 100.5, 103, 100_000, 0),
			status:  oneOf(s.random, 0, 0, 0, 0, 0, 0, 0, 0, 502, 401, 403, 429),
		}
		if b.status != 0 && s.random.IntN(3) == 0 {
			b.retryAfter = (1+s.random.IntN(3))*int(s.Interval.Seconds()) - 1
		}
		s.behaviors[name] = b
	}
}

func (s *simulation) serve(t *testing.T, w http.ResponseWriter, r *http.Request) {
	name := strings.Split(r.URL.Path, "/")[1]
	s.mu.Lock()
	b := s.behaviors[name]
	// Concurrent requests arrive at the same instant, before the node can know of the Retry-After.
	isConcurrent := slices.ContainsFunc(s.arrivals[name], time.Now().Equal)
	if wait := time.Until(s.waitUntil[name]); wait > 0 && !isConcurrent {
		t.Errorf("%s got a request %s before its Retry-After ended", name, wait)
	}
	s.arrivals[name] = append(s.arrivals[name], time.Now())
	if b.retryAfter > 0 {
		s.waitUntil[name] = time.Now().Add(time.Duration(b.retryAfter) * time.Second)
		w.Header().Set("Retry-After", fmt.Sprint(b.retryAfter))
	}
	s.mu.Unlock()
	if b.status != 0 {
		w.WriteHeader(b.status)
		return
	}
	global.Wait(r.Context(), b.latency)
	prices := map[price.Pair]price.Price{}
	if p, err := price.Parse(fmt.Sprint(b.price)); err == nil {
		for _, pair := range s.pairs {
			prices[pair] = p
		}
	}
	source.ServePrices(w, r, prices)
}

// failed is the vote of a source that is down or too slow. Any other vote is behavior.price.
const failed = -1

// votesBy returns each source's vote at some time after the start of the round that is about to begin.
func (s *simulation) votesBy(elapsed time.Duration) (votes []float64) {
	for _, name := range s.names {
		b := s.behaviors[name]
		if b.status != 0 || b.latency > elapsed || time.Now().Before(s.waitUntil[name]) {
			b.price = failed
		}
		votes = append(votes, b.price)
	}
	return votes
}

// Whatever happened in earlier rounds, healthy sources give a price if there are enough of them, and one wrong source
// never wins against two healthy ones.
func TestEarlierFaultsDoNotAffectARound(t *testing.T) {
	t.Parallel()
	forEachSeed(t, 60, 1, func(t *testing.T, s *simulation) {
		isHealthy := func(v float64) bool { return v >= 100 && v < 101 }
		for round := range 30 {
			s.change()
			votes := s.votesBy(min(5*time.Second, s.Interval*3/4))
			var healthy, wrong int
			for _, v := range votes {
				if isHealthy(v) {
					healthy++
				} else if v > 0 {
					wrong++
				}
			}
			isEnough := 2*healthy > len(votes)
			if s.Rule == source.First {
				isEnough = isHealthy(votes[0]) && healthy >= 2 && wrong <= 1
			}
			_, err := s.round(t, s.Interval, s.pairs...)
			got, _ := strconv.ParseFloat(s.quotes[s.pairs[0]].Price.String(), 64)
			if isEnough && !isHealthy(got) || wrong == 1 && healthy >= 2 && got > 101 {
				t.Fatalf("round %d of %s: rule %s gave %v (%v) for the votes %v, want about 100, or none if too few are healthy",
					round, s.Interval, s.Rule, got, err, votes)
			}
		}
	})
}

// With any number of pairs and faults, requests keep each exchange's limit and its Retry-After, a rejected request
// is never repeated within an attempt, and prices are young enough for peers.
func TestFetchRespectsRateLimitsUnderRandomFaults(t *testing.T) {
	t.Parallel()
	forEachSeed(t, 40, 12, func(t *testing.T, s *simulation) {
		s.ClockSkew = oneOf(s.random, 0, time.Second, 5*time.Second)
		for round := range 15 {
			s.change()
			began := time.Now()
			took, _ := s.round(t, s.Interval, s.pairs...)
			synctest.Wait()
			for i, path := range s.requests {
				status := s.behaviors[strings.Split(path, "/")[1]].status
				if status/100 == 4 && slices.Contains(s.requests[:i], path) {
					t.Errorf("round %d: %s was repeated after status %d", round, path, status)
				}
			}
			for _, q := range s.quotes {
				if age, limit := began.Add(took).Sub(q.At), s.ClockSkew+3500*time.Millisecond; !q.Price.IsZero() && age > limit {
					t.Errorf("round %d: %s is %s old, want at most %s", round, q.Pair, age, limit)
				}
			}
		}
		for _, e := range source.Exchanges() {
			times := s.arrivals[e.Name]
			for i := 1; i < len(times); i++ {
				if gap := times[i].Sub(times[i-1]); gap < e.Limit.Gap() {
					t.Errorf("%s got requests %s apart, want at least %s", e.Name, gap, e.Limit.Gap())
				}
			}
		}
	})
}

// With several pairs, a source that has a bulk call can veto every unconfirmed price, and it takes only that
// source and the primary to price every pair.
func TestBulkSourceCanVetoOrConfirmEveryPair(t *testing.T) {
	t.Parallel()
	forEachSeed(t, 40, 12, func(t *testing.T, s *simulation) {
		s.UseRule(source.First)
		for round := range 15 {
			s.change()
			votes := s.votesBy(min(5*time.Second, s.Interval*3/4))
			_, err := s.round(t, s.Interval, s.pairs...)
			isWrong := func(name string) bool { return s.behaviors[name].price > 101 }
			confirms := func(name string) bool { i := slices.Index(s.names, name); return i > 0 && votes[i] > 0 }
			if err != nil && votes[0] > 0 && (confirms("kraken") || confirms("bitstamp")) && !slices.ContainsFunc(s.names, isWrong) {
				t.Errorf("round %d: %v, want all prices from %s with the votes %v", round, err, s.names, votes)
			}
			for _, q := range s.quotes {
				agrees := func(other price.SourcePrice) bool { return other.Price.Within(q.Price, 10_000) }
				if q.Price.IsZero() || slices.ContainsFunc(q.Sources[1:], agrees) {
					continue
				}
				for i, name := range s.names {
					isFarOff := votes[i] > 0 && max(votes[0], votes[i]) > 1.1*min(votes[0], votes[i])
					if isFarOff && (name == "kraken" || name == "bitstamp") {
						t.Errorf("round %d: %s is %s, but %s would have said %v", round, q.Pair, q.Price, name, votes[i])
					}
				}
			}
		}
	})
}
