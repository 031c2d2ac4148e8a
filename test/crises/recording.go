// Package crises replays disorderly markets through the real fetcher and a simulated network.
package crises

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"
)

// hold is how long an exchange's last trade counts as its price. After that, the exchange counts as down.
const hold = 10 * time.Minute

// MaxExchanges is the number of sources in the onchain preset.
const MaxExchanges = 7

// Recording holds one asset's prices on several exchanges.
type Recording struct {
	Step    time.Duration // between samples
	Samples []Sample
}

// Sample has a price for each exchange, which is 0 if the exchange is down.
type Sample []float64

// Priced returns the number of exchanges that have a price.
func (s Sample) Priced() (count int) {
	for _, p := range s {
		if p > 0 {
			count++
		}
	}
	return count
}

// Range returns the lowest, median and highest price, or zeros if there is none.
func (s Sample) Range() (low, median, high float64) {
	s = slices.DeleteFunc(slices.Sorted(slices.Values(s)), func(p float64) bool { return p == 0 })
	if len(s) == 0 {
		return 0, 0, 0
	}
	return s[0], (s[(len(s)-1)/2] + s[len(s)/2]) / 2, s[len(s)-1]
}

// Read parses CSV with a header, evenly spaced RFC 3339 times in the first column, and a column for each exchange. An
// empty cell means that there was no trade. The recording starts when every exchange has a price.
func Read(text io.Reader) (r Recording, _ error) {
	records, err := csv.NewReader(text).ReadAll()
	if err != nil {
		return r, fmt.Errorf("parse CSV: %w", err)
	}
	if len(records) < 3 || len(records[0]) < 3 || len(records[0]) > 1+MaxExchanges {
		return r, errors.New("want a header and at least two rows, each with a time and two to seven prices")
	}
	exchanges := len(records[0]) - 1
	sample, traded := make(Sample, exchanges), make([]time.Time, exchanges)
	var previous time.Time
	for row, record := range records[1:] {
		at, err := time.Parse(time.RFC3339, record[0])
		if row == 1 {
			r.Step = at.Sub(previous)
		}
		if err != nil || row > 0 && (r.Step <= 0 || at.Sub(previous) != r.Step) {
			return r, fmt.Errorf("line %d: got %q, want ascending, evenly spaced RFC 3339 times", row+2, record[0])
		}
		previous = at
		for i, cell := range record[1:] {
			switch p, _ := strconv.ParseFloat(cell, 64); {
			case p > 0 && p < 1e20:
				sample[i], traded[i] = p, at
			case cell != "":
				return r, fmt.Errorf("line %d: got %q, want a positive price or an empty cell", row+2, cell)
			case at.Sub(traded[i]) > hold:
				sample[i] = 0
			}
		}
		if len(r.Samples) > 0 || !slices.Contains(sample, 0) {
			r.Samples = append(r.Samples, slices.Clone(sample))
		}
	}
	if len(r.Samples) == 0 {
		return r, errors.New("the exchanges never have a price at the same time")
	}
	return r, nil
}

// Worst returns the part of the given length around the sample in which the exchanges are furthest apart.
func (r Recording) Worst(length time.Duration) Recording {
	worst, widest := 0, 0.0
	for i, sample := range r.Samples {
		if low, _, high := sample.Range(); high/low > widest {
			worst, widest = i, high/low
		}
	}
	count := min(len(r.Samples), int(length/r.Step))
	first := min(max(0, worst-count/2), len(r.Samples)-count)
	return Recording{r.Step, r.Samples[first : first+count]}
}

// Modelled returns seven exchanges that are evenly spaced between the recording's first and last exchange. In the order
// of the preset's sources, Coinbase is at one end, and Binance and OKX are at the other.
func (r Recording) Modelled() Recording {
	positions := [MaxExchanges]float64{2, 1, 4, 3, 0, 6, 5}
	modelled := Recording{Step: r.Step}
	var first, last float64
	for _, recorded := range r.Samples {
		first, last = cmp.Or(recorded[0], first), cmp.Or(recorded[len(recorded)-1], last)
		var sample Sample
		for _, position := range positions {
			sample = append(sample, first+(last-first)*position/(MaxExchanges-1))
		}
		modelled.Samples = append(modelled.Samples, sample)
	}
	return modelled
}

// Crash generates prices on seven exchanges that fall by 40% and recover. Each exchange lags by up to 10 seconds. At
// the bottom, each is also up to 8% off the market.
func Crash(seed uint64, length time.Duration) Recording {
	random := rand.New(rand.NewPCG(seed, 0))
	stress := func(at time.Duration) float64 { return math.Exp(-math.Pow(5*(at.Seconds()/length.Seconds()-0.5), 2)) }
	var lags [MaxExchanges]time.Duration
	var offsets [MaxExchanges]float64 // random walks between -1 and 1
	for i := range lags {
		lags[i], offsets[i] = time.Duration(random.Int64N(int64(10*time.Second))), 2*random.Float64()-1
	}
	r := Recording{Step: 2 * time.Second}
	for at := time.Duration(0); at < length; at += r.Step {
		var sample Sample
		for i, lag := range lags {
			offsets[i] = min(1, max(-1, offsets[i]+random.NormFloat64()/20))
			sample = append(sample, 4000*(1-0.4*stress(at-lag))*(1+0.08*stress(at)*offsets[i]))
		}
		r.Samples = append(r.Samples, sample)
	}
	return r
}
