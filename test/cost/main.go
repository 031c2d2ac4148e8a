//go:build linux

// Command cost measures the CPU, traffic and latency of a signed price, and prints a table that compares them
// with their targets. Each network is a bootstrap node and usually four members, which run as ./node processes
// on loopback. The exit code is 1 if a target is missed.
//
// Run it with scripts/bench.sh cost. -h lists the flags.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
)

// maxPairs limits -pairs, so that the prices of ./node fit into one observation.
const maxPairs = 1500

// bench holds the configuration of one invocation.
type bench struct {
	cases    []string
	sizes    []int // pairs per round; overload and starved use only the last size
	baseline bool
	runs     int
	warmUp   time.Duration
	duration time.Duration
	window   time.Duration // the duration for price and steady
	history  time.Duration
	capacity int // networks that one core sustains; 0 means search for it
	loops    int
	large    int // members in the large case

	versions []version
	progress io.Writer
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	err := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	if err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "cost:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, arguments []string, out, progress io.Writer) error {
	b, err := parseFlags(arguments, progress)
	if err != nil {
		return err
	}
	if _, err := exec.LookPath("ss"); err != nil {
		return fmt.Errorf("find ss, which measures traffic (on Debian: apt-get install iproute2): %w", err)
	}
	dir, err := os.MkdirTemp("", "gossip-price-cost-")
	if err != nil {
		return fmt.Errorf("create build directory: %w", err)
	}
	defer os.RemoveAll(dir)
	if err := b.buildVersions(ctx, dir); err != nil {
		return err
	}
	printHeader(out, b.versions)
	var all []row
	for _, name := range b.cases {
		rows, err := b.measurers()[name](ctx)
		if err != nil {
			return fmt.Errorf("measure %s: %w", name, err)
		}
		printRows(out, rows)
		all = append(all, rows...)
	}
	return checkTargets(all)
}

// measurers returns the function for each case, keyed by the name that -only accepts.
func (b *bench) measurers() map[string]func(context.Context) ([]row, error) {
	return map[string]func(context.Context) ([]row, error){
		"price":    b.measurePrices,
		"steady":   b.measureSteady,
		"idle":     b.measureIdle,
		"overload": b.measureOverload,
		"starved":  b.measureStarved,
		"large":    b.measureLarge,
	}
}

func parseFlags(arguments []string, progress io.Writer) (*bench, error) {
	b := &bench{progress: progress}
	flags := flag.NewFlagSet("scripts/bench.sh cost", flag.ContinueOnError)
	flags.SetOutput(progress)
	only := flags.String("only", "price,steady,idle,overload,starved", "comma-separated `cases` to measure; large is another")
	sizes := flags.String("pairs", "1,1000",
		"comma-separated `counts` of pairs per round; overload and starved use\nthe last count")
	flags.BoolVar(&b.baseline, "baseline", false, "also measure "+baseline+", alternating runs with the checkout")
	flags.IntVar(&b.runs, "runs", 2,
		"number of runs for each case, except that overload and starved run\nonce, for the same total time")
	flags.DurationVar(&b.warmUp, "warmup", 8*time.Second, "warm-up time before each measurement")
	flags.DurationVar(&b.duration, "duration", 15*time.Second, "length of each run, in whole seconds")
	flags.DurationVar(&b.window, "window", time.Minute,
		"for price, steady and large: replaces -duration, and should be whole minutes,\nbecause nodes catch up once a minute")
	flags.DurationVar(&b.history, "history", config.Default().Archive, "for price and steady: how far back a full journal reaches")
	flags.IntVar(&b.capacity, "carried", 0,
		"for overload: the number of `networks` that one core can sustain\n(default: search for it)")
	flags.IntVar(&b.loops, "loops", 2, "for starved: the number of busy loops on the core")
	flags.IntVar(&b.large, "members", 16, "for large: the number of members")
	if err := flags.Parse(arguments); err != nil {
		return nil, fmt.Errorf("parse flags: %w", err)
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	b.cases = strings.Split(*only, ",")
	for _, name := range b.cases {
		if b.measurers()[name] == nil {
			return nil, fmt.Errorf("-only: unknown case %q: want price, steady, idle, overload, starved or large", name)
		}
	}
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 1 || size > maxPairs {
			return nil, fmt.Errorf("-pairs: invalid count %q: want a number from 1 to %d", text, maxPairs)
		}
		b.sizes = append(b.sizes, size)
	}
	if err := b.checkLimits(); err != nil {
		return nil, err
	}
	return b, nil
}

func (b *bench) checkLimits() error {
	switch {
	case b.runs < 1:
		return errors.New("-runs must be at least 1")
	case min(b.duration, b.window, b.history) < time.Second || b.duration%time.Second+b.window%time.Second != 0:
		return errors.New("-duration, -window and -history must be whole seconds, at least 1s")
	case b.warmUp < 0 || b.capacity < 0 || b.loops < 0:
		return errors.New("-warmup, -carried and -loops must not be negative")
	case b.capacity > maxNetworks || b.loops > maxLoops:
		return fmt.Errorf("-carried must be at most %d, and -loops at most %d", maxNetworks, maxLoops)
	case b.large < members || b.large > consensus.MaxSigners:
		return fmt.Errorf("-members must be from %d to %d", members, consensus.MaxSigners)
	case slices.Contains(b.cases, "large") && b.window%largeRound != 0:
		return fmt.Errorf("-window must be a multiple of %v for the large case", largeRound)
	case slices.Contains(b.cases, "idle") && b.duration > idleRound/2:
		return fmt.Errorf("-duration must be at most %v for the idle case", idleRound/2)
	}
	return nil
}

// logf prints a progress message.
func (b *bench) logf(format string, values ...any) {
	fmt.Fprintf(b.progress, "cost: "+format+"\n", values...)
}

// wait sleeps for d. It returns early, with an error, if ctx is canceled.
func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// await polls done until it returns true or an error, for up to a minute.
func await(ctx context.Context, what string, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		ok, err := done()
		if ok || err != nil {
			return err
		}
		if err := wait(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// percentile returns the pth percentile of a non-empty list. p must be less than 100.
func percentile(list []time.Duration, p int) time.Duration {
	return slices.Sorted(slices.Values(list))[len(list)*p/100]
}
