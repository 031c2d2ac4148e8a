package dashboard

import (
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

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

// roundStep rounds a duration up to one that people count in. It leaves more than a week as it is.
func roundStep(least time.Duration) time.Duration {
	steps := []time.Duration{
		time.Minute, 2 * time.Minute, 5 * time.Minute, 15 * time.Minute,
		time.Hour, 2 * time.Hour, 6 * time.Hour,
		day, 2 * day, 7 * day,
	}
	for _, step := range steps {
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
