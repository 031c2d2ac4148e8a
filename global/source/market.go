// Package source fetches prices from exchanges.
//
// Market.Fetch queries all sources and combines their prices by a Rule. schedule.go decides which requests go
// to a source and when, and client.go sends one request and parses its response. exchange.go has the table of
// exchanges, and replay.go a mock server that plays recorded prices.
package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// grace is how long a fetch waits for the other sources once it has a price.
	grace = 500 * time.Millisecond
	// staleTime is the age at which a price is fetched again, because peers ignore old prices.
	// One slow answer and the grace take less.
	staleTime = 6 * time.Second
)

// Config says which sources to ask, and how to make one price of theirs.
type Config struct {
	Sources      []string // names of Names, each once; the first one is special to the rule First
	Rule         Rule     // empty: First
	Minimum      int      // how many sources must answer for a pair; 0: as many as the rule needs
	MaxDeviation uint64   // prices agree if they are at most so many parts per million apart
	// URL is where a stand-in answers for the exchanges: for one source at URL itself, for several at
	// URL/NAME. If it is empty, each exchange is asked at its own address.
	URL string
	Now func() time.Time // dates the quotes
	// Asked, unless nil, is called after each request with the number of prices that it brought and its error.
	// While a source is left alone after errors, it is called once a fetch with the last of them. Calls never
	// overlap.
	Asked func(source string, answers int, err error)
	// ClockSkew is GP_CLOCKSKEW. The larger it is, the older prices peers accept, and the longer a fetch may
	// spread its requests.
	ClockSkew time.Duration
	// Interval is the length of a round. It tells a fetch that began late from one in short rounds.
	Interval time.Duration
}

// Market fetches prices from several sources. Its methods must not be called concurrently.
type Market struct {
	Config
	client   *http.Client
	sources  []*source
	isReplay atomic.Bool // the stand-in has said that it is a Replay, which has no limits
}

// source is an exchange, and what a Market remembers of it from one fetch to the next.
type source struct {
	Exchange
	url string // Exchange.Address, or that of the stand-in

	// The goroutine of askSource owns these fields during a fetch.
	failures  int       // failed tries in a row
	restUntil time.Time // end of the rest after maxFailures
	lastSent  time.Time // when the last try began

	// fetch.mu guards these fields while requests to the source run.
	lastErr         error
	retryAt         time.Time                // as the source demanded by Retry-After
	oneAtATime      bool                     // it has sent a Retry-After, and has not answered since
	strictUntil     time.Time                // it has refused a request as one too many
	unknownUntil    map[price.Pair]time.Time // pairs that the source lacks; bounded by the node's pairs
	knowsCallForAll bool                     // the stand-in has answered the call for all pairs
	singlesUntil    time.Time                // the stand-in lacks that call until then
}

// New returns a Market. It connects to nothing yet, and panics if a source is not one of Names.
func New(c Config) *Market {
	sources := make([]*source, len(c.Sources))
	for i, name := range c.Sources {
		exchange := Exchanges()[slices.Index(Names(), name)]
		url := cmp.Or(strings.TrimRight(c.URL, "/"), exchange.Address)
		if c.URL != "" && len(c.Sources) > 1 {
			url += "/" + name
		}
		sources[i] = &source{Exchange: exchange, url: url, unknownUntil: map[price.Pair]time.Time{}}
	}
	return &Market{Config: c, client: newClient(), sources: sources}
}

// Address returns the URL at which the first source is asked.
func (m *Market) Address() string { return m.sources[0].url }

// Close closes the connections that were kept for the next fetch.
func (m *Market) Close() { m.client.CloseIdleConnections() }

// Fetch asks all sources at once, and repeats failed requests. It stops half a second after the rule has
// enough answers, or when ctx ends. Requests that exceed the Limit of a source are spread over some seconds
// more; pairs that still don't fit get price.ErrNotAsked from that source, so callers should vary the order
// of the pairs. If a late source has let a price grow old, all sources are asked again.
//
// Then Fetch calls found once for each pair, in their order. Each quote lists what all sources said. Its
// price is zero if the rule gives none.
//
// Fetch returns nil if all pairs have a price. Otherwise the error wraps ErrSource and explains the first
// missing price.
func (m *Market) Fetch(ctx context.Context, pairs []price.Pair, found func(price.Quote)) error {
	for _, s := range m.sources {
		s.allowFirstRequest()
	}
	f := m.askAll(ctx, pairs)
	for hasTimeToAskAgain(ctx) && slices.ContainsFunc(pairs, f.isStale) {
		f = m.askAll(ctx, pairs)
	}
	var missing []error
	for _, pair := range pairs {
		quote, err := f.quote(pair)
		found(quote)
		if err != nil {
			missing = append(missing, fmt.Errorf("%s: %w", pair, err))
			m.wakeSources(pair)
		}
	}
	if len(missing) > 0 {
		return fmt.Errorf("fetch prices, %d missing: %w: %w", len(missing), ErrSource, missing[0])
	}
	return nil
}

// hasTimeToAskAgain is false near the deadline, where an old price is better than none.
func hasTimeToAskAgain(ctx context.Context) bool {
	if ctx.Err() != nil {
		return false
	}
	deadline, bounded := ctx.Deadline()
	return !bounded || time.Until(deadline) > staleTime/2
}

// wakeSources lets the next fetch ask all sources for a pair. The node's own network may have been down, or a
// source may have lacked the pair only for a moment.
func (m *Market) wakeSources(pair price.Pair) {
	for _, s := range m.sources {
		s.restUntil = time.Time{}
		delete(s.unknownUntil, pair)
	}
}

// fetch is the state of one call of askAll.
type fetch struct {
	*Market
	began     time.Time
	timeout   time.Duration              // of one request
	spreading time.Duration              // how long requests that a limit holds back are waited for
	cancel    context.CancelFunc         // ends the grace
	recorded  atomic.Bool                // a source has said that its prices are not live
	recording atomic.Pointer[price.Pair] // a source has said that it makes up the prices of all other pairs

	mu        sync.Mutex // guards the fields below while requests run, and is held while Config.Asked runs
	answers   map[*source]answersByPair
	wasSpread bool // a request was sent after the grace
	inGrace   bool // a pair has a price, so the fetch ends soon
}

// answersByPair has, for each pair of a fetch, one source's price or the reason why there is none.
type answersByPair map[price.Pair]price.SourcePrice

// askAll asks each source in a goroutine of its own, and returns when all have ended.
func (m *Market) askAll(ctx context.Context, pairs []price.Pair) *fetch {
	began := time.Now()
	left := time.Hour
	if deadline, bounded := ctx.Deadline(); bounded {
		left = time.Until(deadline)
	}
	requests := map[*source][]request{}
	answers := map[*source]answersByPair{}
	for _, s := range m.sources {
		requests[s], answers[s] = m.plan(s, pairs)
	}
	untilGrace, cancel := context.WithCancel(ctx)
	defer cancel()
	f := &fetch{
		Market:    m,
		began:     began,
		timeout:   min(tryTimeout, left/2), // leaves time for a second try
		spreading: m.spreadingTime(left),
		cancel:    cancel,
		answers:   answers,
	}
	var running sync.WaitGroup
	for _, s := range m.sources {
		running.Go(func() { f.askSource(ctx, untilGrace, s, requests[s]) })
	}
	running.Wait() // startGraceIfPriced cancels the sources that are late
	return f
}

// Rule is how a node makes one price of those of its sources.
type Rule string

// The rules.
const (
	First  Rule = "first"  // the first source's price, unless at least two others agree that it is wrong
	Median Rule = "median" // the median, if more than half of the sources are near it
)

func (f *fetch) hasPrice(pair price.Pair) bool {
	_, err := f.quote(pair)
	return err == nil
}

func (f *fetch) isStale(pair price.Pair) bool {
	quote, err := f.quote(pair)
	allowed := staleTime
	if f.wasSpread { // another fetch would take as long
		allowed = max(allowed, f.spreading+lateTimeout)
	}
	return err == nil && f.Now().Sub(quote.At) > allowed
}

// quote applies the rule to the answers for a pair. If that gives no price, the error says why, and the quote
// still has the answers.
func (f *fetch) quote(pair price.Pair) (price.Quote, error) {
	answers := make([]price.SourcePrice, len(f.sources))
	prices := make([]price.Price, len(f.sources))
	for i, s := range f.sources {
		answers[i] = f.answers[s][pair]
		prices[i] = answers[i].Price
	}
	voters := countVoters(answers, agreementOf(prices, f.MaxDeviation))
	recording := f.recording.Load()
	quote := price.Quote{
		Pair:     pair,
		Price:    f.Rule.decide(prices, voters, f.Minimum, f.MaxDeviation),
		At:       f.Now().UTC(),
		Sources:  answers,
		Recorded: f.recorded.Load(),
		MadeUp:   recording != nil && *recording != pair,
	}
	if quote.Price.IsZero() {
		return quote, explainNoPrice(answers)
	}
	// A price dates from its answer. Counting back from the present holds even if the clock was set since.
	chosen := answers[slices.Index(prices, quote.Price)]
	age := time.Since(f.began) - chosen.Took
	quote.At = quote.At.Add(-age)
	return quote, nil
}

// countVoters returns the number of sources of which Median needs a majority. Sources that failed count too.
// Otherwise two bad sources of four could set the price while a third is down.
func countVoters(answers []price.SourcePrice, all agreement) int {
	unanimous := all.near == all.answered
	voters := 0
	for _, answer := range answers {
		if errors.Is(answer.Err, price.ErrNoSuchPair) {
			continue
		}
		// A source that was not asked only matters if the answers disagree.
		if unanimous && errors.Is(answer.Err, price.ErrNotAsked) {
			continue
		}
		voters++
	}
	return voters
}

// decide returns the price that follows from those of the sources, or zero. A source without an answer has
// the price zero. At least minimum sources must have answered. Prices agree if they are within ppm.
func (r Rule) decide(prices []price.Price, voters, minimum int, ppm uint64) price.Price {
	all := agreementOf(prices, ppm)
	if all.answered < minimum {
		return price.Price{}
	}
	if r == Median {
		if 2*all.near <= voters {
			return price.Price{}
		}
		return all.median
	}
	first := prices[0]
	others := agreementOf(prices[1:], ppm)
	if others.near >= 2 && !first.Within(others.median, ppm) {
		return price.Price{}
	}
	return first
}

// agreement says how well some sources agree.
type agreement struct {
	answered int         // how many have a price
	median   price.Price // of those prices
	near     int         // how many prices agree with the median
}

func agreementOf(prices []price.Price, ppm uint64) agreement {
	prices = append(make([]price.Price, 0, 16), prices...) // a copy that stays on the stack
	prices = slices.DeleteFunc(prices, price.Price.IsZero)
	median := price.LowerMedian(prices)
	near := 0
	for _, p := range prices {
		if p.Within(median, ppm) {
			near++
		}
	}
	return agreement{answered: len(prices), median: median, near: near}
}

// explainNoPrice blames the first source without a price. If all have one, they disagree.
func explainNoPrice(answers []price.SourcePrice) error {
	for _, answer := range answers {
		if answer.Err != nil {
			return fmt.Errorf("%s: %w", answer.Source, answer.Err)
		}
	}
	return errDisagree
}
