package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
)

// fetched is a compact copy of an attempt's quotes. It uses half the memory and has few pointers for the
// garbage collector to scan.
type fetched struct {
	pairs   []fetchedPair
	results []sourceResult // one per pair and source, grouped by pair
	// These are parallel to results, or nil if no result has one.
	errs        []error
	conversions []*price.Conversion
	uncapped    []price.Price
}

type fetchedPair struct {
	pair     price.Pair
	sources  []string // names; shared with the previous pair if they are the same
	price    price.Price
	uncapped price.Price
	average  *price.Coverage
	err      error
	first    int32 // index of the first result
	recorded bool
}

type sourceResult struct {
	price price.Price
	took  time.Duration
}

func newFetched(quotes []price.Quote) fetched {
	results := 0
	for i := range quotes {
		results += len(quotes[i].Sources)
	}
	if results == 0 && !slices.ContainsFunc(quotes, func(q price.Quote) bool { return q.Average != nil }) {
		return fetched{}
	}
	f := fetched{pairs: make([]fetchedPair, 0, len(quotes)), results: make([]sourceResult, 0, results)}
	var names []string
	for i := range quotes {
		q := &quotes[i]
		if !slices.EqualFunc(names, q.Sources, func(name string, s price.SourcePrice) bool { return name == s.Source }) {
			names = nil
			for _, s := range q.Sources {
				names = append(names, s.Source)
			}
		}
		f.pairs = append(f.pairs, fetchedPair{q.Pair, names, q.Price, q.Uncapped, q.Average, q.Err, int32(len(f.results)), q.Recorded})
		for k := range q.Sources {
			f.add(&q.Sources[k])
		}
	}
	return f
}

func (f *fetched) add(s *price.SourcePrice) {
	if s.Err != nil {
		setNext(f, &f.errs, s.Err)
	}
	if s.Conversion != nil {
		setNext(f, &f.conversions, s.Conversion)
	}
	if !s.Uncapped.IsZero() {
		setNext(f, &f.uncapped, s.Uncapped)
	}
	f.results = append(f.results, sourceResult{price: s.Price, took: s.Took})
}

// setNext sets the next result's value in a list that is parallel to the results, and creates that list if it is nil.
func setNext[T any](f *fetched, list *[]T, value T) {
	if *list == nil {
		*list = make([]T, cap(f.results))
	}
	(*list)[len(f.results)] = value
}

// whyNoAverage returns why a pair has no price, if it is an average, and otherwise nil.
func (f *fetched) whyNoAverage(pair price.Pair) error {
	for i := range f.pairs {
		if p := &f.pairs[i]; p.average != nil && p.pair == pair {
			return p.err
		}
	}
	return nil
}

// quote reconstructs the quote for pair i from the retained fields.
func (f *fetched) quote(i int) price.Quote {
	p := &f.pairs[i]
	q := price.Quote{Pair: p.pair, Price: p.price, Uncapped: p.uncapped, Average: p.average, Err: p.err, Recorded: p.recorded}
	for k, name := range p.sources {
		at := int(p.first) + k
		s := price.SourcePrice{Source: name, Price: f.results[at].price, Took: f.results[at].took}
		if f.errs != nil {
			s.Err = f.errs[at]
		}
		if f.conversions != nil {
			s.Conversion = f.conversions[at]
		}
		if f.uncapped != nil {
			s.Uncapped = f.uncapped[at]
		}
		q.Sources = append(q.Sources, s)
	}
	return q
}
