package dashboard

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

const (
	// The chart's own units, also in price.html; the page stretches them.
	chartWidth  = 1000
	chartHeight = 240
	// chartRounds is how many rounds the chart of the latest prices has.
	chartRounds = 60
)

// point is the price of one round, or the last price of several.
type point struct {
	round                  time.Time
	price, lowest, highest price.Price
}

// cover widens the band of a point by that of another one.
func (p *point) cover(other point) {
	if other.lowest.Compare(p.lowest) < 0 {
		p.lowest = other.lowest
	}
	if other.highest.Compare(p.highest) > 0 {
		p.highest = other.highest
	}
}

// pointsOf turns rounds, the newest first, into points, the oldest first. A quiet round repeats the price
// before it. If no round has a price, latest is older than all of them, and is the price to repeat.
func pointsOf(rounds []history.Round, pair price.Pair, latest price.Price) []point {
	hasPrice := func(r history.Round) bool { return priceOf(&r, pair).Price != nil }
	var previous price.Price
	if !slices.ContainsFunc(rounds, hasPrice) {
		previous = latest
	}
	var points []point
	for _, r := range slices.Backward(rounds) {
		p := priceOf(&r, pair)
		switch {
		case p.Price != nil:
			previous = *p.Price
			points = append(points, point{r.RoundTime.Time, previous, *p.Lowest, *p.Highest})
		case p.State == history.Quiet && !previous.IsZero():
			points = append(points, point{r.RoundTime.Time, previous, previous, previous})
		}
	}
	return points
}

// chart is the price of a pair by round, with the band from the lowest to the highest observation.
type chart struct {
	Line    string   // SVG path data, a piece for each run of points
	Band    string   // the same; empty if the band has no height
	Dots    string   // SVG path data for points without neighbours, and for the last one
	Grid    []int    // heights of the levels
	Levels  []string // prices of the levels, the highest first
	Times   []timeLabel
	Hits    []hit
	Lowest  string
	Highest string
	Change  string // from the first price to the last one
}

// hit is the part of the chart that shows a point's figures. Its places are in percent.
type hit struct {
	X, Width, Middle, Y float64
	Text                string
}

// newChart draws points, the oldest first. The line breaks between points that are further apart than gap.
// The time axis reaches at least to until, so that missing prices show as empty space. newChart returns nil
// for fewer than two points.
func newChart(points []point, gap time.Duration, until time.Time) *chart {
	if len(points) < 2 {
		return nil
	}
	first := points[0]
	last := points[len(points)-1]
	whole := first
	for _, p := range points {
		whole.cover(p)
	}
	length := max(last.round.Sub(first.round), until.Sub(first.round))
	p := plot{
		timeAxis:  timeAxis{start: first.round, length: length},
		priceAxis: newPriceAxis(toFloat(whole.lowest), toFloat(whole.highest)),
		points:    points,
		runs:      splitAtGaps(points, gap),
	}
	grid, levels := p.levels()
	return &chart{
		Line:    p.line(),
		Band:    p.band(),
		Dots:    p.dots(),
		Grid:    grid,
		Levels:  levels,
		Times:   p.timeLabels(),
		Hits:    p.hits(),
		Lowest:  formatPrice(whole.lowest),
		Highest: formatPrice(whole.highest),
		Change:  describeChange(first.price, last.price),
	}
}

// splitAtGaps returns the runs of points in which no price is missing.
func splitAtGaps(points []point, gap time.Duration) [][]point {
	var runs [][]point
	start := 0
	for i := 1; i < len(points); i++ {
		if points[i].round.Sub(points[i-1].round) > gap {
			runs = append(runs, points[start:i])
			start = i
		}
	}
	return append(runs, points[start:])
}

// plot is points on their axes.
type plot struct {
	timeAxis
	priceAxis
	points []point   // at least two
	runs   [][]point // the same points, split where prices are missing
}

func (p *plot) line() string {
	var svg strings.Builder
	for _, run := range p.runs {
		pen := "M"
		for _, at := range run {
			fmt.Fprintf(&svg, "%s%d %d", pen, p.x(at.round), p.y(at.price))
			pen = "L"
		}
	}
	return svg.String()
}

// band outlines each run: forward along the highest prices, and back along the lowest.
func (p *plot) band() string {
	if !slices.ContainsFunc(p.points, func(at point) bool { return at.lowest != at.highest }) {
		return ""
	}
	var svg strings.Builder
	for _, run := range p.runs {
		pen := "M"
		for _, at := range run {
			fmt.Fprintf(&svg, "%s%d %d", pen, p.x(at.round), p.y(at.highest))
			pen = "L"
		}
		for _, at := range slices.Backward(run) {
			fmt.Fprintf(&svg, "L%d %d", p.x(at.round), p.y(at.lowest))
		}
		svg.WriteString("Z")
	}
	return svg.String()
}

// dots draws lines of length zero. Their round caps make them dots.
func (p *plot) dots() string {
	var svg strings.Builder
	for i, run := range p.runs {
		if len(run) == 1 || i == len(p.runs)-1 {
			end := run[len(run)-1]
			fmt.Fprintf(&svg, "M%d %dh0", p.x(end.round), p.y(end.price))
		}
	}
	return svg.String()
}

func (p *plot) hits() []hit {
	width := chartWidth / (len(p.points) - 1)
	hits := make([]hit, len(p.points))
	for i, at := range p.points {
		x := p.x(at.round)
		hits[i] = hit{
			X:      percentOf(x-width/2, chartWidth),
			Width:  percentOf(width, chartWidth),
			Middle: percentOf(x, chartWidth),
			Y:      percentOf(p.y(at.price), chartHeight),
			Text:   input.FormatTime(at.round) + ": " + formatPrice(at.price),
		}
	}
	return hits
}

func describeChange(from, to price.Price) string {
	basisPoints := int(math.Round(10_000 * (toFloat(to)/toFloat(from) - 1))) // an int, so that -0.00 can't occur
	return minus(fmt.Sprintf("%+.2f %%", float64(basisPoints)/100))
}
