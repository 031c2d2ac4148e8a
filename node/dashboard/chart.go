package dashboard

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
)

const (
	// The chart's own units, also in price.html; the page stretches them.
	chartWidth, chartHeight = 1000, 240
	// chartRounds is how many rounds the chart of the latest prices has.
	chartRounds = 60
	// quietMarket is what part of a price the axis spans at least: a quiet market is to look quiet.
	quietMarket = 2000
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

// chart is the price of a pair by round, with the band from the lowest to the highest observation. Prices are floats
// here: for places on a screen, and for the round numbers of the axis.
type chart struct {
	Line, Band              string // SVG path data, a piece for each unbroken row of rounds; no Band if it has no height
	Dots                    string // the same for rounds without neighbours, and the last one
	Grid                    []int  // heights of the levels
	Levels                  []string
	Times                   []hit // below the chart: they have Middle and Text
	Hits                    []hit
	Lowest, Highest, Change string // Change is from the first price to the last one
}

// hit is the part of the chart that shows a point's figures. Its places are in percent.
type hit struct {
	X, Width, Middle, Y float64
	Text                string
}

// pointsOf returns the prices of rounds, which come newest first, the oldest first. In a quiet round the price before
// it goes on; latest is the one before all of them.
func pointsOf(rounds []history.Round, pair price.Pair, latest price.Price) (points []point) {
	if slices.ContainsFunc(rounds, func(r history.Round) bool { return priceOf(&r, pair).Price != nil }) {
		latest = price.Price{}
	}
	for _, r := range slices.Backward(rounds) {
		p := priceOf(&r, pair)
		switch {
		case p.Price != nil:
			latest = *p.Price
			points = append(points, point{r.RoundTime.Time, latest, *p.Lowest, *p.Highest})
		case p.State == history.Quiet && !latest.IsZero():
			points = append(points, point{r.RoundTime.Time, latest, latest, latest})
		}
	}
	return points
}

// newChart draws points, which ascend, up to a time by which there should be prices. The line breaks where two points
// are further apart than gap. It returns nil for less than two points.
func newChart(points []point, gap time.Duration, until time.Time) *chart {
	if len(points) < 2 {
		return nil
	}
	first, last := points[0], points[len(points)-1]
	whole := first
	for _, p := range points {
		whole.cover(p)
	}
	c := &chart{Lowest: group(whole.lowest), Highest: group(whole.highest)}
	change := int(math.Round(10_000 * (number(last.price)/number(first.price) - 1))) // a whole number has no -0
	c.Change = minus(fmt.Sprintf("%+.2f %%", float64(change)/100))
	low, high := c.scale(number(whole.lowest), number(whole.highest))
	all := max(last.round.Sub(first.round), until.Sub(first.round))
	x := func(t time.Time) int { return int(chartWidth * t.Sub(first.round).Seconds() / all.Seconds()) }
	y := func(p price.Price) int { return int(math.Round((high - number(p)) / (high - low) * chartHeight)) }
	share := func(part, all int) float64 { return float64(1000*part/all) / 10 }
	var line, band, dots strings.Builder
	for from := 0; from < len(points); {
		to := from + 1
		for to < len(points) && points[to].round.Sub(points[to-1].round) <= gap { // else a round is missing
			to++
		}
		pen := "M"
		for _, p := range points[from:to] {
			fmt.Fprintf(&line, "%s%d %d", pen, x(p.round), y(p.price))
			fmt.Fprintf(&band, "%s%d %d", pen, x(p.round), y(p.highest))
			pen = "L"
			width := chartWidth / (len(points) - 1)
			c.Hits = append(c.Hits, hit{
				share(x(p.round)-width/2, chartWidth), share(width, chartWidth), share(x(p.round), chartWidth),
				share(y(p.price), chartHeight), p.round.UTC().Format("2 Jan 15:04:05: ") + group(p.price),
			})
		}
		if to == from+1 || to == len(points) {
			fmt.Fprintf(&dots, "M%d %dh0", x(points[to-1].round), y(points[to-1].price)) // with round ends that is a dot
		}
		for _, p := range slices.Backward(points[from:to]) {
			fmt.Fprintf(&band, "L%d %d", x(p.round), y(p.lowest))
		}
		band.WriteString("Z")
		from = to
	}
	c.Line, c.Dots = line.String(), dots.String()
	if slices.ContainsFunc(points, func(p point) bool { return p.lowest != p.highest }) {
		c.Band = band.String()
	}
	step, format := timeStep(all)
	for t := first.round.Truncate(step).Add(step); !t.After(first.round.Add(all)); t = t.Add(step) {
		c.Times = append(c.Times, hit{Middle: share(x(t), chartWidth), Text: t.UTC().Format(format)})
	}
	return c
}

// number returns a price for a place on the screen.
func number(p price.Price) float64 {
	f, _ := strconv.ParseFloat(p.String(), 64) // a price is a number
	return f
}

// timeStep returns how far the times below a chart are apart, at most five of them, and how they are written.
func timeStep(all time.Duration) (step time.Duration, format string) {
	const minute, hour, day = time.Minute, time.Hour, 24 * time.Hour
	step = all / 5
	steps := []time.Duration{minute, 2 * minute, 5 * minute, 15 * minute, hour, 2 * hour, 6 * hour, day, 2 * day, 7 * day}
	if i := slices.IndexFunc(steps, func(s time.Duration) bool { return s >= step }); i >= 0 {
		step = steps[i]
	}
	if step < day {
		return step, "15:04"
	}
	return step, "2 Jan"
}

// scale sets levels at round numbers and returns the lowest and the highest one.
func (c *chart) scale(lowest, highest float64) (low, high float64) {
	wanted := max(highest-lowest, highest/quietMarket) / 3
	step := math.Pow(10, math.Floor(math.Log10(wanted)))
	for _, factor := range []float64{2, 2.5, 2} { // 1, 2, 5, 10
		if step < wanted {
			step *= factor
		}
	}
	low, high = math.Floor(lowest/step)*step, (math.Floor(highest/step)+1)*step
	decimals := max(0, int(-math.Floor(math.Log10(step)+1e-9)))
	levels := int(math.Round((high - low) / step))
	for i := range levels + 1 {
		whole, fraction, point := strings.Cut(strconv.FormatFloat(high-float64(i)*step, 'f', decimals, 64), ".")
		if point {
			fraction = "." + fraction
		}
		c.Grid, c.Levels = append(c.Grid, chartHeight*i/levels), append(c.Levels, thousands(whole)+fraction)
	}
	return low, high
}
