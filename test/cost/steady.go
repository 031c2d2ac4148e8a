//go:build linux

package main

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
)

// maxAgeRatio is the target for the CPU time with full journals, relative to new ones.
const maxAgeRatio = 1.15

// journals holds the results of one version with new and with full journals.
type journals struct{ fresh, full result }

// measureSteady compares new and full journals. All networks run at the same time, because the machine's speed varies
// more between consecutive runs than the target allows. They compete for the cores, so only the ratios are meaningful.
func (b *bench) measureSteady(ctx context.Context) (rows []row, err error) {
	for _, pairs := range b.sizes {
		var results []*journals
		for range b.versions {
			results = append(results, &journals{})
		}
		for run := range b.runs {
			b.logf("new and full journals, %s: run %d of %d", pluralize(pairs, "pair"), run+1, b.runs)
			if err := b.runSideBySide(ctx, pairs, results); err != nil {
				return nil, err
			}
		}
		size := pluralize(pairs, "pair") + ", side by side: "
		fresh := func(j *journals) float64 { return j.fresh.cpuPerPrice() }
		ratio := func(j *journals) float64 { return j.full.cpuPerPrice() / fresh(j) }
		rows = append(rows,
			row{size + "CPU per price with new journals (ms)", "%.3g", each(results, fresh), goal{}},
			row{size + "CPU with full journals, relative to that", "%.2f", each(results, ratio), atMost(maxAgeRatio)})
	}
	return rows, nil
}

// runSideBySide measures two networks for each version. The warm-up begins when all of them are running.
func (b *bench) runSideBySide(ctx context.Context, pairs int, results []*journals) error {
	group, ctx := errgroup.WithContext(ctx)
	started := make(chan struct{}, 2*len(b.versions))
	for i, v := range b.versions {
		for r, history := range map[*result]time.Duration{&results[i].fresh: 0, &results[i].full: b.history} {
			l := load{program: v.program, networks: 1, pairs: pairs, interval: time.Second, history: history}
			group.Go(func() error {
				return runFleet(ctx, l, func(ctx context.Context, f *fleet) error {
					started <- struct{}{}
					err := await(ctx, "the other networks", func() (bool, error) { return len(started) == cap(started), nil })
					if err != nil {
						return err
					}
					return b.measureUnpinned(ctx, f, r)
				})
			})
		}
	}
	return group.Wait() //nolint:wrapcheck // the errors are from this package
}
