package rows

import (
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// maxBuffered is the maximum size in bytes of the rows buffered while the decimal mark is unknown.
const maxBuffered = 4 << 20

// markFinder infers a table's decimal mark from the first unambiguous price, and sets it on each record.
// Until then, it buffers any ambiguous price such as 3,271, along with all the rows after it.
type markFinder struct {
	separator rune
	out       *parser

	mark     input.DecimalMark
	buffered []Entry // not decoded yet
	size     int     // total size of the buffered rows
}

// add queues an entry, which has either a record or a Fault. size is the length of its text.
func (f *markFinder) add(e Entry, size int) error {
	price := e.record.value("price")
	if f.mark == "" {
		f.mark = f.inferMark(price)
	}
	mustBuffer := f.mark == "" && (len(f.buffered) > 0 || ambiguousNumber.MatchString(price))
	f.buffered = append(f.buffered, e)
	f.size += max(size, minRowSize)
	if mustBuffer && f.size < maxBuffered {
		return nil
	}
	return f.flush()
}

func (f *markFinder) inferMark(price string) input.DecimalMark {
	if f.separator == ',' && ambiguousNumber.MatchString(price) && strings.Contains(price, ".") {
		return input.Point // assume plain CSV, so that it can be streamed
	}
	return markOf(price)
}

// flush emits the buffered entries.
func (f *markFinder) flush() error {
	mark := f.mark
	if mark == "" && f.separator != ';' { // semicolons suggest a locale where 3.271 means 3271
		mark = input.Point
	}
	buffered, size := f.buffered, f.size
	f.buffered = nil
	f.size = 0
	for _, e := range buffered {
		e.record.mark = mark
		if err := f.out.add(size/len(buffered), func() Entry { return e }); err != nil {
			return err
		}
	}
	return nil
}

// markOf returns the decimal mark that number must be using, or "" if both or neither are possible.
func markOf(number string) input.DecimalMark {
	if ambiguousNumber.MatchString(number) || !strings.ContainsAny(number, ".,") {
		return ""
	}
	for _, mark := range []input.DecimalMark{input.Point, input.Comma} {
		if _, err := mark.Decimal(number); err == nil {
			return mark
		}
	}
	return ""
}

// ambiguousNumber matches a number whose value depends on the decimal mark, such as 1,234 or 3.270.
var ambiguousNumber = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}[.,]\d{3}$`)
