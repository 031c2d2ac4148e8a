package source_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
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

var (
	marketCount    = flag.Uint64("markets", 50, "number of markets in TestRandomMarkets")
	transcriptPath = flag.String("transcript", "", "`file` to which TestRandomMarkets writes every request and result")
)

// TestRandomMarkets checks the promises of the manual on markets that combine all kinds of sources and faults. To
// show that a change preserves behavior, run this before and after it, and compare the two files:
//
//	go test ./global/source -run TestRandomMarkets -markets 1500 -transcript /tmp/before.txt
func TestRandomMarkets(t *testing.T) {
	t.Parallel()
	transcript := io.Discard
	if *transcriptPath != "" {
		file, err := os.Create(*transcriptPath)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		transcript = file
	}
	for seed := range *marketCount {
		synctest.Test(t, func(t *testing.T) {
			m := newRandomMarket(t, seed)
			for round := range 8 {
				m.changeSources()
				problem := m.playRound(t.Context())
				events := m.takeEvents()
				if problem != nil {
					t.Errorf("seed %d, round %d: %v\n%s\n%s", seed, round, problem, m.feedsFile, events)
				}
				if _, err := fmt.Fprintf(transcript, "seed %d, round %d\n%s\n", seed, round, events); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

const (
	onePercent = 10_000 // in ppm

	randomAPIs = `
sources:
  live1: &live {url: "http://api.test/live1/{BASE}-{QUOTE}", bid: $.bid, ask: $.ask, time: $.at, halt_if: $.halted}
  live2: {<<: *live, url: "http://api.test/live2/{BASE}-{QUOTE}", max_halt: 40s}
  live3: {<<: *live, url: "http://api.test/live3/{BASE}-{QUOTE}", max: 2}
  kept1: {<<: *live, url: "http://api.test/kept1/{BASE}-{QUOTE}", refresh: 1m, max_age: 2m}
  kept2: {url: "http://api.test/kept2/{BASE}-{QUOTE}", bid: $.bid, ask: $.ask, invert: true, refresh: 2m}
pairs:
`
)

var randomSources = []string{"live1", "live2", "live3", "kept1", "kept2", "coinbase", "kraken", "bitstamp", "gemini"}

// randomMarket is a random configuration, and the servers of its sources. Every asset is worth about 1.
type randomMarket struct {
	*source.Market
	random    *rand.Rand
	feedsFile string
	pairs     []price.Pair
	entries   map[price.Pair]pairEntry
	faults    []string  // those that can occur
	bids      []float64 // likewise
	states    map[string]sourceState

	mu     sync.Mutex // guards events
	events []string
}

// pairEntry is a pair's entry in the feeds file.
type pairEntry struct {
	rule       source.Rule
	isTolerant bool
	minimum    int
}

// sourceState is how a source responds during a round.
type sourceState struct {
	fault   string
	latency time.Duration
	bids    map[price.Pair]float64
	spread  float64 // as a fraction of the bid
}

func newRandomMarket(t *testing.T, seed uint64) *randomMarket {
	t.Helper()
	random := rand.New(rand.NewPCG(seed, 2))
	m := &randomMarket{
		random:    random,
		feedsFile: randomAPIs,
		pairs:     somePairs(oneOf(random, 1, 1, 1, 2, 2, 3, 3, 10)),
		entries:   map[price.Pair]pairEntry{},
		states:    map[string]sourceState{},
		faults: oneOf(random, []string{""}, []string{"halted"}, []string{"halted", "stale", "aging"},
			[]string{"down", "silent", "unlisted"}, []string{"no bulk call", "limited", "maintenance"},
			[]string{"down", "forbidden", "limited", "garbled", "unreachable", "halted"}),
		bids: oneOf(random, []float64{1, 1, 1, 1.004, 1.2}, []float64{1, 1, 0.85, 0.85, 3},
			[]float64{0.85, 0.97, 0.985, 0.993, 1, 1.01, 1.03, 1.15}),
	}
	m.addEntry("USDT-USD", m.pickSources(0))
	converted := oneOf(random, 0, 0, 0.4, 0.7)
	sources := m.pickSources(converted)
	for _, pair := range m.pairs {
		m.addEntry(pair, sources)
	}
	m.Market = source.New(withFeeds(t, source.Config{
		MaxDeviation:    onePercent,
		MedianTolerance: oneOf[uint64](random, 0, 0, 20*onePercent),
		ClockSkew:       oneOf(random, 0, 5*time.Second, 5*time.Second),
		Interval:        oneOf(random, 5*time.Second, 15*time.Second, 30*time.Second),
		URL:             "http://exchange.test",
		Now:             time.Now,
		Transport:       m,
		Asked: func(name string, prices int, err error) {
			m.logf("asked %s: %d prices, %s", name, prices, describeError(err))
		},
	}, m.feedsFile))
	m.URL = oneOf(random, "", m.URL) // without it, requests are paced as for the real exchanges
	return m
}

// pickSources returns a list of sources, of which about the given fraction is converted.
func (m *randomMarket) pickSources(converted float64) (sources []string) {
	for _, i := range m.random.Perm(len(randomSources))[:1+m.random.IntN(7)] {
		name := randomSources[i]
		if m.random.Float64() < converted {
			name += ":USDT"
		}
		sources = append(sources, name)
	}
	return sources
}

func (m *randomMarket) addEntry(pair price.Pair, sources []string) {
	e := pairEntry{
		rule:    oneOf(m.random, source.First, source.Median),
		minimum: min(oneOf(m.random, 0, 0, 0, 1, 2, 4), len(sources)),
	}
	keys := fmt.Sprintf("sources: [%s], rule: %s, max: 2", strings.Join(sources, ", "), e.rule)
	if e.minimum > 0 {
		keys += fmt.Sprint(", min_sources: ", e.minimum)
	}
	if e.rule == source.Median && len(sources) >= 3 && m.random.IntN(2) == 0 {
		e.isTolerant = true
		keys += ", tolerance: " + oneOf(m.random, "5%", "45%")
	}
	m.entries[pair] = e
	m.feedsFile += fmt.Sprintf("  %s: {%s}\n", pair, keys)
}

// changeSources gives some sources a new state. The others keep theirs, so that faults last for several rounds.
func (m *randomMarket) changeSources() {
	for _, name := range randomSources {
		if _, ok := m.states[name]; ok && m.random.IntN(2) == 0 {
			continue
		}
		s := sourceState{
			fault:   oneOf(m.random, "", "", oneOf(m.random, m.faults...)),
			latency: time.Duration(oneOf(m.random, 50, 50, 50, 300, 800, 1900, 2600, 4900)) * time.Millisecond,
			bids:    map[price.Pair]float64{"USDT-USD": oneOf(m.random, 1, 1, oneOf(m.random, m.bids...))},
			spread:  oneOf(m.random, 0, 0, 0, 0, 0, 0.01, 0.03, 0.3),
		}
		for _, pair := range m.pairs {
			s.bids[pair] = oneOf(m.random, m.bids...)
			s.bids[price.Pair(pair.Base()+"-USDT")] = s.bids[pair]
		}
		m.states[name] = s
	}
}

// RoundTrip serves a request in virtual time.
func (m *randomMarket) RoundTrip(r *http.Request) (*http.Response, error) {
	m.logf("request %s", r.URL)
	s := m.states[strings.Split(r.URL.Path, "/")[1]]
	if s.fault == "silent" {
		s.latency = time.Hour
	}
	// If two requests ended at the same instant, the scheduler would choose their order.
	jitter := time.Duration(1 + crc32.ChecksumIEEE(fmt.Append(nil, r.URL, time.Now().UnixNano()))%1e6)
	if !global.Wait(r.Context(), s.latency+jitter) {
		<-time.After(jitter)
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	switch s.fault {
	case "unreachable":
		return nil, io.ErrUnexpectedEOF
	case "down":
		w.WriteHeader(http.StatusBadGateway)
	case "forbidden":
		w.WriteHeader(http.StatusForbidden)
	case "limited":
		w.WriteHeader(http.StatusTooManyRequests)
	case "maintenance":
		w.Header().Set("Retry-After", "20")
		w.WriteHeader(http.StatusServiceUnavailable)
	case "garbled":
		fmt.Fprint(w, "<html>")
	default:
		if r.URL.Host == "api.test" {
			s.serveAPI(w, r)
		} else {
			s.serveExchange(w, r)
		}
	}
	return w.Result(), nil
}

func (s sourceState) serveAPI(w http.ResponseWriter, r *http.Request) {
	bid := s.bids[price.Pair(strings.Split(r.URL.Path, "/")[2])]
	age := map[string]time.Duration{"aging": 110 * time.Second, "stale": time.Hour}[s.fault]
	fmt.Fprintf(w, `{"bid": %.6f, "ask": %.6f, "at": %d, "halted": %t}`,
		bid, bid*(1+s.spread), time.Now().Add(-age).Unix(), s.fault == "halted")
}

func (s sourceState) serveExchange(w http.ResponseWriter, r *http.Request) {
	bids := map[price.Pair]price.Price{}
	for pair, bid := range s.bids {
		bids[pair], _ = price.Parse(fmt.Sprint(bid))
	}
	switch s.fault {
	case "unlisted":
		clear(bids)
	case "stale":
		w.Header().Set("Age", "3600")
	case "aging":
		w.Header().Set("Gossip-Price-Source", "replay")
	case "no bulk call":
		if strings.HasSuffix(r.URL.Path, "/ticker/") {
			w.WriteHeader(http.StatusNotFound)
			return
		}
	}
	var ask string
	if s.spread > 0 {
		ask = fmt.Sprint(1 + s.spread) // the same for all pairs, so some books are crossed
	}
	source.ServeBooks(w, r, bids, ask)
}

// playRound fetches the pairs as a node does, waits for the next round, and returns the broken promises.
func (m *randomMarket) playRound(ctx context.Context) (problems error) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, m.Interval*3/4)
	defer cancel()
	var quotes []price.Quote
	err := m.Fetch(ctx, m.pairs, func(q price.Quote) { quotes = append(quotes, q) })
	m.logf("fetched: %s", describeError(err))
	if took := time.Since(began); took > 8501*time.Millisecond { // with the jitter
		problems = fmt.Errorf("the fetch took %s, want at most 8.5s", took)
	}
	for _, q := range quotes {
		m.logf("quote %s", describeQuote(&q))
		if err := m.checkPromises(&q); err != nil {
			problems = errors.Join(problems, fmt.Errorf("%s: %w", q.Pair, err))
		}
	}
	if m.random.IntN(10) > 0 {
		cancel() // a search for conversions is slow, because it queries every exchange
	}
	m.logf("advice %q", m.Suggest(ctx, quotes))
	<-time.After(m.Interval - time.Since(began))
	return problems
}

// checkPromises checks what must hold for any quote, whatever the faults and the earlier rounds.
func (m *randomMarket) checkPromises(q *price.Quote) error {
	var priced, near, notAbove, notBelow int
	for _, s := range q.Sources {
		if s.Price.IsZero() == (s.Err == nil) {
			return fmt.Errorf("%s must have either a price or an error", s.Source)
		}
		if s.Err != nil {
			continue
		}
		if s.Conversion != nil && s.Conversion.Leg.Price.IsZero() {
			return fmt.Errorf("%s has a price, but its leg has none", s.Source)
		}
		priced++
		if s.Price.Within(q.Price, onePercent) {
			near++
		}
		if s.Price.Compare(q.Price) <= 0 {
			notAbove++
		}
		if s.Price.Compare(q.Price) >= 0 {
			notBelow++
		}
	}
	entry := m.entries[q.Pair]
	limit, _ := price.Parse("2")
	isAllDirect := !slices.ContainsFunc(q.Sources, func(s price.SourcePrice) bool { return s.Conversion != nil })
	isPlainMedian := entry.rule == source.Median && isAllDirect
	isStrict := !entry.isTolerant && m.MedianTolerance == 0
	isUnanimous := !slices.ContainsFunc(q.Sources, func(s price.SourcePrice) bool {
		return s.Err != nil || s.Price != q.Sources[0].Price
	})
	switch {
	case isUnanimous && q.Sources[0].Price.Compare(limit) <= 0 && q.Price.IsZero():
		return errors.New("all sources agree, but there is no price")
	case q.Price.IsZero():
		return nil
	case q.Price.Compare(limit) > 0:
		return errors.New("the price is above max")
	case priced < entry.minimum:
		return errors.New("fewer than min_sources have a price")
	case entry.rule == source.First && q.Price != q.Sources[0].Price:
		return errors.New("the price isn't the primary source's")
	case isPlainMedian && 2*min(notAbove, notBelow) < priced:
		return errors.New("the price isn't the median")
	case isPlainMedian && isStrict && 2*near <= priced:
		return errors.New("no majority agrees with the median")
	}
	return nil
}

const eventTime = "04:05.000000000"

func (m *randomMarket) logf(format string, a ...any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.events = append(m.events, time.Now().UTC().Format(eventTime)+" "+fmt.Sprintf(format, a...))
}

// takeEvents returns the events since the last call. Simultaneous ones are in alphabetical order.
func (m *randomMarket) takeEvents() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	events := m.events
	m.events = nil
	slices.Sort(events)
	return strings.Join(events, "\n")
}

func describeQuote(q *price.Quote) string {
	lines := []string{fmt.Sprintf("%s %s at=%s thin=%t recorded=%t madeUp=%t %s",
		q.Pair, q.Price, q.At.Format(eventTime), q.Thin, q.Recorded, q.MadeUp, describeError(q.Err))}
	var leg *price.Quote
	for _, s := range q.Sources {
		line := fmt.Sprintf("%s %s took=%s reused=%t steady=%t %s",
			s.Source, s.Price, s.Took, s.Reused, s.Steady, describeError(s.Err))
		if c := s.Conversion; c != nil {
			line += fmt.Sprintf(" from %s %s", c.Pair, c.Price)
			leg = c.Leg
		}
		lines = append(lines, line)
	}
	if leg != nil {
		lines = append(lines, "leg "+describeQuote(leg))
	}
	return strings.Join(lines, "\n\t")
}

// describeError returns all that a caller can learn from an error.
func describeError(err error) string {
	if err == nil {
		return "ok"
	}
	parts := []string{err.Error(), string(source.CauseOf(err))}
	for _, kind := range []error{source.ErrSource, price.ErrHalted, price.ErrNoSuchPair, price.ErrNotAsked} {
		if errors.Is(err, kind) {
			parts = append(parts, kind.Error())
		}
	}
	var advisor interface{ Remedy() string }
	if errors.As(err, &advisor) {
		parts = append(parts, advisor.Remedy())
	}
	return strings.Join(parts, " | ")
}
