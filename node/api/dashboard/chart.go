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

// Size of the chart in SVG units, which CSS scales to fit. Keep in sync with the viewBox in price.html.
const (
	chartWidth  = 1000
	chartHeight = 240
)

// chart is the SVG price chart. Each candle is plotted at its last round: the line shows that round's price,
// and the band shows the range of its observations, without outliers. A vertical bar shows the candle's low and
// high.
type chart struct {
	timeAxis
	priceAxis
	Line         string    // SVG path data, one subpath per run of points
	Band         string    // SVG path data; empty if no point has any spread
	Bars         string    // SVG path data for the low-high bars; empty if every candle is flat
	Above, Below []float64 // x positions, in percent, of the points with an outlier beyond the scale
	Dots         string    // SVG path data for isolated points and the last point
	Grid         []int     // y coordinates of the grid lines
	Levels       []string  // grid line labels, highest first
	Times        []labelRow
	Hits         []hit
	Newest       hit
	Every        time.Duration // candle length
}

// hit is the hover target for one point. Coordinates are percentages of the chart's size.
type hit struct {
	X, Width, Middle, Y float64
	Round               int64  // Unix seconds; names the point's round
	Text                string // round time and price
	More                string // range of observations, and the candle's low and high
}

// newChart draws a range. It returns nil if there are fewer than two points in time to plot.
func newChart(r *priceRange, policy *consensus.Policy, now time.Time, format priceFormat) *chart {
	updates := store.PaceOf(policy)
	points := r.candles
	if len(points) > 0 && updates.Holds() && !r.since.IsZero() {
		last := points[len(points)-1]
		if age := now.Sub(last.CloseRound); age > 0 && age <= updates.Longest() {
			points = append(slices.Clip(points), flatCandle(now, last.Close))
		}
	}
	if len(points) == 0 || points[0].OpenRound.Equal(points[len(points)-1].CloseRound) {
		return nil
	}
	gap := max(r.every, policy.Interval*3/2)
	if !r.since.IsZero() { // the in-memory chart has points for quiet rounds
		gap += updates.Heartbeat
	}
	trimmed := withoutOutliers(points, policy.MaxDeviation)
	c := &chart{
		// Extend the axis almost to the present, so that missing prices show as empty space.
		timeAxis:  newTimeAxis(points, r.since, now.Add(-2*policy.Interval)),
		priceAxis: newPriceAxis(trimmed),
		Every:     r.every,
	}
	c.Grid, c.Levels = c.levels()
	c.Times = c.labelRows()
	c.drawRuns(splitAtGaps(trimmed, gap, updates.Holds()))
	c.drawExtremes(points, trimmed)
	c.Hits = c.hits(points, format)
	c.Newest = c.Hits[len(points)-1]
	return c
}

// withoutOutliers returns a copy of points in which no observation is further than limit from the signed price.
// Otherwise one faulty node would stretch the axis until the price looks flat. A row records only its extremes, so
// the band ends at the signed price on an outlier's side.
func withoutOutliers(points []store.Candle, limit uint64) []store.Candle {
	trimmed := slices.Clone(points)
	for i := range trimmed {
		c := &trimmed[i]
		if !c.Close.Within(c.SeenLow, limit) {
			c.SeenLow = c.Close
		}
		if !c.Close.Within(c.SeenHigh, limit) {
			c.SeenHigh = c.Close
		}
	}
	return trimmed
}

// splitAtGaps splits points into runs wherever they are more than gap apart. If stepped is set, each point is
// repeated at the start of the next one, which draws a step line.
func splitAtGaps(points []store.Candle, gap time.Duration, stepped bool) [][]store.Candle {
	var runs [][]store.Candle
	run := []store.Candle{points[0]}
	for _, next := range points[1:] {
		before := run[len(run)-1]
		switch {
		case next.OpenRound.Sub(before.CloseRound) > gap:
			runs = append(runs, run)
			run = nil
		case stepped:
			before.CloseRound = next.OpenRound
			run = append(run, before)
		}
		run = append(run, next)
	}
	return append(runs, run)
}

// drawRuns draws the line, the band and the dots.
func (c *chart) drawRuns(runs [][]store.Candle) {
	hasSpread := false
	for i, run := range runs {
		var closes, highs, lows []string
		for _, at := range run {
			closes = append(closes, c.point(at.CloseRound, at.Close))
			highs = append(highs, c.point(at.CloseRound, at.SeenHigh))
			lows = append(lows, c.point(at.CloseRound, at.SeenLow))
			hasSpread = hasSpread || at.SeenLow != at.SeenHigh
		}
		c.Line += polyline(closes)
		// The band outlines each run: forward along the highest observations, then back along the lowest.
		slices.Reverse(lows)
		c.Band += polyline(slices.Concat(highs, lows)) + "Z"
		if len(run) == 1 || i == len(runs)-1 {
			c.Dots += "M" + closes[len(run)-1] + "h0" // a zero-length line, which round line caps render as a dot
		}
	}
	if !hasSpread {
		c.Band = ""
	}
}

// drawExtremes draws the bars, and marks the points that lost their highest or lowest observation to trimming.
func (c *chart) drawExtremes(points, trimmed []store.Candle) {
	for i, at := range points {
		if at.Low != at.High {
			c.Bars += fmt.Sprintf("M%sV%d", c.point(at.CloseRound, at.Low), c.y(at.High))
		}
		x := percentOf(c.x(at.CloseRound), chartWidth)
		if at.SeenHigh != trimmed[i].SeenHigh {
			c.Above = append(c.Above, x)
		}
		if at.SeenLow != trimmed[i].SeenLow {
			c.Below = append(c.Below, x)
		}
	}
}

// point formats coordinates for SVG path data.
func (c *chart) point(t time.Time, p price.Price) string { return fmt.Sprint(c.x(t), c.y(p)) }

// polyline returns the SVG path data for a line through points.
func polyline(points []string) string { return "M" + strings.Join(points, "L") }

// hits divides the chart's width into one hover target per point, split at the midpoints.
func (c *chart) hits(points []store.Candle, format priceFormat) []hit {
	hits := make([]hit, len(points))
	left := 0
	for i := range points {
		at := &points[i]
		x := c.x(at.CloseRound)
		right := chartWidth
		if i+1 < len(points) {
			right = (x + c.x(points[i+1].CloseRound)) / 2
		}
		hits[i] = hit{
			X:      percentOf(left, chartWidth),
			Width:  percentOf(right-left, chartWidth),
			Middle: percentOf(x, chartWidth),
			Y:      percentOf(c.y(at.Close), chartHeight),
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
		text = "All members observed the same price."
	}
	if c.OpenRound.Equal(c.CloseRound) {
		return text
	}
	return fmt.Sprintf("%s Since %s: low %s, high %s.",
		text, input.FormatClock(c.OpenRound), format.Price(c.Low), format.Price(c.High))
}

// priceAxis maps prices to y coordinates. It has a grid line at every step from low to high.
type priceAxis struct {
	low, high, step float64
}

// The vertical scale assumes a range of at least price/minRangeDivisor, so that tiny moves don't look large.
const minRangeDivisor = 2000

// newPriceAxis returns an axis of about three steps that covers all prices and observations in points. A step
// is 1, 2 or 5 times a power of ten.
func newPriceAxis(points []store.Candle) priceAxis {
	lowest := math.Inf(1)
	highest := 0.0
	for i := range points {
		lowest = min(lowest, points[i].Low.Float(), points[i].SeenLow.Float())
		highest = max(highest, points[i].High.Float(), points[i].SeenHigh.Float())
	}
	wanted := max(highest-lowest, highest/minRangeDivisor) / 3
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
	return int(math.Round((a.high - p.Float()) / (a.high - a.low) * chartHeight))
}

// levels returns the y coordinates and labels of the grid lines, from top to bottom.
func (a priceAxis) levels() (heights []int, labels []string) {
	exponent := math.Floor(math.Log10(a.step) + 1e-9) // rounding may leave step just below a power of ten
	decimals := max(0, int(-exponent))
	steps := int(math.Round((a.high - a.low) / a.step))
	for i := range steps + 1 {
		text := strconv.FormatFloat(a.high-float64(i)*a.step, 'f', decimals, 64)
		heights = append(heights, chartHeight*i/steps)
		labels = append(labels, groupThousands(text))
	}
	return heights, labels
}

// percentOf returns part as a percentage of whole, truncated to one decimal place.
func percentOf(part, whole int) float64 { return float64(1000*part/whole) / 10 }
