//go:build linux

package main

import (
	"context"
	"time"
)

const (
	idleRound = 10 * time.Minute
	// idleMargin is kept free on both sides of a round's start.
	idleMargin = 5 * time.Second
)

// measureIdle measures one network between two rounds.
func (b *bench) measureIdle(ctx context.Context) ([]row, error) {
	results, err := b.alternate("without work", func(v version, r *result) error {
		l := load{program: v.program, networks: 1, pairs: 1, interval: idleRound}
		return runFleet(ctx, l, func(ctx context.Context, f *fleet) error {
			if err := wait(ctx, b.warmUp); err != nil {
				return err
			}
			if err := wait(ctx, untilQuiet(time.Now(), b.duration)); err != nil {
				return err
			}
			return r.measureCPU(ctx, f, b.duration)
		})
	})
	if err != nil {
		return nil, err
	}
	const title = "without work: ms of CPU a second, all nodes"
	return []row{{title, "%.2f", each(results, (*result).cpuPerSecond), atMost(2.5)}}, nil
}

// untilQuiet returns how long a window has to wait so that no round starts in it or near it.
func untilQuiet(now time.Time, duration time.Duration) time.Duration {
	lastStart := now.Add(duration + idleMargin).Truncate(idleRound)
	return max(0, lastStart.Add(idleMargin).Sub(now))
}
