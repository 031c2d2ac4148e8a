//go:build linux

// Command cost measures what a signed price costs, and prints a table with the wanted figures. A network is
// four members and a bootstrap node, each a process of ./node, on loopback. A missed figure is no error.
//
// scripts/bench.sh cost runs it; -h lists the flags.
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
)

// mostPairs of ./node fit into an observation.
const mostPairs = 1500

// bench is one run of the command.
type bench struct {
	cases    []string
	sizes    []int // pairs of a round; overload has the last size
	commit   string
	runs     int
	warmUp   time.Duration
	duration time.Duration
	carried  int // 0: search for it
	loops    int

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
		return fmt.Errorf("find ss, which counts the bytes (on Debian: apt-get install iproute2): %w", err)
	}
	folder, err := os.MkdirTemp("", "gossip-price-cost-")
	if err != nil {
		return fmt.Errorf("make a folder for the programs: %w", err)
	}
	defer os.RemoveAll(folder)
	if err := b.buildVersions(ctx, folder); err != nil {
		return err
	}
	printHead(out, b.versions)
	for _, name := range b.cases {
		rows, err := b.measurers()[name](ctx)
		if err != nil {
			return fmt.Errorf("measure %s: %w", name, err)
		}
		printRows(out, rows)
	}
	return nil
}

// measurers returns the cases by the names that -only takes.
func (b *bench) measurers() map[string]func(context.Context) ([]row, error) {
	return map[string]func(context.Context) ([]row, error){
		"price":    b.measurePrices,
		"idle":     b.measureIdle,
		"overload": b.measureOverload,
		"starved":  b.measureStarved,
	}
}

func parseFlags(arguments []string, progress io.Writer) (*bench, error) {
	b := &bench{progress: progress}
	flags := flag.NewFlagSet("scripts/bench.sh cost", flag.ContinueOnError)
	flags.SetOutput(progress)
	only := flags.String("only", "price,idle,overload,starved", "the `cases` to measure")
	sizes := flags.String("pairs", "1,1000", "the `sizes` of a round; overload and starved take the last")
	flags.StringVar(&b.commit, "commit", "", "add a column for this `commit`, from alternating runs")
	flags.IntVar(&b.runs, "runs", 2, "runs of price and idle; overload and starved have one that is as long")
	flags.DurationVar(&b.warmUp, "warmup", 8*time.Second, "how long the nodes run before they are measured")
	flags.DurationVar(&b.duration, "duration", 15*time.Second, "how long a run is measured, in whole seconds")
	flags.IntVar(&b.carried, "carried", 0, "overload: the `networks` that one core just carries; 0: search")
	flags.IntVar(&b.loops, "loops", 2, "starved: the busy loops on the core")
	if err := flags.Parse(arguments); err != nil {
		return nil, fmt.Errorf("read the flags: %w", err)
	}
	if flags.NArg() > 0 {
		return nil, fmt.Errorf("%q is no flag", flags.Arg(0))
	}
	b.cases = strings.Split(*only, ",")
	for _, name := range b.cases {
		if b.measurers()[name] == nil {
			return nil, fmt.Errorf("-only: %q is not price, idle, overload or starved", name)
		}
	}
	for text := range strings.SplitSeq(*sizes, ",") {
		size, err := strconv.Atoi(text)
		if err != nil || size < 1 || size > mostPairs {
			return nil, fmt.Errorf("-pairs: %q is no number from 1 to %d", text, mostPairs)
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
	case b.duration < time.Second || b.duration%time.Second != 0:
		return errors.New("-duration must be whole seconds, at least 1s")
	case b.warmUp < 0 || b.carried < 0 || b.loops < 0:
		return errors.New("-warmup, -carried and -loops can't be negative")
	case b.carried > mostNetworks || b.loops > mostLoops:
		return fmt.Errorf("-carried is at most %d, and -loops at most %d", mostNetworks, mostLoops)
	case slices.Contains(b.cases, "idle") && b.duration > idleRound/2:
		return fmt.Errorf("for idle, -duration is at most %v", idleRound/2)
	}
	return nil
}

// sayf prints a line of progress.
func (b *bench) sayf(format string, values ...any) {
	fmt.Fprintf(b.progress, "cost: "+format+"\n", values...)
}

// wait returns after a time, or with an error when ctx ends.
func wait(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// await calls done until it reports true, for a minute at most.
func await(ctx context.Context, what string, done func() (bool, error)) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		is, err := done()
		if is || err != nil {
			return err
		}
		if err := wait(ctx, 100*time.Millisecond); err != nil {
			return fmt.Errorf("wait for %s: %w", what, err)
		}
	}
}

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// percentile returns the value that p percent of a list lie below. The list is not empty.
func percentile(list []time.Duration, p int) time.Duration {
	return slices.Sorted(slices.Values(list))[len(list)*p/100]
}
