package mirror

import (
	"cmp"
	"slices"
	"time"
)

// period is the rounds that start at or after From and before To, in Unix seconds.
type period struct{ From, To int64 }

const (
	endOfTime = 1 << 37 // in the year 6325
	// maxPeriods limits every list of periods.
	maxPeriods = 256
)

func (p period) span() span { return span{since: time.Unix(p.From, 0), until: time.Unix(p.To, 0)} }

func (p period) isEmpty() bool { return p.From >= p.To }

// periods is a set of rounds. Its periods don't overlap, and the newest comes first.
type periods []period

// without returns the set without the rounds of cut.
func (set periods) without(cut period) (rest periods) {
	if cut.isEmpty() {
		return slices.Clone(set)
	}
	for _, p := range set {
		newer, older := period{max(p.From, cut.To), p.To}, period{p.From, min(p.To, cut.From)}
		rest = append(rest, newer, older)
	}
	return slices.DeleteFunc(rest, period.isEmpty)
}

// with returns the set with the rounds of added.
func (set periods) with(added period) periods {
	all := append(set.without(added), added)
	slices.SortFunc(all, func(a, b period) int { return cmp.Compare(b.From, a.From) })
	return slices.DeleteFunc(all, period.isEmpty)
}

// bounded joins the closest periods in place, until at most maxPeriods are left. It never drops a round.
func (set periods) bounded() periods {
	distance := func(i int) int64 { return set[i].From - set[i+1].To }
	for len(set) > maxPeriods {
		closest := 0
		for i := range len(set) - 1 {
			if distance(i) < distance(closest) {
				closest = i
			}
		}
		set[closest].From = set[closest+1].From
		set = slices.Delete(set, closest+1, closest+2)
	}
	return set
}
