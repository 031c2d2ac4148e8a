package main

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file has flags that package input reads. The parsers of pflag know other forms than the settings do.

// parsedFlag is a pflag.Value with a parser of package input.
type parsedFlag[T comparable] struct {
	value *T
	kind  string // the name of its type, as pflag has it
	parse func(string) (T, error)
}

func (f parsedFlag[T]) Set(text string) error {
	value, err := f.parse(text)
	if err != nil {
		return err // pflag adds the flag and the text
	}
	*f.value = value
	return nil
}

// String is empty for the zero value, so that the help names no default.
func (f parsedFlag[T]) String() string {
	var zero T
	if *f.value == zero {
		return ""
	}
	return fmt.Sprint(*f.value)
}

func (f parsedFlag[T]) Type() string { return f.kind }

// intFlag is like pflag's IntVar. The command checks the bounds.
func intFlag(f *pflag.FlagSet, value *int, name string, defaultValue int, usage string) {
	*value = defaultValue
	parse := func(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }
	f.Var(parsedFlag[int]{value, "int", parse}, name, usage)
}

// durationFlag is like pflag's DurationVar. The command checks the bounds.
func durationFlag(f *pflag.FlagSet, value *time.Duration, name string, defaultValue time.Duration, usage string) {
	*value = defaultValue
	f.Var(parsedFlag[time.Duration]{value, "duration", input.Duration}, name, usage)
}

// textFlag is a flag for a name or a URL. Blanks around it don't count. The command checks a URL: pflag would
// show its password.
func textFlag(f *pflag.FlagSet, value *string, name, usage string) {
	parse := func(text string) (string, error) { return input.Trim(text), nil }
	f.Var(parsedFlag[string]{value, "string", parse}, name, usage)
}

// hostPortFlag is a flag for an address to listen at. As for net.Listen, an empty value means any free port on
// all interfaces.
func hostPortFlag(f *pflag.FlagSet, value *string, name, defaultValue, usage string) {
	*value = defaultValue
	parse := func(text string) (string, error) { return input.HostPort(cmp.Or(text, ":")) }
	f.Var(parsedFlag[string]{value, "string", parse}, name, usage)
}

// pairFlag is the flag --pair. An empty value counts as not given.
func pairFlag(f *pflag.FlagSet, value *price.Pair, defaultValue price.Pair, usage string) {
	*value = defaultValue
	parse := func(text string) (price.Pair, error) {
		if input.Trim(text) == "" {
			return defaultValue, nil
		}
		return input.Pair(text)
	}
	f.Var(parsedFlag[price.Pair]{value, "string", parse}, "pair", usage)
}

// timeFlag checks a time and keeps its text: what the end of a range means depends on its begin.
func timeFlag(f *pflag.FlagSet, value *string, name, usage string) {
	f.Var(checkedTime(value, input.TimeBefore), name, usage)
}

// startFlag is timeFlag for the start of a range.
func startFlag(f *pflag.FlagSet, value *string, name, usage string) {
	f.Var(checkedTime(value, input.Start), name, usage)
}

func checkedTime(value *string, parse func(string, time.Time) (time.Time, error)) pflag.Value {
	check := func(text string) (string, error) {
		_, err := parse(text, time.Now())
		return text, err
	}
	return parsedFlag[string]{value, "string", check}
}

// rangeFlags select rounds. input.Range reads them.
type rangeFlags struct {
	from string
	to   string
}

func (r *rangeFlags) register(c *cobra.Command) {
	f := c.Flags()
	startFlag(f, &r.from, "from",
		"only rounds that began at this `TIME` or later: 2026-11-27, '2026-11-27 18:34', unix seconds, -2h")
	startFlag(f, &r.from, "since", "only rounds of the last `TIME`, such as 24h or 7d; another name for --from")
	timeFlag(f, &r.to, "to",
		"only rounds that began before this `TIME`; the same day as --from means that whole day")
	c.MarkFlagsMutuallyExclusive("from", "since")
}

// parseDatabase reads the URL of a price store from the named flag or variable. It may be empty.
func parseDatabase(name, text string) (string, error) {
	if input.Trim(text) == "" {
		return "", nil
	}
	url, err := input.StoreURL(text)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}
	return url, nil
}
