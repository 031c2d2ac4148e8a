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

// orderByTime sorts the rows from oldest to newest.
func (r *recording) orderByTime() error {
	found, err := r.parseTimes(input.Time)
	if errors.Is(err, input.ErrAmbiguous) {
		found, err = r.parseAmbiguousTimes(err)
	}
	switch {
	case err != nil:
		return err
	case found == newestFirst:
		slices.Reverse(r.rows) // unlike sorting, this also reverses rows with the same time
	case found == unordered:
		slices.SortFunc(r.rows, func(a, b *row) int { return cmp.Or(compareTimes(a, b), int(a.line-b.line)) })
	}
	return nil
}

// parseTimes parses the time of each row and returns the order of the times.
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

// parseAmbiguousTimes tries both interpretations of dates such as 01/02/2026. If only the direction matters,
// it succeeds if all interpretations that can parse every row agree on a direction.
func (r *recording) parseAmbiguousTimes(ambiguousErr error) (direction, error) {
	byDay, dayErr := r.parseTimes(input.DayFirst.Time)
	byMonth, monthErr := r.parseTimes(input.MonthFirst.Time)
	isMonthUnopposed := dayErr != nil || byDay == byMonth && !r.needsTimes
	switch {
	case dayErr != nil && monthErr != nil:
		return unordered, fmt.Errorf("with the day first, %w; with the month first, %w", dayErr, monthErr)
	case byDay != unordered && monthErr != nil:
		return r.parseTimes(input.DayFirst.Time) // the month-first pass overwrote some of the times
	case byMonth != unordered && isMonthUnopposed:
		return byMonth, monthErr
	default:
		return unordered, ambiguousErr
	}
}

// rejectMixedPairs detects a file with several pairs whose symbol column was not recognized. Trades of a
// single pair may share a timestamp, but their prices would not differ by a factor of two.
func (r *recording) rejectMixedPairs() error {
	for i, b := range r.rows[1:] {
		a := r.rows[i]
		if a.unixMicro == b.unixMicro && (isBelowHalf(a, b) || isBelowHalf(b, a)) {
			const format = `prices %s and %s (line %d) have the same time: ` +
				`if a column identifies the pair, name that column "pair"`
			return malformedf(b.line, format, b.price, a.price, a.line)
		}
	}
	return nil
}

func isBelowHalf(a, b *row) bool { return a.price.Compare(b.price.Times(1, 2)) < 0 }
