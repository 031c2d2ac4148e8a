package recording

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
)

// direction is the order of the times in a file.
type direction int

const (
	unordered direction = iota
	oldestFirst
	newestFirst
)

// orderByTime puts the oldest row first.
func (r *recording) orderByTime() error {
	found, err := r.parseTimes(input.Time)
	if errors.Is(err, input.ErrAmbiguous) {
		found, err = r.parseAmbiguousTimes(err)
	}
	if found == newestFirst {
		slices.Reverse(r.rows) // also the rows of one time, which sorting would not
	}
	if r.timesAreOptional {
		return nil
	}
	if err != nil {
		return err
	}
	if found == unordered {
		slices.SortFunc(r.rows, func(a, b *row) int { return cmp.Or(compareTimes(a, b), a.line-b.line) })
	}
	return r.refuseMixedPairs()
}

// parseTimes gives each row its time, and returns their direction.
func (r *recording) parseTimes(parse func(string) (time.Time, error)) (direction, error) {
	for _, row := range r.rows {
		t, err := parse(row.timeText)
		if err != nil {
			return unordered, fmt.Errorf("line %d: time %.40q: %w", row.line, row.timeText, err)
		}
		row.unixMicro = t.UnixMicro()
	}
	switch {
	case slices.IsSortedFunc(r.rows, compareTimes):
		return oldestFirst, nil
	case slices.IsSortedFunc(r.rows, func(a, b *row) int { return compareTimes(b, a) }):
		return newestFirst, nil
	default:
		return unordered, nil
	}
}

func compareTimes(a, b *row) int { return cmp.Compare(a.unixMicro, b.unixMicro) }

// parseAmbiguousTimes reads days such as 01/02/2026 in both ways. Only the direction matters, so the doubt
// stands unless the ways that can read all rows agree on one.
func (r *recording) parseAmbiguousTimes(ambiguousErr error) (direction, error) {
	byDay, dayErr := r.parseTimes(input.DayFirst.Time)
	byMonth, monthErr := r.parseTimes(input.MonthFirst.Time)
	switch {
	case dayErr != nil && monthErr != nil:
		return unordered, fmt.Errorf("with the day first, %w; with the month first, %w", dayErr, monthErr)
	case byDay != unordered && monthErr != nil:
		return r.parseTimes(input.DayFirst.Time) // the second way has overwritten some times
	case byMonth != unordered && (dayErr != nil || byDay == byMonth):
		return byMonth, monthErr
	default:
		return unordered, ambiguousErr
	}
}

// refuseMixedPairs finds several pairs in a file whose column of symbols has an unknown name. Trades of one
// pair may share a time, but then none has twice the price of the next.
func (r *recording) refuseMixedPairs() error {
	for i, b := range r.rows[1:] {
		a := r.rows[i]
		if a.unixMicro == b.unixMicro && (isBelowHalf(a, b) || isBelowHalf(b, a)) {
			const format = `%s and %s (line %d) have the same time: if their pairs differ, name that column "pair"`
			return refuse(b.line, format, b.price, a.price, a.line)
		}
	}
	return nil
}

func isBelowHalf(a, b *row) bool { return a.price.Compare(b.price.Times(1, 2)) < 0 }
