//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"
)

// A busy machine can cause these errors in a short run, by missing a round or the whole window.
var (
	errNoPrice     = errors.New("no price was signed")
	errImplausible = errors.New("implausible measurement")
)

// priceGoals holds the targets for one number of pairs.
type priceGoals struct{ floors, kilobytes, toQuorum goal }

// goalsFor returns the targets, if there are any. With 1,000 pairs, the CPU time has five parts of similar size, and
// each may cost as much as the floor: cryptography; libp2p; parsing and medians; the journal, history and health
// checks; and the Go runtime. With one pair, the fixed cost of each message dominates.
func goalsFor(pairs int, floor time.Duration) priceGoals {
	goals := func(floors, kilobytes float64) priceGoals {
		// A quorum may take as long as two cores need for a round that just meets the CPU target.
		toQuorum := math.Ceil(floors * milliseconds(floor) / 2)
		return priceGoals{floors: atMost(floors), kilobytes: atMost(kilobytes), toQuorum: atMost(toQuorum)}
	}
	return map[int]priceGoals{1: goals(10, 10), 1000: goals(5, 0.5)}[pairs]
}

// measurePrices measures a single network with full journals and no competing load, for each number of pairs.
func (b *bench) measurePrices(ctx context.Context) (rows []row, err error) {
	for _, pairs := range b.sizes {
		var floors []time.Duration
		results, err := b.alternate(pluralize(pairs, "pair"), func(v version, r *result) error {
			samples, err := timeFloor(pairs)
			if err != nil {
				return err
			}
			floors = append(floors, samples...)
			l := load{program: v.program, networks: 1, pairs: pairs, interval: time.Second, history: b.history}
			return runFleet(ctx, l, func(ctx context.Context, f *fleet) error {
				return b.measureUnpinned(ctx, f, r)
			})
		})
		if err != nil {
			return nil, err
		}
		rows = append(rows, priceRows(pairs, percentile(floors, 50), results)...)
	}
	return rows, nil
}

// alternate interleaves the runs of the versions, so that changes in the machine's speed affect them equally.
func (b *bench) alternate(title string, measure func(version, *result) error) ([]*result, error) {
	results := make([]*result, len(b.versions))
	for i := range results {
		results[i] = &result{}
	}
	for run := range b.runs {
		for i, v := range b.versions {
			b.logf("%s, %s: run %d of %d", v.name, title, run+1, b.runs)
			if err := measure(v, results[i]); err != nil {
				return nil, fmt.Errorf("%s, %s: %w", v.name, title, err)
			}
		}
	}
	return results, nil
}

func (b *bench) measureUnpinned(ctx context.Context, f *fleet, r *result) error {
	if err := wait(ctx, b.warmUp); err != nil {
		return err
	}
	if err := r.measureRounds(ctx, f, b.window); err != nil {
		return err
	}
	if r.prices == 0 {
		return errNoPrice
	}
	if r.bytes <= 0 || r.cpu <= 0 {
		return fmt.Errorf("%w: %d bytes of traffic and %v of CPU", errImplausible, r.bytes, r.cpu)
	}
	return nil
}

func priceRows(pairs int, floor time.Duration, results []*result) []row {
	cpu := (*result).cpuPerPrice
	floors := func(r *result) float64 { return cpu(r) * float64(pairs) / milliseconds(floor) }
	kilobytes := func(r *result) float64 { return float64(r.bytes) / 1000 / float64(r.prices) }
	segments := func(r *result) float64 { return float64(r.segments) / float64(r.prices) }
	p50 := func(r *result) float64 { return milliseconds(percentile(r.toQuorum, 50)) }
	p99 := func(r *result) float64 { return milliseconds(percentile(r.toQuorum, 99)) }
	size := pluralize(pairs, "pair") + ": "
	inFloors := fmt.Sprintf("CPU as a multiple of the cryptographic floor (%.2f ms)", milliseconds(floor))
	goals := goalsFor(pairs, floor)
	return []row{
		{size + inFloors, "%.2f", each(results, floors), goals.floors},
		{size + "CPU per price (ms)", "%.3g", each(results, cpu), goal{}},
		{size + "traffic per price (KB)", "%.3g", each(results, kilobytes), goals.kilobytes},
		{size + "TCP segments per price", "%.3g", each(results, segments), goal{}},
		{size + "time to quorum, p50 (ms)", "%.0f", each(results, p50), goals.toQuorum},
		{size + "time to quorum, p99 (ms)", "%.0f", each(results, p99), goal{}},
	}
}
