package source

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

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
