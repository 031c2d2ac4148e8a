//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os/exec"
	"time"
)

const (
	maxNetworks = 100 // upper bound on a core's capacity; each network is five processes
	maxLoops    = 50
	maxTrials   = 6

	sustainedPercent = 95 // a load is sustained if at least this percentage of rounds is complete
	targetPercent    = 90 // target percentage of complete rounds under overload
	targetGap        = 15 // rule 6.4: the smallest part includes each pair once in 16 rounds
)

// coreLoad describes the processes that share one core.
type coreLoad struct {
	networks int
	loops    int // number of busy loops; if there are any, the nodes run at the lowest priority
}

// measureOverload runs 133% of the number of networks that one core can sustain.
func (b *bench) measureOverload(ctx context.Context) ([]row, error) {
	var capacity, running []float64
	var results []*result
	for _, v := range b.versions {
		n, err := b.findCapacity(ctx, v)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		networks := max(n+1, int(math.Round(1.33*float64(n))))
		r, err := b.measurePinned(ctx, v, coreLoad{networks: networks}, time.Duration(b.runs)*b.duration)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		capacity = append(capacity, float64(n))
		running = append(running, float64(networks))
		results = append(results, r)
	}
	size := pluralize(b.lastSize(), "pair")
	return append([]row{
		{"overload: networks of " + size + " that one core sustains", "%.0f", capacity, goal{}},
		{"overload: networks at 133% load", "%.0f", running, goal{}},
	}, overloadRows("overload: ", results)...), nil
}

// measureStarved measures one network that gets too little CPU time to finish a round. Its nodes run at the
// lowest priority and share a core with busy loops.
func (b *bench) measureStarved(ctx context.Context) ([]row, error) {
	var results []*result
	for _, v := range b.versions {
		r, err := b.measurePinned(ctx, v, coreLoad{networks: 1, loops: b.loops}, time.Duration(b.runs)*b.duration)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		results = append(results, r)
	}
	return overloadRows("starved: ", results), nil
}

func overloadRows(title string, results []*result) []row {
	checkout := results[len(results)-1]
	target := goal{
		text: fmt.Sprintf("%d%%, or no pair misses more than %d rounds in a row", targetPercent, targetGap),
		metBy: func(complete float64) bool {
			return complete >= targetPercent || checkout.longestGap <= targetGap && !checkout.unpriced
		},
	}
	gap := func(r *result) float64 { return float64(r.longestGap) }
	return []row{
		{title + "rounds with all prices", "%.0f%%", each(results, (*result).percentComplete), target},
		{title + "rounds with any price", "%.0f%%", each(results, (*result).percentAny), goal{}},
		{title + "prices signed", "%.0f%%", each(results, (*result).percentPrices), goal{}},
		{title + "longest gap for a pair (rounds)", "%.0f", each(results, gap), goal{}},
	}
}

func (b *bench) lastSize() int { return b.sizes[len(b.sizes)-1] }

// measureRoundCPU returns the milliseconds of CPU per round for a network that has a core to itself.
func (b *bench) measureRoundCPU(ctx context.Context, v version) (float64, error) {
	r, err := b.measurePinned(ctx, v, coreLoad{networks: 1}, min(b.duration, 3*time.Second))
	if err != nil {
		return 0, err
	}
	if r.prices == 0 {
		return 0, errNoPrice
	}
	return r.cpuPerSecond(), nil
}

// findCapacity returns the largest number of networks that one core can sustain.
func (b *bench) findCapacity(ctx context.Context, v version) (int, error) {
	if b.capacity > 0 {
		return b.capacity, nil
	}
	cpu, err := b.measureRoundCPU(ctx, v)
	if err != nil {
		return 0, err
	}
	return search(int(1000/cpu), func(networks int) (bool, error) {
		r, err := b.measurePinned(ctx, v, coreLoad{networks: networks}, min(b.duration, 10*time.Second))
		if err != nil {
			return false, err
		}
		return r.percentComplete() >= sustainedPercent, nil
	})
}

// search returns the largest number for which sustains returns true, to within 5% if maxTrials is enough. It
// moves from the estimate in steps of 25% until the result flips, and then bisects.
func search(estimate int, sustains func(int) (bool, error)) (int, error) {
	good, bad := 0, 0 // 0 means not found yet
	next := min(max(estimate, 1), maxNetworks)
	for range maxTrials {
		ok, err := sustains(next)
		if err != nil {
			return 0, err
		}
		if ok {
			good = next
		} else {
			bad = next
		}
		switch {
		case bad == 0:
			next = min(good+1+good/4, maxNetworks)
		case good == 0:
			next = bad - 1 - bad/4
		default:
			next = (good + bad) / 2
		}
		if next-good <= good/40 {
			break
		}
	}
	if good == 0 || bad == 0 {
		return 0, errors.New("could not determine how many networks one core sustains: set it with -carried")
	}
	return good, nil
}

// measurePinned measures a load on one core. The networks start on all cores and are pinned afterward.
func (b *bench) measurePinned(
	ctx context.Context, v version, c coreLoad, duration time.Duration,
) (*result, error) {
	title := v.name + ", " + pluralize(c.networks, "network") + " on one core"
	if c.loops > 0 {
		title += " with " + pluralize(c.loops, "busy loop")
	}
	b.logf("%s: running for %v", title, b.warmUp+duration)
	r := &result{}
	l := load{program: v.program, networks: c.networks, pairs: b.lastSize(), interval: time.Second}
	err := runFleet(ctx, l, func(ctx context.Context, f *fleet) error {
		if err := startLoops(ctx, f, c.loops); err != nil {
			return err
		}
		if err := pin(f.pids); err != nil {
			return fmt.Errorf("pin to one core: %w", err)
		}
		if err := wait(ctx, b.warmUp); err != nil {
			return err
		}
		return r.measureRounds(ctx, f, duration)
	})
	if err != nil {
		return nil, err
	}
	b.logf("%s: %.0f%% of rounds complete, %.0f%% of prices signed, %.1f%% of the core used",
		title, r.percentComplete(), r.percentPrices(), r.cpuPerSecond()/10)
	return r, nil
}

// startLoops starts busy loops that have priority over the nodes.
func startLoops(ctx context.Context, f *fleet, loops int) error {
	if loops == 0 {
		return nil
	}
	if err := renice(f.pids); err != nil {
		return fmt.Errorf("lower the priority of the nodes: %w", err)
	}
	for range loops {
		if err := f.start(exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")); err != nil {
			return err
		}
	}
	return nil
}
