package average_test

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/test/message"
)

const (
	eth, avg price.Pair      = "ETH-USD", "AVG-USD"
	first    consensus.Round = 1_800_000_000
)

// rig is a node's averages, with a clock that the test sets.
type rig struct {
	*average.Averages
	now consensus.Round
}

// newRig signs all pairs in the entries of a feeds file. The network has a deviation threshold.
func newRig(tb testing.TB, interval time.Duration, entries string, earlier ...consensus.Cadence) *rig {
	tb.Helper()
	cfg, path := config.Default(), filepath.Join(tb.TempDir(), "feeds.yaml")
	cfg.Pairs, cfg.FetchPriceInterval = nil, interval
	if err := errors.Join(os.WriteFile(path, []byte("pairs: {"+entries+"}"), 0o600), cfg.ReadFeeds(path)); err != nil {
		tb.Fatal(err)
	}
	policy := consensus.Policy{
		Pairs: cfg.Feeds.AllPairs(), Interval: interval, Limits: cfg.Feeds.Limits(), DeviationThreshold: 5_000, Heartbeat: time.Hour,
	}
	r := &rig{now: first}
	r.Averages = average.New(environment.Env{Config: cfg, Policy: policy, Now: func() time.Time { return r.now.Start() }}, earlier)
	return r
}

func whole(n int) price.Price {
	p, _ := price.Parse(fmt.Sprint(n))
	return p
}

func certificate(round consensus.Round, p price.Price) *consensus.Certificate {
	report := &consensus.Report{Attempt: consensus.Attempt{Round: round}, Answers: []consensus.Answer{{Pair: eth, Price: p}}}
	return &consensus.Certificate{Report: report, Pairs: []price.Pair{eth}}
}

// sign advances the clock by one 10-minute round for each price. A price of 0 is a round without one.
func (r *rig) sign(prices ...int) {
	for _, n := range prices {
		if n > 0 {
			r.Certified(certificate(r.now, whole(n)))
		}
		r.now += 600
	}
}

// quote returns the average in the current round, given the base's current quote.
func (r *rig) quote(base price.Quote) price.Quote {
	base.Pair = eth
	return r.Quotes(r.now, []price.Pair{avg}, []price.Quote{base})[0]
}

func TestAverageWeightsSignedPricesByTime(t *testing.T) {
	t.Parallel()
	// was returns a cadence that lasted for the first rounds.
	was := func(longest time.Duration, rounds consensus.Round) []consensus.Cadence {
		return []consensus.Cadence{{Longest: longest, Until: first + 600*rounds}}
	}
	for name, c := range map[string]struct {
		keys    string
		earlier []consensus.Cadence
		prices  []int
		want    string // a price, or part of the error
	}{
		"three rounds":        {"window: 30m", nil, []int{9000, 3000, 3000, 3001}, "3000.3333333333333"},
		"a part of a round":   {"window: 25m", nil, []int{1000, 2000, 3000}, "2200"},
		"a gap is skipped":    {"window: 40m", nil, []int{1000, 0, 2000, 6000}, "3000"},
		"too long a gap":      {"window: 30m", nil, []int{1000, 0, 2000}, "window fills…cover 20m of the last 30m, and it needs 22m30s"},
		"just too little":     {"window: 40m1s", nil, []int{1, 1, 1}, "cover 30m of the last 40m1s"},
		"nothing yet":         {"window: 1h", nil, nil, "cover 0s of the last 1h, and it needs 45m"},
		"an outage":           {"window: 40m", nil, []int{1000, 0, 0, 0, 0, 5000}, "cover 10m of the last 40m"},
		"longer rounds":       {"window: 40m", was(time.Hour, 5), []int{1000, 0, 0, 0, 0, 5000}, "2000"},
		"an outage in them":   {"window: 40m", was(20*time.Minute, 3), []int{1000, 0, 0, 4000}, "2000"},
		"an outage after":     {"window: 40m", was(time.Hour, 1), []int{1000, 0, 0, 4000}, "cover 20m of the last 40m"},
		"shorter rounds":      {"window: 40m", was(time.Minute, 4), []int{1000, 1000, 1000, 5000}, "2000"},
		"min":                 {"window: 20m, min: 2001", nil, []int{1000, 3000}, "2000 is below the configured min"},
		"max before cap":      {"window: 20m, cap: 1500, max: 1999", nil, []int{1000, 3000}, "2000 is above the configured max"},
		"cap in another unit": {"window: 20m, cap: 1.2", nil, []int{1000, 3000}, "2000 is more than twice its cap"},
		"cap":                 {"window: 20m, cap: 1500", nil, []int{1000, 3000}, "1500"},
	} {
		r := newRig(t, 10*time.Minute, "AVG-USD: {average: ETH-USD, "+c.keys+"}", c.earlier...)
		r.EndLoading()
		r.sign(c.prices...)
		r.Certified(certificate(r.now, whole(7))) // the window ends before this round's own price
		q := r.quote(price.Quote{Price: whole(7)})
		if q.Price.String() != c.want && (q.Err == nil || !q.Price.IsZero() || !message.Mentions(q.Err.Error(), c.want)) {
			t.Errorf("%s: got %s (%v), want %s", name, q.Price, q.Err, c.want)
		}
		if isHalted := errors.Is(q.Err, price.ErrHalted); isHalted != strings.Contains(c.want, "cover") {
			t.Errorf("%s: halted is %t for %v, want a halt only while the window fills", name, isHalted, q.Err)
		}
	}
}

func TestAverageNeedsItsHistoryAndACurrentPrice(t *testing.T) {
	t.Parallel()
	r := newRig(t, 10*time.Minute, "AVG-USD: {average: ETH-USD, window: 30m}")
	r.sign(3000, 3000, 3000)
	expect := func(base price.Quote, want string, isHalted bool) {
		t.Helper()
		q := r.quote(base)
		if !q.Price.IsZero() || !message.Mentions(fmt.Sprint(q.Err), want) || errors.Is(q.Err, price.ErrHalted) != isHalted {
			t.Errorf("got %s (%v), want no price because of %q, and halted = %t", q.Price, q.Err, want, isHalted)
		}
	}
	expect(price.Quote{Price: whole(1)}, "still being read", false)
	r.EndLoading()
	expect(price.Quote{}, "no current ETH-USD price", false)
	expect(price.Quote{Err: price.ErrHalted}, "ETH-USD is halted", true)
	at := r.now.Start().Add(time.Second)
	if q := r.quote(price.Quote{Price: whole(1), At: at, Recorded: true}); q.Price != whole(3000) || !q.At.Equal(at) || !q.Recorded {
		t.Errorf("got %+v, want 3000 with the time and origin of the base's quote", q)
	}
}

func TestEachGapIsFoundOnce(t *testing.T) {
	t.Parallel()
	r := newRig(t, 10*time.Minute, "AVG-USD: {average: ETH-USD, window: 2h}")
	expect := func(situation string, want bool) {
		t.Helper()
		if got := r.FoundGap(); got != want {
			t.Errorf("%s: got %t, want %t", situation, got, want)
		}
	}
	r.sign(1)
	expect("the first price", true)
	r.sign(1, 1, 0, 0, 0)
	expect("nothing shows that the rounds were signed", false)
	r.sign(1)
	expect("the pair resumes", true)
	r.Certified(certificate(first+4*600, whole(1)))
	r.sign(1)
	expect("a part of the gap remains", false)
}

func TestSourcesAreAskedOnlyForTheBase(t *testing.T) {
	t.Parallel()
	r := newRig(t, time.Minute, "AVG-USD: {average: ETH-USD, window: 30m}, DAY-USD: {average: ETH-USD, window: 1d}")
	got, want := r.Inputs([]price.Pair{"DAY-USD", "BTC-USD", eth, avg}), []price.Pair{eth, "BTC-USD"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// Prices arrive late, twice or never, and are replaced or forgotten. The expected sum counts each second by itself.
func TestAverageDoesNotDependOnTheOrderOfArrival(t *testing.T) {
	t.Parallel()
	const interval, earlier, window = 3, 12, 40
	for seed := range uint64(40) {
		random, change := rand.New(rand.NewPCG(seed, 0)), first+consensus.Round(seed*30)
		r := newRig(t, interval*time.Second, "AVG-USD: {average: ETH-USD, window: 40s}, SHORT-USD: {average: ETH-USD, window: 6s}",
			consensus.Cadence{Longest: earlier * time.Second, Until: change})
		r.EndLoading()
		signed, priced := map[consensus.Round]int{}, 0
		for range 300 {
			r.now += interval * consensus.Round(1+random.IntN(100)/99*random.IntN(20))
			for _, age := range []int{1, random.IntN(20)} {
				round, n := r.now-consensus.Round(interval*age), 1+random.IntN(5000)
				switch action := random.IntN(20); {
				case action == 0:
					r.Forget([]*consensus.Certificate{certificate(round, whole(n))})
					delete(signed, round)
				case action == 1:
					r.Stored(&consensus.Row{Pair: eth, Price: whole(n), RoundTime: consensus.Time{Time: round.Start()}})
					signed[round] = n
				case action > 3:
					r.Certified(certificate(round, whole(n)))
					signed[round] = cmp.Or(signed[round], n)
				}
			}
			sum, covered := 0, 0
			for second := r.now - window; second < r.now; second++ {
				for round := second; round+interval > second || second < change && round+earlier > second; round-- {
					if signed[round] > 0 {
						sum, covered = sum+signed[round], covered+1
						break
					}
				}
			}
			q, want := r.quote(price.Quote{Price: whole(1)}), "0"
			if covered >= 30 {
				want, priced = big.NewRat(int64(sum), int64(covered)).FloatString(9), priced+1
			}
			if q.Average.Covered != time.Duration(covered)*time.Second || q.Price.Fixed(9) != want && q.Price.String() != want {
				t.Fatalf("seed %d, round %d: got %s from %s, want %s from %d s", seed, r.now, q.Price, q.Average.Covered, want, covered)
			}
		}
		if priced < 100 || r.Has(eth, first+interval) {
			t.Errorf("seed %d: got %d prices (old ones kept: %t), want at least 100, and none kept", seed, priced, r.Has(eth, first+interval))
		}
	}
}

// BenchmarkRound measures a one-second round with 20 averages, each over 24 hours of another pair. A late price is one
// that arrives after the next round has used the window.
func BenchmarkRound(b *testing.B) {
	for name, delay := range map[string]consensus.Round{"punctual": 0, "late": 1} {
		b.Run(name, func(b *testing.B) {
			var entries []string
			var pairs []price.Pair
			var bases []price.Quote
			for i := range 20 {
				entries = append(entries, fmt.Sprintf("A%d-USD: {average: B%[1]d-USD, window: 24h}", i))
				pairs = append(pairs, price.Pair(fmt.Sprintf("A%d-USD", i)))
				bases = append(bases, price.Quote{Pair: price.Pair(fmt.Sprintf("B%d-USD", i)), Price: whole(3000 + i)})
			}
			slices.SortFunc(bases, func(a, b price.Quote) int { return cmp.Compare(a.Pair, b.Pair) })
			r := newRig(b, time.Second, strings.Join(entries, ", "))
			r.EndLoading()
			c := &consensus.Certificate{Report: new(consensus.Report)}
			for _, q := range bases {
				c.Pairs, c.Answers = append(c.Pairs, q.Pair), append(c.Answers, consensus.Answer{Pair: q.Pair, Price: q.Price})
			}
			sign := func() {
				c.Round = r.now - delay
				r.Certified(c)
				r.now++
			}
			for range 24 * 60 * 60 {
				sign()
			}
			for b.Loop() {
				if q := r.Quotes(r.now, pairs, bases)[0]; q.Price != whole(3000) {
					b.Fatalf("got %s (%v), want 3000", q.Price, q.Err)
				}
				sign()
			}
		})
	}
}
