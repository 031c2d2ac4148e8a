// Package feeds owns the GP_FEEDS file: it parses it, and works out which sources and rule apply to a pair. It may use
// packages input and pool, but no I/O: package config reads the file, and package source sends the requests.
package feeds

import (
	"cmp"
	"errors"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// File is a valid feeds file. A nil *File behaves like an empty one.
type File struct {
	Version string // a short hash of the text

	sources  map[string]*Source
	maxAges  map[string]time.Duration // by exchange
	entries  map[price.Pair]Feed
	pairs    []price.Pair // the keys of entries, in file order
	warnings []Problem
}

// Feed says how to price one pair.
type Feed struct {
	Pair      price.Pair
	Sources   []Ref // starting with the primary source
	Rule      Rule
	Minimum   int    // sources that must return a price; if 0, only the rule applies
	Tolerance uint64 // ppm; see GP_MEDIANTOLERANCE
	Bounds    price.Bounds
	Cap       price.Cap // applies after Bounds, and never to a leg
	average   price.Average
	threshold uint64 // ppm; if 0, GP_DEVIATIONTHRESHOLD applies
}

// MinTolerant is how many prices a tolerance needs. With fewer, the median could be that of a single wrong source.
const MinTolerant = 3

// Ref is an item in a list of sources, such as kraken or binance:USDT.
type Ref struct {
	Name string // an exchange or a custom source
	Via  string // the currency that the source quotes in, if its price must be converted
	// Named is the currency that the user wrote after the name. Unlike Via, it is kept if it needs no conversion.
	Named string
	// Base and Quote override the source's symbols for the market, unless they are empty.
	Base, Quote string
}

var (
	sourceName = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,31}$`)
	errWantRef = errors.New("want a source such as kraken, or a source and a currency such as binance:USDT")
)

// ParseRef parses NAME or NAME:CURRENCY, ignoring case. It doesn't check that the source exists.
func ParseRef(text string) (Ref, error) {
	name, via, converts := strings.Cut(strings.ToLower(text), ":")
	if !sourceName.MatchString(name) {
		return Ref{}, errWantRef
	}
	if !converts {
		return Ref{Name: name}, nil
	}
	pair, err := input.Pair("A-" + via)
	if err != nil {
		return Ref{}, errWantRef
	}
	return Ref{Name: name, Via: pair.Quote(), Named: pair.Quote()}, nil
}

// String returns the form that ParseRef accepts.
func (r Ref) String() string { return strings.TrimSuffix(r.Name+":"+r.Via, ":") }

// Market returns the pair to request from the source in order to price pair.
func (r Ref) Market(pair price.Pair) price.Pair {
	if r.Via == "" {
		return pair
	}
	return price.Pair(pair.Base() + "-" + r.Via)
}

// allows reports whether an exchange is queried for a market, given its usual quote currencies, of which none means
// any. Another currency must be named.
func (r Ref) allows(market price.Pair, usual []string) bool {
	return len(usual) == 0 || slices.Contains(usual, market.Quote()) || r.Named == market.Quote()
}

// Defaults returns the feed for pairs that have no entry, from GP_SOURCES, GP_PRICERULE and
// GP_MINIMUMSOURCES. An invalid item becomes a source with an empty name.
func Defaults(sources []string, rule Rule, minimum int) Feed {
	defaults := Feed{Rule: rule, Minimum: minimum}
	for _, text := range sources {
		ref, _ := ParseRef(text)
		defaults.Sources = append(defaults.Sources, ref)
	}
	return defaults
}

// orEmpty lets the methods treat a nil *File as an empty one.
func (f *File) orEmpty() *File { return cmp.Or(f, &File{}) }

func (f *File) entry(pair price.Pair) (Feed, bool) {
	feed, ok := f.orEmpty().entries[pair]
	return feed, ok
}

// Feed returns the pair's entry, or the defaults if it has none.
func (f *File) Feed(pair price.Pair, defaults Feed) Feed {
	feed, ok := f.entry(pair)
	if !ok {
		feed = defaults
	}
	feed.Pair = pair
	feed.Rule = cmp.Or(feed.Rule, defaults.Rule)
	feed.Tolerance = cmp.Or(feed.Tolerance, defaults.Tolerance)
	feed.Sources = slices.Clone(feed.Sources)
	for i := range feed.Sources {
		if ref := &feed.Sources[i]; ref.Via == pair.Quote() {
			ref.Via = "" // binance:USDT needs no conversion for ETH-USDT
		}
	}
	return feed
}

// LegRule is the default rule of a leg. Under First, one exchange would set the price of every converted pair.
const LegRule = Median

// Leg returns the feed that converts a price from one currency to another. Its pair is either FROM-TO, to
// multiply by, or TO-FROM, to divide by. It has only direct sources. If that pair is signed, package source converts
// with the pair's own feed instead.
func (f *File) Leg(from, to string, defaults Feed) Feed {
	pair, inverse := price.Pair(from+"-"+to), price.Pair(to+"-"+from)
	_, hasPair := f.entry(pair)
	_, hasInverse := f.entry(inverse)
	if !hasPair && (hasInverse || quoteRank(from) > quoteRank(to)) {
		pair = inverse
	}
	defaults.Rule = LegRule
	defaults.Minimum = min(defaults.Minimum, 2) // a higher minimum was meant to include converted sources
	leg := f.Feed(pair, defaults)
	leg.Sources = slices.DeleteFunc(leg.Sources, func(r Ref) bool { return r.Via != "" })
	leg.Minimum = min(leg.Minimum, len(leg.Sources))
	return leg
}

// quoteRank follows the exchanges' convention: of two currencies, the one with the higher rank is the quote.
func quoteRank(symbol string) int {
	return slices.Index([]string{"ETH", "BTC", "USDC", "USDT", "EUR", "GBP", "USD"}, symbol)
}

// Needed returns the feeds of the pairs, and the legs that they convert with, unless those are among the pairs.
func (f *File) Needed(pairs []price.Pair, defaults Feed) []Feed {
	var needed []Feed
	seen := map[[2]string]bool{}
	for _, pair := range pairs {
		feed := f.Feed(pair, defaults)
		needed = append(needed, feed)
		for _, ref := range feed.Sources {
			if key := [2]string{ref.Via, pair.Quote()}; ref.Via != "" && !seen[key] {
				seen[key] = true
				if leg := f.Leg(ref.Via, pair.Quote(), defaults); !slices.Contains(pairs, leg.Pair) {
					needed = append(needed, leg)
				}
			}
		}
	}
	return needed
}

// ExchangeMarkets returns the markets that exchanges are asked for in order to price the pairs, given
// GP_SOURCES. It omits markets that only custom sources serve.
func (f *File) ExchangeMarkets(pairs []price.Pair, sources []string) []price.Pair {
	var markets []price.Pair
	for _, feed := range f.Needed(pairs, Defaults(sources, "", 0)) {
		for _, ref := range feed.Sources {
			if market := ref.Market(feed.Pair); f.Source(ref.Name) == nil && !slices.Contains(markets, market) {
				markets = append(markets, market)
			}
		}
	}
	return markets
}

// Queries reports whether an exchange gets any request in order to price the pairs, given its usual quote currencies
// and GP_SOURCES.
func (f *File) Queries(exchange string, usual []string, pairs []price.Pair, sources []string) bool {
	for _, feed := range f.Needed(pairs, Defaults(sources, "", 0)) {
		for _, ref := range feed.Sources {
			if ref.Name == exchange && f.WhyNotQueried(ref, feed.Pair, usual) == nil {
				return f.Source(exchange) == nil
			}
		}
	}
	return false
}

// Names returns the names of the given sources, followed by the other sources that the file's pairs use.
func (f *File) Names(sources []string) []string {
	refs := Defaults(sources, "", 0).Sources
	for _, pair := range f.Pairs() {
		refs = append(refs, f.entries[pair].Sources...)
	}
	var names []string
	for _, ref := range refs {
		if !slices.Contains(names, ref.Name) {
			names = append(names, ref.Name)
		}
	}
	return names
}

// Pairs returns the pairs that have an entry, in file order. The caller must not modify the slice.
func (f *File) Pairs() []price.Pair { return f.orEmpty().pairs }

// Warnings returns the mistakes that leave the file valid.
func (f *File) Warnings() []Problem { return f.orEmpty().warnings }

// Source returns the custom source with the given name, or nil if there is none.
func (f *File) Source(name string) *Source { return f.orEmpty().sources[name] }

// MaxAge returns the max_age of a built-in exchange.
func (f *File) MaxAge(exchange string) time.Duration {
	return cmp.Or(f.orEmpty().maxAges[exchange], defaultMaxAge)
}

// Thresholds returns the deviation thresholds that the file sets, in ppm, or nil if there are none.
func (f *File) Thresholds() (thresholds map[price.Pair]uint64) {
	for _, pair := range f.Pairs() {
		if ppm := f.entries[pair].threshold; ppm > 0 {
			if thresholds == nil {
				thresholds = map[price.Pair]uint64{}
			}
			thresholds[pair] = ppm
		}
	}
	return thresholds
}
