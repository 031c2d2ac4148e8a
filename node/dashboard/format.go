package dashboard

import (
	"fmt"
	"html/template"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

// templateFuncs has the functions that the templates call.
var templateFuncs = template.FuncMap{
	"span":   span,
	"millis": func(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond },
	"clock":  input.FormatClock,
	"stamp":  global.RFC3339,
	"offset": offset,
	"date":   input.FormatTime,
	"count":  global.Plural,
	"clip":   clip,
	"parts":  func(text string) []string { return strings.SplitN(text, ": ", 2) },
	"join":   func(texts []string) string { return strings.Join(texts, "; ") },
}

// span says how long something is.
func span(d time.Duration) string {
	d = d.Abs()
	switch {
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", int(d.Seconds()))
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h", int(d.Hours()))
	}
	return fmt.Sprintf("%d days", int(d.Hours()/24))
}

// every says how often something comes.
func every(d time.Duration) string {
	switch d {
	case time.Minute:
		return "every minute"
	case time.Hour:
		return "every hour"
	}
	return "every " + span(d)
}

// offset says how far a clock is ahead.
func offset(ms int64) string {
	if -1000 < ms && ms < 1000 {
		return minus(fmt.Sprintf("%+d ms", ms))
	}
	return minus(fmt.Sprintf("%+.1f s", float64(ms)/1000))
}

// minus replaces a hyphen with the minus sign, which is as wide as a plus.
func minus(text string) string { return strings.Replace(text, "-", "−", 1) }

// change is how far a price has moved.
type change struct {
	Text      string // "+1.25 %"; empty: a price is missing
	Direction string // "up", "down", or empty
}

func newChange(from, to price.Price) change {
	percent := from.PercentChange(to, 2)
	switch {
	case percent == "":
		return change{}
	case percent == "0.00":
		return change{Text: "0.00 %"}
	case to.Compare(from) < 0:
		return change{Text: minus(percent) + " %", Direction: "down"}
	}
	return change{Text: "+" + percent + " %", Direction: "up"}
}

func thousands(whole string) string {
	for i := len(whole) - 3; i > 0; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	return whole
}

// maxText bounds texts that others wrote, in bytes.
const maxText = 400

// clip makes valid UTF-8 of a text and cuts it at maxText.
func clip(text string) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) <= maxText {
		return text
	}
	cut := maxText
	for !utf8.RuneStart(text[cut]) {
		cut--
	}
	return text[:cut] + "..."
}

// priceFormat is the number of decimals with which a page shows all prices of a pair. The signed prices
// decide it, so they are never rounded, and a source with many decimals does not change the whole page.
type priceFormat int

// minDecimals is the format of prices that are whole numbers.
const minDecimals priceFormat = 2

// Price writes a price with commas between its thousands.
func (f priceFormat) Price(p price.Price) string {
	if p.IsZero() {
		return "no price yet"
	}
	whole, fraction, _ := strings.Cut(p.Fixed(int(f)), ".")
	return thousands(whole) + "." + fraction
}

// Exact returns all digits of a price that the format rounds. For any other price it is empty.
func (f priceFormat) Exact(p price.Price) string {
	if f.fit(p) == f {
		return ""
	}
	return p.String()
}

// fit returns the format that has room for a price too.
func (f priceFormat) fit(p price.Price) priceFormat { return max(f, priceFormat(p.Places())) }

// formatOfPage returns the format for the signed prices of a pair on a page.
func formatOfPage(latest *history.Latest, rounds []history.Round, shown *priceRange) priceFormat {
	format := minDecimals.fit(latest.Price)
	for i := range shown.candles {
		c := &shown.candles[i]
		format = format.fit(c.High).fit(c.Low).fit(c.Close)
	}
	for i := range rounds {
		if p := priceOf(&rounds[i], latest.Pair); p.Price != nil {
			format = format.fit(*p.Price)
		}
	}
	return format
}

func formatOfPoints(points []store.Point) priceFormat {
	format := minDecimals
	for _, p := range points {
		format = format.fit(p.Price)
	}
	return format
}
