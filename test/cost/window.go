//go:build linux

package main

import (
	"context"
	"time"
)

const (
	// lead is how long before a round a window opens and closes, so that it has the work of whole rounds.
	lead = 200 * time.Millisecond
	// grace is how long after a window the nodes get to print its last certificates.
	grace = 1500 * time.Millisecond
)

// result is the sum of the windows in which a version was measured.
type result struct {
	tally
	elapsed  time.Duration
	cpu      time.Duration // of the members
	bytes    int
	segments int
}

// cpuPerSecond returns the milliseconds of CPU that the members took in a second.
func (r *result) cpuPerSecond() float64 { return milliseconds(r.cpu) / r.elapsed.Seconds() }

// measureCPU adds the CPU time that the members take from now on, for a duration.
func (r *result) measureCPU(ctx context.Context, f *fleet, duration time.Duration) error {
	began := time.Now()
	before, err := cpuTime(f.members)
	if err != nil {
		return err
	}
	if err := wait(ctx, time.Until(began.Add(duration))); err != nil {
		return err
	}
	r.elapsed += time.Since(began)
	after, err := cpuTime(f.members)
	r.cpu += after - before
	return err
}

// measureRounds adds the CPU time, the traffic and the prices of the next rounds.
func (r *result) measureRounds(ctx context.Context, f *fleet, duration time.Duration) error {
	first := time.Now().Add(lead + time.Second).Truncate(time.Second)
	if err := wait(ctx, time.Until(first)-lead); err != nil {
		return err
	}
	before, err := readTraffic(ctx, f.pids)
	if err != nil {
		return err
	}
	if err := r.measureCPU(ctx, f, time.Until(first)-lead+duration); err != nil {
		return err
	}
	after, err := readTraffic(ctx, f.pids)
	if err != nil {
		return err
	}
	r.bytes += after.bytes - before.bytes
	r.segments += after.segments - before.segments
	if err := wait(ctx, grace); err != nil {
		return err
	}
	for network := range f.networks {
		certificates, err := f.certificates(network)
		if err != nil {
			return err
		}
		r.add(certificates, f.pairs, first, int(duration/time.Second))
	}
	return nil
}
