package recording

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

const maxTotals = 5 // rows below the prices; more are probably prices that have lost their times

// dropUntimedRows drops remarks anywhere, and totals below the prices. A number among the prices is refused,
// because it may be a price that has lost its time.
func (r *recording) dropUntimedRows() error {
	if len(r.rows) == 0 {
		return fmt.Errorf("%w: it has only a header: want 1 to %d rows", global.ErrMalformed, maxRows)
	}
	if !slices.ContainsFunc(r.rows, (*row).looksTimed) {
		return nil // orderByTime decides whether words may stand for times
	}
	r.rows = slices.DeleteFunc(r.rows, (*row).isRemark)
	end := slices.IndexFunc(r.rows, func(row *row) bool { return !row.looksTimed() })
	if end < 0 {
		return nil
	}
	isScript := r.timesAreOptional && !slices.ContainsFunc(r.rows, (*row).hasReadableTime)
	isBelow := len(r.rows)-end <= maxTotals && !slices.ContainsFunc(r.rows[end:], (*row).looksTimed)
	switch {
	case isBelow && (!isScript || r.rows[end].isTotal()):
		r.rows = r.rows[:end]
		return nil
	case isScript:
		return nil
	default:
		row := r.rows[end]
		return refuse(row.line, "%.40q is not a time: give the row its time, or remove it", row.timeText)
	}
}

// isTotal tells a total from a last step of a script, such as "crash".
func (r *row) isTotal() bool {
	label := strings.ToLower(r.timeText)
	return strings.Contains(label, "total") || strings.HasPrefix(label, "sum")
}

// isRemark reports whether a row has neither a time nor a number: a comment, units, or the header again.
func (r *row) isRemark() bool {
	if r.looksTimed() {
		return false
	}
	_, err := input.Decimal(trimCurrency(r.priceText))
	return err != nil && !errors.Is(err, input.ErrAmbiguous)
}

// looksTimed reports whether a row is meant to have a time. It may be a counter, or have a typo.
func (r *row) looksTimed() bool {
	isNumeric := beginsWithDigit(strings.TrimLeft(r.timeText, "+-'"))
	return isNumeric || beginsWithMonth(r.timeText) || r.hasReadableTime()
}

// beginsWithMonth accepts "Feb 30", but not "Feb total".
func beginsWithMonth(text string) bool {
	word, rest, _ := strings.Cut(text, " ")
	_, err := time.Parse("Jan", word[:min(len(word), len("Jan"))])
	return err == nil && beginsWithDigit(rest)
}

// hasReadableTime reports whether the time of a row is readable. 0 is more likely a counter than 1970.
func (r *row) hasReadableTime() bool {
	t, err := input.Time(r.timeText)
	return (err == nil && t.Unix() != 0) || errors.Is(err, input.ErrAmbiguous)
}
