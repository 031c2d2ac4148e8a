//go:build linux

package main

import (
	"context"
	"time"
)

const (
	// lead is how long before a round boundary a measurement window opens and closes, so that the window
	// covers the work of whole rounds.
	lead = 200 * time.Millisecond
	// grace is the time that the nodes get after a window to print its last certificates.
	grace = 1500 * time.Millisecond
)

// result accumulates the measurement windows of one version.
type result struct {
	tally
	elapsed  time.Duration
	cpu      time.Duration // members only
	bytes    int
	segments int
}

// cpuPerSecond returns the members' CPU usage in milliseconds per second.
func (r *result) cpuPerSecond() float64 { return milliseconds(r.cpu) / r.elapsed.Seconds() }

// cpuPerPrice returns the members' CPU time per signed price, in milliseconds.
func (r *result) cpuPerPrice() float64 { return milliseconds(r.cpu) / float64(r.prices) }

// measureCPU waits for the duration, and adds the CPU time that the members used meanwhile.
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

// measureRounds adds the CPU time, traffic and prices of the rounds in the next window.
func (r *result) measureRounds(ctx context.Context, f *fleet, duration time.Duration) error {
	first := time.Now().Add(lead + f.interval).Truncate(f.interval)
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
		r.add(certificates, f.pairs, first, f.interval, int(duration/f.interval))
	}
	return nil
}
