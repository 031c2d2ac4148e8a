package history

import (
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// fetched is what the price sources answered in an attempt. It takes half the memory of the quotes, and the
// garbage collector has few pointers to follow in it.
type fetched struct {
	sources  []string // in the order of GP_SOURCES
	pairs    []price.Pair
	recorded []bool         // for each pair
	answers  []sourceAnswer // for each pair, one of each source
	errs     []error        // for each answer; nil if none has an error
}

type sourceAnswer struct {
	price price.Price
	took  time.Duration
}

// newFetched keeps the quotes that list the same number of sources as the first one.
func newFetched(quotes []price.Quote) fetched {
	if len(quotes) == 0 || len(quotes[0].Sources) == 0 {
		return fetched{}
	}
	f := fetched{
		pairs:    make([]price.Pair, 0, len(quotes)),
		recorded: make([]bool, 0, len(quotes)),
		answers:  make([]sourceAnswer, 0, len(quotes)*len(quotes[0].Sources)),
	}
	for _, s := range quotes[0].Sources {
		f.sources = append(f.sources, s.Source)
	}
	for i := range quotes {
		if len(quotes[i].Sources) == len(f.sources) {
			f.add(&quotes[i])
		}
	}
	return f
}

func (f *fetched) add(q *price.Quote) {
	f.pairs = append(f.pairs, q.Pair)
	f.recorded = append(f.recorded, q.Recorded)
	for i := range q.Sources {
		s := &q.Sources[i]
		if s.Err != nil {
			if f.errs == nil {
				f.errs = make([]error, cap(f.answers))
			}
			f.errs[len(f.answers)] = s.Err
		}
		f.answers = append(f.answers, sourceAnswer{price: s.Price, took: s.Took})
	}
}

// quote returns what is kept of the quote for pair i.
func (f *fetched) quote(i int) price.Quote {
	q := price.Quote{Pair: f.pairs[i], Recorded: f.recorded[i]}
	for k, name := range f.sources {
		at := i*len(f.sources) + k
		s := price.SourcePrice{Source: name, Price: f.answers[at].price, Took: f.answers[at].took}
		if f.errs != nil {
			s.Err = f.errs[at]
		}
		q.Sources = append(q.Sources, s)
	}
	return q
}
