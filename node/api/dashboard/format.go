package dashboard

import (
	"fmt"
	"html/template"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/shell"
	"github.com/gossip-price/gossip-price/node/status/history"
)

var templateFuncs = template.FuncMap{
	"duration":    health.FormatDuration,
	"deviation":   formatDeviation,
	"millis":      func(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond },
	"clock":       input.FormatClock,
	"stamp":       global.RFC3339,
	"offset":      formatOffset,
	"date":        input.FormatTime,
	"count":       global.Plural,
	"truncate":    truncate,
	"particulars": particulars,
	"pieces":      pieces,
	"shellWord":   shell.Quote,
	"join":        func(texts []string) string { return strings.Join(texts, "; ") },
}

// formatInterval formats a recurring interval, such as "every 10 min".
func formatInterval(d time.Duration) string {
	switch d {
	case time.Minute:
		return "every minute"
	case time.Hour:
		return "every hour"
	}
	return "every " + health.FormatDuration(d)
}

// formatOffset formats a clock offset with its sign.
func formatOffset(ms int64) string {
	if -1000 < ms && ms < 1000 {
		return minus(fmt.Sprintf("%+d ms", ms))
	}
	return minus(fmt.Sprintf("%+.1f s", float64(ms)/1000))
}

// minus replaces a hyphen with the minus sign, which is as wide as a plus.
func minus(text string) string { return strings.Replace(text, "-", "−", 1) }

// change is a formatted price change.
type change struct {
	Text      string // such as "+1.25%"; empty if either price is missing
	Direction string // "up", "down", or empty
}

func newChange(from, to price.Price) change {
	percent := from.PercentChange(to, 2)
	switch {
	case percent == "":
		return change{}
	case percent == "0.00":
		return change{Text: "0.00%"}
	case to.Compare(from) < 0:
		return change{Text: minus(percent) + "%", Direction: "down"}
	}
	return change{Text: "+" + percent + "%", Direction: "up"}
}

// groupThousands inserts commas into the whole part of a decimal number.
func groupThousands(number string) string {
	whole, _, _ := strings.Cut(number, ".")
	for i := len(whole) - 3; i > 0; i -= 3 {
		number = number[:i] + "," + number[i:]
	}
	return number
}

// maxText is the maximum displayed length of untrusted text, in bytes.
const maxText = 400

// truncate replaces invalid UTF-8 and shortens text to maxText bytes plus an ellipsis.
func truncate(text string) string {
	text = strings.ToValidUTF8(text, "?")
	if len(text) <= maxText {
		return text
	}
	return strings.ToValidUTF8(text[:maxText], "") + "..." // the cut may split a character
}

// piece is part of a sentence.
type piece struct {
	Text     string
	Unbroken bool // it must stay on one line
}

// maxUnbroken is the length of the longest word that fits on a line of a phone screen.
const maxUnbroken = 28

// pieces splits text into words. It marks words such as ETH-USD, which a browser would break at the
// hyphen.
func pieces(text string) (list []piece) {
	for word := range strings.SplitAfterSeq(text, " ") {
		if bare := strings.TrimSuffix(word, " "); strings.Contains(bare, "-") && len(bare) <= maxUnbroken {
			list = append(list, piece{Text: bare, Unbroken: true})
			word = word[len(bare):]
		}
		list = append(list, piece{Text: word})
	}
	return list
}

// priceFormat is the number of decimal places used for every price of a pair on a page. It is derived from
// the signed prices only, so a source that reports many decimals does not affect the rest of the page.
type priceFormat int

// minDecimals is the fewest decimal places shown, even for whole numbers.
const minDecimals priceFormat = 2

// Price formats p with thousands separators.
func (f priceFormat) Price(p price.Price) string {
	if p.IsZero() {
		return "no price yet"
	}
	return groupThousands(p.Fixed(int(f)))
}

// Exact returns p at full precision if the format would round it, and "" otherwise.
func (f priceFormat) Exact(p price.Price) string {
	if p.Places() <= int(f) {
		return ""
	}
	return p.String()
}

// IsLong reports whether p is too wide to share a line on a phone screen.
func (f priceFormat) IsLong(p price.Price) bool { return len(f.Price(p)) > len("1,234,567.00") }

// fit widens the format, if necessary, to show p with up to ten significant digits. An average or a converted price has
// 17, which don't fit on a phone. Only the page of its proof shows them all.
func (f priceFormat) fit(p price.Price) priceFormat {
	digits := len(strings.TrimLeft(strings.Replace(p.String(), ".", "", 1), "0"))
	return max(f, priceFormat(p.Places()-max(0, digits-10)))
}

// formatOfPage returns a format that fits the pair's signed prices on the page.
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
