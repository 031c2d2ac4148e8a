package rules_test

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
	"github.com/gossip-price/gossip-price/test/message"
)

const onePercent = 10_000 // in ppm; prices that are this close agree

var (
	first    = feeds.Feed{Rule: "first"}
	median   = feeds.Feed{Rule: "median"}
	tolerant = feeds.Feed{Rule: "median", Tolerance: 25 * onePercent}

	errDown = errors.New("down")
)

func withMinimum(feed feeds.Feed, sources int) feeds.Feed {
	feed.Minimum = sources
	return feed
}

func withLowerBound(feed feeds.Feed, bound string) feeds.Feed {
	feed.Bounds.Min = mustParse(bound)
	return feed
}

func mustParse(text string) price.Price {
	p, err := price.Parse(text)
	if err != nil {
		panic(err)
	}
	return p
}

// parseResult parses a price, a book such as "99..101", or one of the failures below.
func parseResult(text string) rules.Result {
	failures := map[string]error{
		"-": price.ErrNoSuchPair, "down": errDown, "halted": price.ErrHalted, "stale": rules.ErrStale, "skipped": price.ErrNotAsked,
	}
	if err := failures[text]; err != nil {
		return rules.Failed(err)
	}
	low, high, _ := strings.Cut(text, "..")
	bid, ask := mustParse(low), mustParse(cmp.Or(high, low))
	return rules.FromBook(bid, ask, bid.Middle(ask))
}

// parseInputs parses the results of the sources s1, s2 and so on, as in "100 down 99:USDT". A result may have a suffix:
//
//   - ":reused" if it is from an earlier fetch.
//   - ":plain" if its source has no halt_if.
//   - A currency, if it must be converted with that currency's leg.
func parseInputs(text string, legs ...*rules.Quote) (inputs []rules.Input) {
	for i, word := range strings.Fields(text) {
		result, suffix, _ := strings.Cut(word, ":")
		in := rules.Input{Result: parseResult(result), HasHaltIf: true}
		in.Source = fmt.Sprint("s", i+1)
		switch suffix {
		case "":
		case "reused":
			in.Reused = true
		case "plain":
			in.HasHaltIf = false
		default:
			in.Market = price.Pair("A-" + suffix)
			in.Leg = legs[slices.IndexFunc(legs, func(leg *rules.Quote) bool { return leg.Pair.Base() == suffix })]
		}
		inputs = append(inputs, in)
	}
	return inputs
}

// quote applies a feed's rules to results in the format of parseInputs.
func quote(feed feeds.Feed, results string, legs ...*rules.Quote) *rules.Quote {
	pricer := rules.Pricer{Feed: feed}
	return pricer.Quote(parseInputs(results, legs...), onePercent)
}

// newLeg returns the leg that converts a currency to USD.
func newLeg(currency string, feed feeds.Feed, results string) *rules.Quote {
	feed.Pair = price.Pair(currency + "-USD")
	return quote(feed, results)
}

// expect checks for the wanted price, or else for an explanation that mentions want.
func expect(t *testing.T, q *rules.Quote, want string) {
	t.Helper()
	got := q.Price.String()
	if q.Price.IsZero() {
		got = q.ExplainNoPrice().Error()
	}
	_, notAPrice := price.Parse(want)
	if got != want && (notAPrice == nil || !message.Mentions(got, want)) {
		t.Errorf("got %q from %+v, want %q", got, q.Sources, want)
	}
}
