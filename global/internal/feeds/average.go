package feeds

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// maxAverage is the longest window of an average. A node can fetch that much history from its peers.
	maxAverage = 24 * time.Hour
	// minAverageRounds is the shortest window. The average of one round is just that round's price.
	minAverageRounds = 2
	// robustRounds is the shortest window that is still covered well enough if a round is missed.
	robustRounds = 4
)

// Averages returns those of the pairs that are averages.
func (f *File) Averages(pairs []price.Pair) map[price.Pair]price.Average {
	averages := map[price.Pair]price.Average{}
	for _, pair := range pairs {
		if entry, _ := f.entry(pair); entry.IsAverage() {
			averages[pair] = entry.average
		}
	}
	return averages
}

// IsAverage reports whether the pair is computed from another one's signed prices. It then has no sources.
func (f Feed) IsAverage() bool { return f.average.Of != "" }

// WithoutAverages returns those of the pairs that are priced by sources.
func (f *File) WithoutAverages(pairs []price.Pair) []price.Pair {
	return slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool {
		entry, _ := f.entry(pair)
		return entry.IsAverage()
	})
}

// AllPairs returns the pairs that have an entry, followed by the others that their averages need.
func (f *File) AllPairs() []price.Pair {
	all := slices.Clone(f.Pairs())
	for _, pair := range f.Pairs() {
		if entry := f.entries[pair]; entry.IsAverage() && !slices.Contains(all, entry.average.Of) {
			all = append(all, entry.average.Of)
		}
	}
	return all
}

// parseAverage parses the keys that only the entry of an average has, and rejects those that it can't have.
func (p *parser) parseAverage(v value, keys map[string]value, pair price.Pair) price.Average {
	p.require(v, keys, "average", "ETH-USD")
	p.require(v, keys, "window", "30m")
	for _, key := range []string{"sources", "rule", "min_sources", "symbols"} {
		if keys[key].isSet() {
			p.failf(keys[key], "an average has no sources of its own: move this key to the entry of the pair that it averages")
		}
	}
	average := price.Average{
		Of:     scalar(p, keys["average"], input.Pair),
		Window: scalar(p, keys["window"], p.parseAverageWindow),
	}
	if average.Of != "" && pair != "" && average.Of.Quote() != pair.Quote() {
		p.failf(keys["average"], "an average isn't converted: name it %s-%s, or average a pair that is quoted in %s",
			pair.Base(), average.Of.Quote(), pair.Quote())
	}
	if robust := robustRounds * p.Interval; average.Window > 0 && average.Window < robust {
		p.warnf(keys["window"], "with %s rounds, one missed round stops this average until it has left the window: "+
			"to avoid that, use a window of at least %s, or shorter rounds", p.Interval, robust)
	}
	return average
}

func (p *parser) parseAverageWindow(text string) (time.Duration, error) {
	window, err := input.Duration(text)
	switch shortest := minAverageRounds * p.Interval; {
	case err != nil || window < time.Second || window > maxAverage:
		return 0, errors.New("want a duration of up to 24h, such as 30m")
	case !input.HasUnit(text): // elsewhere that means seconds, but a window is more likely meant in minutes
		return 0, errors.New("add a unit, as in 30m")
	case window < shortest:
		return 0, fmt.Errorf("want at least %s, which is two rounds, or lower GP_FETCHPRICEINTERVAL", shortest)
	}
	return window.Truncate(time.Second), nil
}

// checkAverages checks that each average is of a pair that has sources, and is signed whenever the average is.
func (p *parser) checkAverages() {
	for _, pair := range p.file.Pairs() {
		switch at, base := p.listAt[pair], p.file.entries[pair].average.Of; {
		case base == "":
		case base == pair:
			p.failf(at, "a pair can't be its own average: give the average another name, such as %sAVG-%s", pair.Base(), pair.Quote())
		case p.file.entries[base].IsAverage():
			p.failf(at, "%s is itself an average: average %s instead", base, p.file.entries[base].average.Of)
		case slices.Contains(p.Pairs, pair) && !slices.Contains(p.Pairs, base):
			p.failf(at, "it averages the signed prices of %s: add that pair to GP_PAIRS, or to a devnet's --pairs", base)
		case slices.Contains(p.Pairs, pair) && p.file.entries[base].threshold > 0:
			p.warnf(at, "the threshold of %s has no effect, because an averaged pair is signed in every round: remove it", base)
		}
	}
}
