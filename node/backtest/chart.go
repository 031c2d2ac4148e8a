package backtest

import (
	"cmp"
	_ "embed"
	"fmt"
	"html/template"
	"io"
	"math"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// These must match chart.svg.
const plotWidth, plotHeight, panelHeight = 800, 200, 270

//go:embed chart.svg
var chartTemplate string

// panel is the drawing of one result.
type panel struct {
	*Result
	Top                  int
	Market, Signed, Gaps string         // paths
	Levels               map[int]string // labels by height
}

// WriteChart draws the market, the signed price and the gaps as SVG, with the results below each other on the same scales.
func WriteChart(w io.Writer, recorded *Recording, results []*Result) error {
	s := scale{recorded, math.Inf(1), 0}
	for _, r := range results {
		for _, p := range r.Series {
			if !p.Market.IsZero() {
				shown := cmp.Or(p.Signed, p.Market)
				s.low, s.high = min(s.low, 0.99*price.Min(shown, p.Market).Float()), max(s.high, 1.01*price.Max(shown, p.Market).Float())
			}
		}
	}
	var panels []panel
	for i, r := range results {
		panels = append(panels, s.draw(r, i*panelHeight))
	}
	err := template.Must(template.New("").Parse(chartTemplate)).Execute(w, map[string]any{
		"Panels": panels, "Height": len(panels)*panelHeight + 30,
		"Start": input.FormatTime(recorded.Start), "End": input.FormatTime(recorded.End),
	})
	if err != nil {
		return fmt.Errorf("write chart: %w", err)
	}
	return nil
}

type scale struct {
	*Recording
	low, high float64
}

func (s scale) x(t time.Time) int {
	return int(plotWidth * secondsBetween(s.Start, t) / secondsBetween(s.Start, s.End))
}

func (s scale) draw(r *Result, top int) panel {
	p := panel{Result: r, Top: top, Levels: map[int]string{}}
	p.Market = s.line(r, func(p Point) price.Price { return p.Market })
	p.Signed = s.line(r, func(p Point) price.Price { return p.Signed })
	for y := 0; y <= plotHeight; y += plotHeight / 4 {
		p.Levels[y] = fmt.Sprintf("%.6g", s.high-(s.high-s.low)*float64(y)/plotHeight)
	}
	drawn := 0
	for i, point := range r.Series {
		if from, to := max(drawn, s.x(point.Time)), s.x(r.endOf(i))+1; point.Gap && from < to {
			p.Gaps, drawn = p.Gaps+fmt.Sprintf("M%d 0H%dV%dH%[1]dz", from, to, plotHeight), to
		}
	}
	return p
}

// line draws steps. Each pixel column has only its extremes and its last price, which bounds the file's size.
func (s scale) line(r *Result, priceOf func(Point) price.Price) string {
	var path strings.Builder
	for i := 0; i < len(r.Series); {
		x, top, bottom, last := s.x(r.Series[i].Time), math.MaxInt, -1, 0
		for ; i < len(r.Series) && s.x(r.Series[i].Time) == x; i++ {
			if p := priceOf(r.Series[i]); !p.IsZero() {
				last = int(plotHeight * (s.high - p.Float()) / (s.high - s.low))
				top, bottom = min(top, last), max(bottom, last)
			}
		}
		if bottom >= 0 && path.Len() == 0 {
			fmt.Fprintf(&path, "M%d %d", x, last)
		}
		if bottom >= 0 {
			fmt.Fprintf(&path, "H%dV%dV%dV%dH%d", x, top, bottom, last, s.x(r.endOf(i-1)))
		}
	}
	return path.String()
}
