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
	mostNetworks = 100 // that a core is said to carry; each takes five processes
	mostLoops    = 50
	mostTrials   = 6

	carriedPercent = 95 // of the rounds have all their prices at a load that is carried
	wantedPercent  = 90 // of the rounds should have all their prices under overload
	wantedGap      = 10 // rounds; pairs take turns if none waits longer
)

// crowd is the load on one core.
type crowd struct {
	networks int
	loops    int // busy loops; with any, the nodes get the lowest priority
}

// measureOverload measures 133 % of the networks that one core just carries.
func (b *bench) measureOverload(ctx context.Context) ([]row, error) {
	var carried, running []float64
	var results []*result
	for _, v := range b.versions {
		n, err := b.findCarried(ctx, v)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		networks := max(n+1, int(math.Round(1.33*float64(n))))
		r, err := b.measurePinned(ctx, v, crowd{networks: networks}, time.Duration(b.runs)*b.duration)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		carried = append(carried, float64(n))
		running = append(running, float64(networks))
		results = append(results, r)
	}
	size := counted(b.lastSize(), "pair")
	return append([]row{
		{"overload: networks of " + size + " that one core carries", "%.0f", carried, goal{}},
		{"overload: networks at 133 % of that", "%.0f", running, goal{}},
	}, overloadRows("overload: ", results)...), nil
}

// measureStarved measures one network whose round is too large for its machine: it has the lowest priority
// beside busy loops.
func (b *bench) measureStarved(ctx context.Context) ([]row, error) {
	var results []*result
	for _, v := range b.versions {
		r, err := b.measurePinned(ctx, v, crowd{networks: 1, loops: b.loops}, time.Duration(b.runs)*b.duration)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", v.name, err)
		}
		results = append(results, r)
	}
	return overloadRows("starved: ", results), nil
}

func overloadRows(title string, results []*result) []row {
	checkout := results[len(results)-1]
	wanted := goal{
		text: fmt.Sprintf("%d %%; otherwise each pair in turn: no gap above %d", wantedPercent, wantedGap),
		metBy: func(whole float64) bool {
			return whole >= wantedPercent || checkout.longestGap <= wantedGap && !checkout.unpriced
		},
	}
	gap := func(r *result) float64 { return float64(r.longestGap) }
	return []row{
		{title + "rounds with all their prices", "%.0f %%", each(results, (*result).percentWhole), wanted},
		{title + "rounds with any price", "%.0f %%", each(results, (*result).percentAny), goal{}},
		{title + "prices signed", "%.0f %%", each(results, (*result).percentPrices), goal{}},
		{title + "longest gap of a pair, in rounds", "%.0f", each(results, gap), goal{}},
	}
}

func (b *bench) lastSize() int { return b.sizes[len(b.sizes)-1] }

// measureNeed returns the milliseconds of CPU that a round takes in a network that has a core to itself.
func (b *bench) measureNeed(ctx context.Context, v version) (float64, error) {
	r, err := b.measurePinned(ctx, v, crowd{networks: 1}, min(b.duration, 3*time.Second))
	if err != nil {
		return 0, err
	}
	if r.prices == 0 {
		return 0, errNoPrice
	}
	return r.cpuPerSecond(), nil
}

// findCarried returns the largest number of networks that one core carries.
func (b *bench) findCarried(ctx context.Context, v version) (int, error) {
	if b.carried > 0 {
		return b.carried, nil
	}
	need, err := b.measureNeed(ctx, v)
	if err != nil {
		return 0, err
	}
	return search(int(1000/need), func(networks int) (bool, error) {
		r, err := b.measurePinned(ctx, v, crowd{networks: networks}, min(b.duration, 10*time.Second))
		if err != nil {
			return false, err
		}
		return r.percentWhole() >= carriedPercent, nil
	})
}

// search returns the largest number that carries accepts, to a twentieth if the trials suffice. It steps from
// the estimate by a quarter until the answer changes, and then halves the distance.
func search(estimate int, carries func(int) (bool, error)) (int, error) {
	good, bad := 0, 0 // 0: none is known
	next := min(max(estimate, 1), mostNetworks)
	for range mostTrials {
		carried, err := carries(next)
		if err != nil {
			return 0, err
		}
		if carried {
			good = next
		} else {
			bad = next
		}
		switch {
		case bad == 0:
			next = min(good+1+good/4, mostNetworks)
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
		return 0, errors.New("the trials found no limit of the core; give it with -carried")
	}
	return good, nil
}

// measurePinned measures a crowd on one core. The networks start on all cores.
func (b *bench) measurePinned(
	ctx context.Context, v version, c crowd, duration time.Duration,
) (*result, error) {
	title := v.name + ", " + counted(c.networks, "network") + " on one core"
	if c.loops > 0 {
		title += " beside " + counted(c.loops, "busy loop")
	}
	b.sayf("%s: running for %v", title, b.warmUp+duration)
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
	b.sayf("%s: %.0f %% of the rounds are whole, %.0f %% of the prices are signed, with %.1f %% of the core",
		title, r.percentWhole(), r.percentPrices(), r.cpuPerSecond()/10)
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
