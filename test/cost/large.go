//go:build linux

package main

import (
	"context"
	"fmt"
	"time"
)

const (
	// The large case has the rounds of the onchain preset.
	largeRound = 15 * time.Second
	largePairs = 20
	// discovery is added to the warm-up, so that all members have found and heard each other.
	discovery = 20 * time.Second
)

// measureLarge measures a network with more than four members.
func (b *bench) measureLarge(ctx context.Context) ([]row, error) {
	title := fmt.Sprintf("%d members, %d pairs, %v rounds", b.large, largePairs, largeRound)
	results, err := b.alternate(title, func(v version, r *result) error {
		l := load{program: v.program, networks: 1, extra: b.large - members, pairs: largePairs, interval: largeRound}
		return runFleet(ctx, l, func(ctx context.Context, f *fleet) error {
			if err := wait(ctx, discovery); err != nil {
				return err
			}
			return b.measureUnpinned(ctx, f, r)
		})
	})
	if err != nil {
		return nil, err
	}
	cpu := func(r *result) float64 { return milliseconds(r.cpu) / float64(b.large*r.rounds) }
	kilobytes := func(r *result) float64 { return float64(r.bytes) / 1000 / float64(b.large*r.rounds) }
	p50 := func(r *result) float64 { return milliseconds(percentile(r.toQuorum, 50)) }
	return []row{
		{title + ": CPU per member and round (ms)", "%.1f", each(results, cpu), goal{}},
		{title + ": traffic per member and round (KB)", "%.1f", each(results, kilobytes), goal{}},
		{title + ": complete rounds (%)", "%.0f", each(results, (*result).percentComplete), goal{}},
		{title + ": time to quorum, p50 (ms)", "%.0f", each(results, p50), goal{}},
	}, nil
}
