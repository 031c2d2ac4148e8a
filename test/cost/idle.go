//go:build linux

package main

import (
	"context"
	"time"
)

const (
	idleRound = 10 * time.Minute
	// idleMargin is the minimum distance between a measurement and the start of a round.
	idleMargin = 5 * time.Second
)

// measureIdle measures one network between two rounds.
func (b *bench) measureIdle(ctx context.Context) ([]row, error) {
	results, err := b.alternate("idle", func(v version, r *result) error {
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
	const title = "idle: CPU per second, all members (ms)"
	return []row{{title, "%.2f", each(results, (*result).cpuPerSecond), atMost(2.5)}}, nil
}

// untilQuiet returns how long to delay a measurement so that no round starts during it or within idleMargin.
func untilQuiet(now time.Time, duration time.Duration) time.Duration {
	lastStart := now.Add(duration + idleMargin).Truncate(idleRound)
	return max(0, lastStart.Add(idleMargin).Sub(now))
}
