package rows

import (
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// maxWaiting bounds the text of the rows that wait for a decimal mark, in bytes.
const maxWaiting = 4 << 20

// markFinder decodes the records of a table by its decimal mark. The first price that has only one meaning
// shows the mark. Until then, a price such as 3,271 waits, and so do the rows behind it.
type markFinder struct {
	separator rune
	handle    func(*Entry) error

	mark    input.DecimalMark
	waiting []Entry // not decoded yet
	size    int     // of their text
}

// add takes an entry with a record or a fault, and the size of its text.
func (f *markFinder) add(e Entry, size int) error {
	price := e.record.values["price"]
	if f.mark == "" {
		f.mark = f.markShownBy(price)
	}
	mustWait := f.mark == "" && (len(f.waiting) > 0 || hasTwoReadings(price))
	f.waiting = append(f.waiting, e)
	f.size += max(size, 1<<10) // even a short row takes that much memory
	if mustWait && f.size < maxWaiting {
		return nil
	}
	return f.flush()
}

func (f *markFinder) markShownBy(price string) input.DecimalMark {
	if f.separator == ',' && hasTwoReadings(price) && strings.Contains(price, ".") {
		return input.Point // plain CSV, which must stream
	}
	return markOf(price)
}

// flush hands on the waiting entries.
func (f *markFinder) flush() error {
	mark := f.mark
	if mark == "" && f.separator != ';' { // semicolons come from countries where 3.271 is 3271
		mark = input.Point
	}
	waiting := f.waiting
	f.waiting = nil
	f.size = 0
	for i := range waiting {
		e := &waiting[i]
		if e.Fault == nil {
			e.record.mark = mark
			e = newEntry(e.Line, e.record)
		}
		if err := f.handle(e); err != nil {
			return err
		}
	}
	return nil
}

// markOf returns the decimal mark that a number must have, or none if both or neither fit.
func markOf(number string) input.DecimalMark {
	if hasTwoReadings(number) || !strings.ContainsAny(number, ".,") {
		return ""
	}
	marks := []input.DecimalMark{input.Point, input.Comma}
	if strings.Contains(number, ",") { // 8,084E-06 has no thousands
		marks = []input.DecimalMark{input.Comma, input.Point}
	}
	for _, mark := range marks {
		if _, err := mark.Decimal(number); err == nil {
			return mark
		}
	}
	return ""
}

// hasTwoReadings reports whether a number has two meanings, as 1,234 and 3.270 do.
func hasTwoReadings(number string) bool {
	byPoint, pointErr := input.Point.Decimal(number)
	byComma, commaErr := input.Comma.Decimal(number)
	return pointErr == nil && commaErr == nil && byPoint != byComma && !strings.ContainsAny(number, "eE")
}
