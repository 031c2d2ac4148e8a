package dashboard

import (
	"math"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
)

// timeAxis maps times to x coordinates, and labels them.
//
// The axis has ticks at round times. For example, an axis of 10 seconds has six ticks, 2 seconds apart. A wide chart
// labels all six, but a phone has room only for every third. The server doesn't know the reader's screen, so the page
// holds one row of labels for each of the axisWidths, and the stylesheet shows the row that fits.
type timeAxis struct {
	start  time.Time
	length time.Duration
}

// newTimeAxis returns an axis from the first point to the last point or until, whichever is later. A price
// carried forward from before since is drawn at the left edge.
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

// tickSteps lists the possible times between two ticks. Each is at most twice the one before it, so an axis that is
// too long for one step has at least three ticks with the next.
var tickSteps = []time.Duration{
	time.Second, 2 * time.Second, 3 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second, 30 * time.Second,
	time.Minute, 2 * time.Minute, 3 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour,
	day, 2 * day, 4 * day, 7 * day,
}

// maxTickSteps is the most steps that an axis is divided into.
const maxTickSteps = 6

// tickStep returns the shortest step that doesn't crowd the axis. Beyond tickSteps, it is a whole number of days.
func (a timeAxis) tickStep() time.Duration {
	least := a.length / maxTickSteps
	for _, step := range tickSteps {
		if step >= least {
			return step
		}
	}
	return least.Truncate(day) + day
}

// ticks returns the multiples of the step that are on the axis, including its ends.
func (a timeAxis) ticks() (ticks []time.Time) {
	step := a.tickStep()
	end := a.start.Add(a.length)
	for t := a.start.Truncate(step); !t.After(end); t = t.Add(step) {
		if !t.Before(a.start) {
			ticks = append(ticks, t)
		}
	}
	return ticks
}

// tickFormat returns the shortest time format that gives each tick a different text.
func (a timeAxis) tickFormat() string {
	switch step := a.tickStep(); {
	case step < time.Minute:
		return "15:04:05Z"
	case a.length < day:
		return "15:04Z"
	case step < day:
		return "Mon 15:04Z"
	}
	return "2 Jan"
}

// axisWidth is a range of chart widths that share a row of labels.
type axisWidth struct {
	class string  // in style.css
	least float64 // in rem
}

// axisWidths must match the container queries in style.css.
var axisWidths = []axisWidth{{"narrow", 10}, {"small", 15}, {"medium", 25}, {"wide", 40}}

// Sizes of the labels, in rem.
const (
	labelFontSize       = 0.75
	labelCharacterWidth = 0.6 * labelFontSize // enough for the widest common fonts
	labelGap            = 0.5
	labelOverhang       = 0.75 // how far a label may extend into the padding on the left of the chart
)

// labelRow is the labels that are shown at one axisWidth.
type labelRow struct {
	Class  string
	Labels []timeLabel
}

// timeLabel is a label on the time axis.
type timeLabel struct {
	X     float64 // position of its tick, in percent
	Shift float64 // how far the center of the text is to the right of its tick, in em
	Text  string
}

// labelRows returns one row of labels for each of the axisWidths.
func (a timeAxis) labelRows() (rows []labelRow) {
	for _, width := range axisWidths {
		rows = append(rows, labelRow{Class: width.class, Labels: a.labels(width.least)})
	}
	return rows
}

// labels returns evenly spaced labels that fit an axis of the given width, in rem. If there is little room, it still
// labels the first and the last tick, because a single label doesn't show the scale.
func (a timeAxis) labels(width float64) (labels []timeLabel) {
	ticks := a.ticks()
	format := a.tickFormat()
	labelWidth := labelCharacterWidth * float64(len(format))
	tickDistance := width * a.tickStep().Seconds() / a.length.Seconds()

	// A label is centered on its tick, unless it would stick out on the left. It then shifts right by up to half
	// its width, so the labels leave room for that. On the right, a label can extend below the price labels.
	labelDistance := 1.5*labelWidth + labelGap
	ticksPerLabel := int(math.Ceil(labelDistance / tickDistance))
	ticksPerLabel = max(1, min(ticksPerLabel, len(ticks)-1))

	for i := 0; i < len(ticks); i += ticksPerLabel {
		x := percentOf(a.x(ticks[i]), chartWidth)
		roomOnLeft := width*x/100 + labelOverhang
		shift := max(0, labelWidth/2-roomOnLeft)
		labels = append(labels, timeLabel{X: x, Shift: shift / labelFontSize, Text: ticks[i].UTC().Format(format)})
	}
	return labels
}
