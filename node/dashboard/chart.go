package dashboard

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// The chart's own units, also in price.html; the page stretches them.
const (
	chartWidth  = 1000
	chartHeight = 240
)

// chart has a point for each candle: its last round. The line is that round's price, and the band what the
// nodes saw in that round. How the price moved within the candle is a stroke of its own.
type chart struct {
	Line    string   // SVG path data, a piece for each run of points
	Band    string   // the same; empty if the band has no height
	Strokes string   // SVG path data from the low to the high of each candle; empty if they are all the same
	Dots    string   // SVG path data for points without neighbours, and for the last one
	Grid    []int    // heights of the levels
	Levels  []string // prices of the levels, the highest first
	Times   []timeLabel
	Hits    []hit
	Newest  hit
	Every   time.Duration // the length of the candles
}

// hit is the part of the chart that shows a point's figures. Its places are in percent.
type hit struct {
	X, Width, Middle, Y float64
	Round               int64  // unix seconds; the script keeps the reader's point by it
	Text                string // the round and its price
	More                string // what the nodes saw, and the low and high of the candle
}

// newChart draws a range. It returns nil if there is just one price, or none.
func newChart(r *priceRange, policy *consensus.Policy, now time.Time, format priceFormat) *chart {
	updates := store.PaceOf(policy)
	points := r.candles
	if len(points) > 0 && updates.Holds() && !r.since.IsZero() {
		last := points[len(points)-1]
		if age := now.Sub(last.CloseRound); age > 0 && age <= updates.Longest() {
			points = append(slices.Clip(points), repeatedAt(now, last.Close))
		}
	}
	if len(points) == 0 || points[0].OpenRound.Equal(points[len(points)-1].CloseRound) {
		return nil
	}
	gap := max(r.every, policy.Interval*3/2)
	if !r.since.IsZero() { // in memory, quiet rounds have points of their own
		gap += updates.Heartbeat
	}
	p := plot{
		// The axis reaches nearly to the present, so that missing prices show as empty supdates.
		timeAxis:  newTimeAxis(points, r.since, now.Add(-2*policy.Interval)),
		priceAxis: newPriceAxis(points),
		points:    points,
		runs:      splitAtGaps(points, gap, updates.Holds()),
	}
	grid, levels := p.levels()
	hits := p.hits(format)
	return &chart{
		Line:    p.line(),
		Band:    p.band(),
		Strokes: p.strokes(),
		Dots:    p.dots(),
		Grid:    grid,
		Levels:  levels,
		Times:   p.timeLabels(),
		Hits:    hits,
		Newest:  hits[len(hits)-1],
		Every:   r.every,
	}
}

// splitAtGaps returns the runs of points in which no price is missing. If prices hold, each point is repeated
// right before the next one, so that the line has steps.
func splitAtGaps(points []store.Candle, gap time.Duration, pricesHold bool) [][]store.Candle {
	var runs [][]store.Candle
	run := []store.Candle{points[0]}
	for _, next := range points[1:] {
		before := run[len(run)-1]
		switch {
		case next.OpenRound.Sub(before.CloseRound) > gap:
			runs = append(runs, run)
			run = nil
		case pricesHold:
			before.CloseRound = next.OpenRound
			run = append(run, before)
		}
		run = append(run, next)
	}
	return append(runs, run)
}

// plot is points on their axes.
type plot struct {
	timeAxis
	priceAxis
	points []store.Candle
	runs   [][]store.Candle // the same points, split where prices are missing
}

func (p *plot) line() string {
	var svg strings.Builder
	for _, run := range p.runs {
		pen := "M"
		for _, at := range run {
			fmt.Fprintf(&svg, "%s%d %d", pen, p.x(at.CloseRound), p.y(at.Close))
			pen = "L"
		}
	}
	return svg.String()
}

// band outlines each run: forward along the highest observations, and back along the lowest.
func (p *plot) band() string {
	if !slices.ContainsFunc(p.points, func(at store.Candle) bool { return at.SeenLow != at.SeenHigh }) {
		return ""
	}
	var svg strings.Builder
	for _, run := range p.runs {
		pen := "M"
		for _, at := range run {
			fmt.Fprintf(&svg, "%s%d %d", pen, p.x(at.CloseRound), p.y(at.SeenHigh))
			pen = "L"
		}
		for _, at := range slices.Backward(run) {
			fmt.Fprintf(&svg, "L%d %d", p.x(at.CloseRound), p.y(at.SeenLow))
		}
		svg.WriteString("Z")
	}
	return svg.String()
}

func (p *plot) strokes() string {
	var svg strings.Builder
	for _, at := range p.points {
		if at.Low != at.High {
			fmt.Fprintf(&svg, "M%d %dV%d", p.x(at.CloseRound), p.y(at.Low), p.y(at.High))
		}
	}
	return svg.String()
}

// dots draws lines of length zero. Their round caps make them dots.
func (p *plot) dots() string {
	var svg strings.Builder
	for i, run := range p.runs {
		if len(run) == 1 || i == len(p.runs)-1 {
			end := run[len(run)-1]
			fmt.Fprintf(&svg, "M%d %dh0", p.x(end.CloseRound), p.y(end.Close))
		}
	}
	return svg.String()
}

// hits gives each point the part of the chart's width that is nearest to it.
func (p *plot) hits(format priceFormat) []hit {
	hits := make([]hit, len(p.points))
	left := 0
	for i := range p.points {
		at := &p.points[i]
		x := p.x(at.CloseRound)
		right := chartWidth
		if i+1 < len(p.points) {
			right = (x + p.x(p.points[i+1].CloseRound)) / 2
		}
		hits[i] = hit{
			X:      percentOf(left, chartWidth),
			Width:  percentOf(right-left, chartWidth),
			Middle: percentOf(x, chartWidth),
			Y:      percentOf(p.y(at.Close), chartHeight),
			Round:  at.CloseRound.Unix(),
			Text:   input.FormatTime(at.CloseRound) + ": " + format.Price(at.Close),
			More:   describePoint(at, format),
		}
		left = right
	}
	return hits
}

func describePoint(c *store.Candle, format priceFormat) string {
	text := fmt.Sprintf("Observed %s to %s.", format.Price(c.SeenLow), format.Price(c.SeenHigh))
	switch {
	case c.Count == 0:
		return "Unchanged since the last signed price."
	case c.SeenLow == c.SeenHigh:
		text = "All nodes observed the same price."
	}
	if c.OpenRound.Equal(c.CloseRound) {
		return text
	}
	return fmt.Sprintf("%s Since %s: low %s, high %s.",
		text, input.FormatClock(c.OpenRound), format.Price(c.Low), format.Price(c.High))
}

// timeAxis maps times to the width of a chart.
type timeAxis struct {
	start  time.Time
	length time.Duration
}

// newTimeAxis returns an axis from the first point to the last one, and at least up to until. A price that
// holds from before since stands at the left edge.
func newTimeAxis(points []store.Candle, since, until time.Time) timeAxis {
	start := points[0].OpenRound
	if start.Before(since) {
		start = since
	}
	end := points[len(points)-1].CloseRound
	return timeAxis{start: start, length: max(time.Second, end.Sub(start), until.Sub(start))}
}

func (a timeAxis) x(t time.Time) int {
	return max(0, int(chartWidth*t.Sub(a.start).Seconds()/a.length.Seconds()))
}

// timeLabel is a time below the chart.
type timeLabel struct {
	Middle float64 // in percent of the width
	Text   string
}

// timeLabels returns at most five labels, at round times.
func (a timeAxis) timeLabels() []timeLabel {
	step := roundStep(a.length / 5)
	format := "15:04Z"
	switch {
	case step >= day:
		format = "2 Jan"
	case a.length < time.Minute: // it may have no whole minute
		step = 20 * time.Second
		format = "15:04:05Z"
	}
	var labels []timeLabel
	end := a.start.Add(a.length)
	for t := a.start.Truncate(step).Add(step); !t.After(end); t = t.Add(step) {
		labels = append(labels, timeLabel{Middle: percentOf(a.x(t), chartWidth), Text: t.UTC().Format(format)})
	}
	return labels
}

var timeSteps = []time.Duration{
	time.Minute, 2 * time.Minute, 5 * time.Minute, 15 * time.Minute,
	time.Hour, 2 * time.Hour, 6 * time.Hour,
	day, 2 * day, 7 * day,
}

// roundStep rounds a duration up to one that people count in. It leaves more than a week as it is.
func roundStep(least time.Duration) time.Duration {
	for _, step := range timeSteps {
		if step >= least {
			return step
		}
	}
	return least
}

// priceAxis maps prices to the height of a chart. It has a level at each step from low to high.
type priceAxis struct {
	low, high, step float64
}

// Steps are chosen as if the price had moved by at least 1/quietMarket, so that a quiet market looks quiet.
const quietMarket = 2000

// newPriceAxis returns an axis of about three steps around all that is drawn of some points. A step is 1,
// 2 or 5 times a power of ten.
func newPriceAxis(points []store.Candle) priceAxis {
	lowest := math.Inf(1)
	highest := 0.0
	for i := range points {
		lowest = min(lowest, toFloat(points[i].Low), toFloat(points[i].SeenLow))
		highest = max(highest, toFloat(points[i].High), toFloat(points[i].SeenHigh))
	}
	wanted := max(highest-lowest, highest/quietMarket) / 3
	step := math.Pow(10, math.Floor(math.Log10(wanted)))
	for _, factor := range []float64{2, 2.5, 2} { // 1, 2, 5, 10
		if step < wanted {
			step *= factor
		}
	}
	return priceAxis{
		low:  math.Floor(lowest/step) * step,
		high: (math.Floor(highest/step) + 1) * step,
		step: step,
	}
}

func (a priceAxis) y(p price.Price) int {
	return int(math.Round((a.high - toFloat(p)) / (a.high - a.low) * chartHeight))
}

// levels returns the heights of the levels and their prices, from the top.
func (a priceAxis) levels() (heights []int, labels []string) {
	exponent := math.Floor(math.Log10(a.step) + 1e-9) // a float may be just below a power of ten
	decimals := max(0, int(-exponent))
	steps := int(math.Round((a.high - a.low) / a.step))
	for i := range steps + 1 {
		text := strconv.FormatFloat(a.high-float64(i)*a.step, 'f', decimals, 64)
		whole, fraction, hasFraction := strings.Cut(text, ".")
		label := thousands(whole)
		if hasFraction {
			label += "." + fraction
		}
		heights = append(heights, chartHeight*i/steps)
		labels = append(labels, label)
	}
	return heights, labels
}

// toFloat returns a price as a float. That is exact enough for drawing, and is used for nothing else.
func toFloat(p price.Price) float64 {
	f, _ := strconv.ParseFloat(p.String(), 64) // can't fail for a decimal
	return f
}

// percentOf returns a part in percent of a whole, with one decimal.
func percentOf(part, whole int) float64 { return float64(1000*part/whole) / 10 }
