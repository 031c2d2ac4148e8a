package source

import (
	"errors"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

var (
	errNotRecorded = fmt.Errorf("%w in the recording", price.ErrNoSuchPair)
	errNoTrade     = errors.New("no recent trade")
)

// OfflineSources returns the names of the sources whose prices QuoteOffline uses, starting with the primary source.
func (m *Market) OfflineSources(pair price.Pair) (names []string, _ error) {
	for _, r := range m.feed(pair).routes {
		if custom := r.source.custom; r.leg != nil && custom != nil && custom.Cap.IsSet() {
			return nil, fmt.Errorf("the cap of %s is in %s, so it can't apply to prices in %s: remove it from a copy of "+
				"the feeds file", r.source.Name, r.listing.pair.Quote(), pair.Quote())
		}
		if r.notQueried == nil {
			names = append(names, r.source.Name)
		}
	}
	return names, nil
}

// QuoteOffline prices a pair as Fetch does, but from given prices in the pair's own currency. A source with a zero price
// is down, and one that isn't in the map doesn't list the pair. If the quote has no price, its Err says why.
func (m *Market) QuoteOffline(pair price.Pair, prices map[string]price.Price, now time.Time) price.Quote {
	fd := m.feed(pair)
	f := &fetch{Market: m, planned: now, began: time.Now()}
	f.results, f.quotes = map[*listing]rules.Result{}, map[*feed]*rules.Quote{}
	for _, r := range fd.routes {
		switch p, isListed := prices[r.source.Name]; {
		case !isListed:
			f.results[r.listing] = rules.Failed(errNotRecorded)
		case p.IsZero():
			f.results[r.listing] = rules.Failed(errNoTrade)
		default:
			f.results[r.listing] = rules.Result{SourcePrice: price.SourcePrice{Price: p}}
		}
		if r.leg != nil && f.quotes[r.leg] == nil {
			f.quotes[r.leg] = rules.AtPar(r.leg.Pair)
		}
	}
	q := f.cappedQuote(fd)
	if q.Price.IsZero() {
		q.Err = q.ExplainNoPrice()
	}
	return q.Quote
}
