package source_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"slices"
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
				s.Rule = oneOf(random, source.First, source.First, source.Median)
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

// In the reference model, a vote is a price or one of these.
const unlisted, failed = 0, -1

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

// summarize returns the lower median of the prices among votes, and how many agree with it.
func summarize(votes []float64) (median float64, near int) {
	prices := slices.DeleteFunc(slices.Sorted(slices.Values(votes)), func(v float64) bool { return v <= 0 })
	if len(prices) > 0 {
		median = prices[(len(prices)-1)/2]
	}
	return median, countAgreeing(prices, median)
}

func countAgreeing(votes []float64, p float64) int {
	return len(slices.DeleteFunc(slices.Clone(votes), func(v float64) bool { return v <= 0 || math.Abs(v-p) > p/100 }))
}

// documentedRule is the price rule as docs/guides/sources.md describes it. It returns 0 if there is no price.
func documentedRule(rule source.Rule, votes []float64, wasBlocked bool) (p float64, blocked bool) {
	if rule == source.Median {
		median, near := summarize(votes)
		voters := len(slices.DeleteFunc(slices.Clone(votes), func(v float64) bool { return v == unlisted }))
		if near >= 2 && 2*near > voters {
			return median, false
		}
		return 0, false
	}
	primary, others := votes[0], votes[1:]
	median, near := summarize(others)
	isFar := func(v float64) bool { return v > 0 && max(v, primary) > 1.1*min(v, primary) }
	switch {
	case primary <= 0:
		return 0, wasBlocked
	case near >= 2 && countAgreeing(votes[:1], median) == 0:
		return 0, true
	case countAgreeing(others, primary) == 0 && (wasBlocked || slices.ContainsFunc(others, isFar)):
		return 0, true
	}
	return primary, false
}

// expected is the reference model. A node uses every response within five seconds, unless the price is confirmed
// and two seconds pass without a response. Only a block carries over from earlier rounds.
func (s *simulation) expected(wasBlocked bool) (p float64, blocked bool) {
	var arrivals []time.Duration
	for name, b := range s.behaviors {
		if b.status == 0 && b.latency < min(5*time.Second, s.Interval*3/4) && !time.Now().Before(s.waitUntil[name]) {
			arrivals = append(arrivals, b.latency)
		}
	}
	slices.Sort(arrivals)
	var last time.Duration
	for _, next := range arrivals {
		votes := s.votesBy(last)
		if p, _ := documentedRule(s.Rule, votes, wasBlocked); countAgreeing(votes, p) >= 2 && next-last > 2*time.Second {
			break
		}
		last = next
	}
	return documentedRule(s.Rule, s.votesBy(last), wasBlocked)
}

// Whatever the latencies, outages and rejections of earlier rounds, each round ends as the reference model says.
// That covers missed vetoes as well as prices that are lost although the sources that they need are healthy.
func TestFetchMatchesReferenceModel(t *testing.T) {
	t.Parallel()
	forEachSeed(t, 60, 1, func(t *testing.T, s *simulation) {
		blocked := false
		for round := range 30 {
			s.change()
			var want float64
			want, blocked = s.expected(blocked)
			_, err := s.round(t, s.Interval, s.pairs...)
			if got := s.quotes[s.pairs[0]].Price.String(); got != fmt.Sprint(want) {
				t.Fatalf("round %d of %s: rule %s gave %s (%v), want %v\nsources: %s\n%+v",
					round, s.Interval, s.Rule, got, err, want, s.names, s.behaviors)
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
		s.Rule = source.First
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
					p, _ := documentedRule(s.Rule, []float64{votes[0], votes[i]}, false)
					if p == 0 && (name == "kraken" || name == "bitstamp") {
						t.Errorf("round %d: %s is %s, but %s would have said %v", round, q.Pair, q.Price, name, votes[i])
					}
				}
			}
		}
	})
}
