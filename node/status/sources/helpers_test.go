package sources_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

const (
	eth = price.Pair("ETH-USD")
	btc = price.Pair("BTC-USD")

	first = consensus.Round(1_800_000_000)
)

type tracker struct{ *sources.Tracker }

func newTracker(pairs ...price.Pair) tracker {
	return tracker{sources.NewTracker(consensus.Policy{Pairs: pairs, MaxDeviation: 10_000})}
}

// Fetched records a fetch of the quotes' pairs.
func (t tracker) Fetched(attempt consensus.Attempt, quotes []price.Quote) {
	f := fetch.Result{Attempt: attempt, Responses: quotes}
	for _, q := range quotes {
		f.Pairs = append(f.Pairs, q.Pair)
	}
	slices.Sort(f.Pairs)
	t.Record(attempt.Round.Start(), f)
}

var errSource = errors.New("status 503")

// quoteOf builds a quote from one field per source, as in "3000 3001 - x". "-" means that the source failed, and
// "x" that it wasn't queried.
func quoteOf(tb testing.TB, pair price.Pair, texts string) price.Quote {
	tb.Helper()
	q := price.Quote{Pair: pair}
	for i, text := range strings.Fields(texts) {
		s := price.SourcePrice{Source: fmt.Sprint("source", i), Took: time.Duration(i) * 10 * time.Millisecond}
		if text == "-" {
			s.Err = errSource
		} else if text == "x" {
			s.Err = price.ErrNotAsked
		} else if err := s.Price.UnmarshalText([]byte(text)); err != nil {
			tb.Fatal(err)
		}
		q.Sources = append(q.Sources, s)
	}
	return q
}

// converted returns a quote for ETH-USD from two direct sources and three that share a lagging leg.
func converted(t *testing.T, legPrice string) price.Quote {
	t.Helper()
	leg := quoteOf(t, "USDT-USD", legPrice+" -")
	leg.Price, leg.Sources[0].Source, leg.Sources[1].Source = leg.Sources[0].Price, "leg0", "leg1"
	q := quoteOf(t, eth, "2700 2700 3000 3000 3000")
	q.Price = q.Sources[0].Price
	for i := 2; i < len(q.Sources); i++ {
		s := &q.Sources[i]
		s.Conversion = &price.Conversion{Pair: "ETH-USDT", Price: s.Price, Leg: &leg}
		s.Price = s.Price.Mul(leg.Price, 17)
	}
	return q
}
