package backtest

import (
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/recording"
)

// hold is how long a trade remains an exchange's price beyond its own row. After that, the exchange is down.
const hold = 10 * time.Minute

// Recording has one pair's trades on several exchanges, in the period that they all cover.
type Recording struct {
	Series     []recording.Series
	Start, End time.Time
	Step       time.Duration // of the coarsest series
}

// NewRecording lines up at least one series. It starts once each exchange has traded, or counts as down.
func NewRecording(all []recording.Series) (*Recording, error) {
	r := &Recording{Series: all, End: all[0].Last.Add(all[0].Step)}
	for i, s := range all {
		if slices.ContainsFunc(all[:i], func(other recording.Series) bool { return other.Exchange == s.Exchange }) {
			return nil, fmt.Errorf("found two recordings of %s: keep one, or join their rows in one file", s.Exchange)
		}
		r.Start = latest(r.Start, earliest(time.Unix(s.Trades[0].Unix, 0).UTC(), s.First.Add(hold)))
		r.End, r.Step = earliest(r.End, s.Last.Add(s.Step)), max(r.Step, s.Step)
	}
	if !r.Start.Before(r.End) {
		return nil, fmt.Errorf("one file ends at %s, and another starts at %s: use files of the same period",
			input.FormatTime(r.End), input.FormatTime(r.Start))
	}
	return r, nil
}

func earliest(times ...time.Time) time.Time { return slices.MinFunc(times, time.Time.Compare) }
func latest(times ...time.Time) time.Time   { return slices.MaxFunc(times, time.Time.Compare) }

// assign returns the index of each source's series. A series that has no source's name stands in for the first source
// without one.
func (r *Recording) assign(sources []string) map[string]int {
	assigned := map[string]int{}
	free := slices.DeleteFunc(slices.Clone(sources), func(name string) bool {
		return slices.ContainsFunc(r.Series, func(s recording.Series) bool { return s.Exchange == name })
	})
	for i, s := range r.Series {
		if slices.Contains(sources, s.Exchange) {
			assigned[s.Exchange] = i
		} else if len(free) > 0 {
			assigned[free[0]], free = i, free[1:]
		}
	}
	return assigned
}

// player moves forward through a recording.
type player struct {
	*Recording
	played []int         // trades per series
	prices []price.Price // zero for an exchange that is down
}

// advance plays the trades up to now. It reports whether a price has changed, and when the next trade comes.
func (p *player) advance(now int64) (changed bool, next int64) {
	next = p.End.Unix()
	for i := range p.Series {
		trades, n := p.Series[i].Trades, &p.played[i]
		for *n < len(trades) && trades[*n].Unix <= now {
			*n++
		}
		var current price.Price
		if *n > 0 && now-trades[*n-1].Unix < int64((p.Series[i].Step+hold)/time.Second) {
			current = trades[*n-1].Price
		}
		if *n < len(trades) {
			next = min(next, trades[*n].Unix)
		}
		changed, p.prices[i] = changed || current != p.prices[i], current
	}
	return changed, next
}

// market returns the median of all exchanges, whichever of them the settings use, or zero if none has a price.
func (p *player) market() price.Price {
	prices := slices.DeleteFunc(slices.Clone(p.prices), price.Price.IsZero)
	if len(prices) == 0 {
		return price.Price{}
	}
	slices.SortFunc(prices, price.Price.Compare)
	return prices[(len(prices)-1)/2].Middle(prices[len(prices)/2])
}
