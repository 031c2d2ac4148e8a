package average

import (
	"cmp"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// series holds the recent signed prices of one pair. Times and durations are in seconds, like rounds.
type series struct {
	points   []point             // ascending, at most one per round
	interval consensus.Round     // the length of a round
	earlier  []consensus.Cadence // oldest first
	span     consensus.Round     // how far back its windows need prices
	windows  []*window
}

type point struct {
	round consensus.Round
	price price.Price
}

// window holds the sum of an average's last period, so that the next round only has to adjust both ends.
type window struct {
	start, end consensus.Round
	sum        price.Mean
	capTrial   price.CapTrial
}

func (s *series) search(round consensus.Round) (index int, found bool) {
	return slices.BinarySearchFunc(s.points, round, func(p point, round consensus.Round) int { return cmp.Compare(p.round, round) })
}

// expiry returns when a round's price stops counting if no other follows: after one round, or after the longer pause
// that was usual when it was signed.
func (s *series) expiry(round consensus.Round) consensus.Round {
	for _, c := range s.earlier {
		if round < c.Until {
			return max(round+s.interval, min(round+seconds(c.Longest), c.Until))
		}
	}
	return round + s.interval
}

// add records a price. It keeps one that the round already has, unless replace is set.
func (s *series) add(p point, replace bool) {
	if i, found := s.search(p.round); !found {
		s.edit(p.round, func() { s.points = slices.Insert(s.points, i, p) })
	} else if replace {
		s.edit(p.round, func() { s.points[i] = p })
	}
}

func (s *series) remove(round consensus.Round) {
	if i, found := s.search(round); found {
		s.edit(round, func() { s.points = slices.Delete(s.points, i, i+1) })
	}
}

// prune drops the prices that no window needs. It counts from the newest price unless that is in the future, so that a
// wrong clock can't empty the series.
func (s *series) prune(current consensus.Round) {
	newest := min(current, s.points[len(s.points)-1].round)
	for s.points[0].round+s.span < newest {
		s.edit(s.points[0].round, func() { s.points = s.points[1:] })
	}
}

// edit makes a change to one round's price, and corrects the windows' sums for the time until the next price.
func (s *series) edit(round consensus.Round, change func()) {
	until := s.expiry(round)
	if next, _ := s.search(round + 1); next < len(s.points) {
		until = min(until, s.points[next].round)
	}
	affected := func(w *window) price.Mean { return s.sum(max(round, w.start), min(until, w.end)) }
	for _, w := range s.windows {
		w.sum.Remove(affected(w))
	}
	change()
	for _, w := range s.windows {
		w.sum.Merge(affected(w))
	}
}

// move sets the period of a window, whose length must stay the same.
func (s *series) move(w *window, start, end consensus.Round) {
	if start < w.end && w.end <= end {
		w.sum.Merge(s.sum(w.end, end))
		w.sum.Remove(s.sum(w.start, start))
	} else {
		w.sum = s.sum(start, end)
	}
	w.start, w.end = start, end
}

// sum weights each price by the seconds for which it was in force from start until end.
func (s *series) sum(start, end consensus.Round) (sum price.Mean) {
	first, _ := s.search(start)
	for i := max(0, first-1); i < len(s.points) && s.points[i].round < end; i++ {
		p := s.points[i]
		from, until := max(start, p.round), min(end, s.expiry(p.round))
		if i+1 < len(s.points) {
			until = min(until, s.points[i+1].round)
		}
		if from < until {
			sum.Add(p.price, uint64(until-from))
		}
	}
	return sum
}

// completeFrom returns the earliest round from which every round before until has a price.
func (s *series) completeFrom(until consensus.Round) consensus.Round {
	i, _ := s.search(until)
	for ; i > 0 && s.points[i-1].round+s.interval >= until; i-- {
		until = s.points[i-1].round
	}
	return until
}
