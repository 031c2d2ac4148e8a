package recording

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"

	"github.com/gossip-price/gossip-price/global/input"
)

const maxCell = 128 // bytes that are kept of a cell: no time or price is longer

// columns says which cells of a row matter.
type columns struct {
	time, day, price, symbol int // indexes, or absent
	separator                rune
}

func (c columns) extract(cells input.Row) *row {
	return &row{
		line:       cells.Line,
		timeText:   joinTime(copyCell(cells, c.day), copyCell(cells, c.time)),
		priceText:  copyCell(cells, c.price),
		symbol:     copyCell(cells, c.symbol),
		maybeSplit: c.maybeSplit(cells),
	}
}

// maybeSplit reports whether a comma in the price may have pushed an empty last cell out of the table.
func (c columns) maybeSplit(cells input.Row) bool {
	behind := cells.Cells[c.price+1:]
	return c.separator == ',' && cells.Width > len(cells.Cells) && len(behind) > 0 && beginsWithDigit(behind[0])
}

// copyCell returns a trimmed cell that does not keep a long line in memory.
func copyCell(cells input.Row, column int) string {
	if column == absent {
		return ""
	}
	text := input.Trim(cells.Cells[column])
	if len(text) > maxCell {
		return text[:maxCell] + "..."
	}
	if !utf8.ValidString(text) { // Excel's plain CSV, with € or a no-break space
		text, _ = charmap.Windows1252.NewDecoder().String(text) // never fails
	}
	if len(cells.Text) > maxCell {
		return strings.Clone(text)
	}
	return text
}

// joinTime makes one text of the cells for day and time. The second may be a whole time, or a time of day.
func joinTime(day, clock string) string {
	if day == "" || clock == "" {
		return cmp.Or(day, clock)
	}
	if len(clock) <= len("231100") && isDigits(clock) && isDigits(day) {
		return day + "000000"[len(clock):] + clock // programs drop leading zeros
	}
	hour, _, hasMinutes := strings.Cut(clock, ":")
	if !hasMinutes || !isDigits(hour) {
		return clock
	}
	if len(day) == len("20251104") && isDigits(day) {
		day = day[:4] + "-" + day[4:6] + "-" + day[6:]
	}
	return day + " " + clock
}

func isDigits(text string) bool { return text != "" && strings.Trim(text, "0123456789") == "" }

func beginsWithDigit(text string) bool { return text != "" && '0' <= text[0] && text[0] <= '9' }
