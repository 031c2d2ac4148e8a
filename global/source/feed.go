package source

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// convertedDigits is the number of significant digits in a converted price. The limit on GP_PAIRS assumes
// that prices are no longer than this.
const convertedDigits = 17

// feed connects a pair, or the leg of a conversion, to its sources.
type feed struct {
	feeds.Feed
	routes       []route  // parallel to Feed.Sources
	usesExchange bool     // directly or through a leg
	objectors    []string // see Rule.combine
}

// route is how a feed gets a price from one source.
type route struct {
	source  *source
	listing *listing
	leg     *feed // nil unless the price is converted
}

// listing is a market at one source. The feeds that use it share one request.
type listing struct {
	listingKey
	isTraded  bool   // false if the source can't have this market, so that no request is needed
	tolerance uint64 // the widest spread that any of those feeds may accept, in ppm

	catalogedAt time.Time // when a response last showed whether the source lists the market
	isListed    bool

	// These fields are for custom sources. During a fetch, they belong to the listing's request.
	pricedAt  time.Time // when the last price arrived, or else when the node started; max_halt counts from then
	priceTime time.Time // that price's own time, from which max_age counts
	reusable  reusable
}

type listingKey struct {
	ticker
	pair price.Pair
}

// feed returns the feed of a pair, creating it on first use.
func (m *Market) feed(pair price.Pair) *feed {
	if m.feeds[pair] == nil {
		m.feeds[pair] = m.newFeed(m.Feeds.Feed(pair, m.defaults))
		m.startHaltClock(m.feeds[pair])
	}
	return m.feeds[pair]
}

// leg returns the feed that converts between two currencies, creating it on first use.
func (m *Market) leg(from, to string) *feed {
	key := [2]string{from, to}
	if m.legs[key] == nil {
		m.legs[key] = m.newFeed(m.asCurrency(m.Feeds.Leg(from, to, m.defaults), to))
	}
	return m.legs[key]
}

// asCurrency restricts a leg to the sources that list the pair's quote as a national currency. For example, the leg
// for ETH-RON is RON-USD and must mean the Romanian leu, but on order books RON is the coin Ronin.
func (m *Market) asCurrency(settings feeds.Feed, quote string) feeds.Feed {
	if settings.Pair.Base() != quote || !isMinorCurrency(quote) {
		return settings
	}
	var refs []feeds.Ref
	for _, ref := range settings.Sources {
		s := m.source(ref.Name)
		if s.hasAllCurrencies {
			ref.Base = quote
		}
		if s.hasAllCurrencies || s.custom != nil {
			refs = append(refs, ref)
		}
	}
	settings.Sources, settings.Minimum = refs, min(settings.Minimum, len(refs))
	return settings
}

func (m *Market) source(name string) *source {
	return m.sources[slices.IndexFunc(m.sources, func(s *source) bool { return s.Name == name })]
}

func (m *Market) newFeed(settings feeds.Feed) *feed {
	fd := &feed{Feed: settings}
	for _, ref := range settings.Sources {
		s := m.source(ref.Name)
		r := route{source: s, listing: s.listing(ref, settings.Pair)}
		if ref.Via != "" {
			r.leg = m.leg(ref.Via, settings.Pair.Quote())
		}
		if fd.isTolerant(m.MaxDeviation) {
			r.listing.tolerance = max(r.listing.tolerance, fd.Tolerance)
		}
		fd.routes = append(fd.routes, r)
	}
	for r := range fd.allRoutes {
		fd.usesExchange = fd.usesExchange || r.source.custom == nil
	}
	return fd
}

// listing returns the market that ref needs from the source in order to price pair.
func (s *source) listing(ref feeds.Ref, pair price.Pair) *listing {
	market := ref.Market(pair)
	key := listingKey{s.ticker(market, ref), market}
	if s.listings[key] == nil {
		isServed := s.custom == nil || s.custom.Pair == "" || s.custom.Pair == market
		isTraded := isServed && s.trades(market) && ref.Via != pair.Base()
		s.listings[key] = &listing{listingKey: key, isTraded: isTraded}
	}
	return s.listings[key]
}

// allRoutes iterates over the feed's routes and those of its legs. A route may appear more than once.
func (fd *feed) allRoutes(yield func(route) bool) {
	for _, r := range fd.routes {
		if !yield(r) || (r.leg != nil && slices.ContainsFunc(r.leg.routes, func(r route) bool { return !yield(r) })) {
			return
		}
	}
}

// quote returns a feed's quote from the current results.
func (f *fetch) quote(fd *feed) *price.Quote {
	if f.quotes == nil {
		f.quotes = make(map[*feed]*price.Quote, len(f.wanted))
	}
	if f.quotes[fd] == nil {
		f.quotes[fd] = new(f.newQuote(fd))
	}
	return f.quotes[fd]
}

func (f *fetch) newQuote(fd *feed) price.Quote {
	recording := f.recording.Load()
	q := price.Quote{
		Pair:     fd.Pair,
		At:       f.Now().UTC(),
		Sources:  make([]price.SourcePrice, len(fd.routes)),
		Recorded: fd.usesExchange && f.recorded.Load(),
		MadeUp:   fd.usesExchange && recording != nil && *recording != fd.Pair,
	}
	for i, r := range fd.routes {
		result, known := f.results[r.listing]
		if !r.listing.isTraded {
			result.Err = price.ErrNoSuchPair
		} else if !known {
			result.Err = errTimeout
		}
		result.Source = r.source.Name
		q.Sources[i] = result
		if r.leg != nil {
			convert(&q.Sources[i], r.listing.pair, f.quote(r.leg))
		}
	}
	f.rejectFalseHalts(fd, q.Sources)
	fd.dropOutdated(q.Sources, f.MaxDeviation)
	q.Price, q.Err = fd.decide(q.Sources, f.MaxDeviation)
	q.Thin = fd.isThin(q.Sources, f.MaxDeviation)
	if q.Err != nil {
		if fd.isHalted(q.Sources, f.MaxDeviation) {
			q.Err, q.Thin = price.ErrHalted, false
		} else if errors.Is(q.Err, errSourceFailed) {
			q.Err = nil
		}
		return q
	}
	// Timestamp the price with the arrival of its response. Subtracting the age from the current time stays
	// correct even if the wall clock has been adjusted since.
	chosen := q.Sources[slices.IndexFunc(q.Sources, func(r price.SourcePrice) bool { return r.Price == q.Price })]
	q.At = q.At.Add(chosen.Took - time.Since(f.began))
	if chosen.Conversion != nil && chosen.Conversion.Leg.At.Before(q.At) {
		q.At = chosen.Conversion.Leg.At
	}
	return q
}

// convert turns a source's result for a market into a result in the leg's other currency.
func convert(result *price.SourcePrice, market price.Pair, leg *price.Quote) {
	result.Conversion = &price.Conversion{Pair: market, Price: result.Price, Leg: leg}
	result.Price = converted(result.Price, result.Conversion)
	switch {
	case errors.Is(leg.Err, price.ErrHalted) && !isUnlisted(*result):
		result.Err = fmt.Errorf("%s is %w", leg.Pair, price.ErrHalted)
	case result.Err != nil:
	case leg.Price.IsZero(): // the leg's error isn't wrapped, because this source does list its pair
		result.Err = fmt.Errorf("no %s price to convert with (%s)", leg.Pair, explainNoPrice(leg).Error())
	case result.Price.IsZero():
		result.Err = errors.New("the converted price is out of range")
	}
}

// converted applies a conversion, which may be nil, to a price from its market.
func converted(p price.Price, c *price.Conversion) price.Price {
	switch {
	case c == nil:
		return p
	case c.Leg.Pair.Quote() == c.Pair.Quote():
		return p.Div(c.Leg.Price, convertedDigits)
	}
	return p.Mul(c.Leg.Price, convertedDigits)
}

// decide applies the feed's rule and bounds to its sources' results. It may give wide books among them a price.
func (fd *feed) decide(results []price.SourcePrice, ppm uint64) (p price.Price, err error) {
	if p = fd.tolerantMedian(results, ppm); p.IsZero() {
		p, err = Rule(fd.Rule).combine(results, fd.Minimum, ppm, fd.objectors)
	}
	if err == nil {
		err = fd.Bounds.Check(p)
	}
	if err != nil {
		return price.Price{}, err
	}
	return p, nil
}
