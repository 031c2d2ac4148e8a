package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// parsedFlag is a pflag.Value with a parser of package input. Unlike the parsers of pflag, those accept the
// same forms as the GP_ settings.
type parsedFlag[T comparable] struct {
	value *T
	kind  string
	parse func(string) (T, error)
}

// ParsedValue returns a flag value that is read by parse. kind is the name of its type, as pflag has it.
func ParsedValue[T comparable](value *T, kind string, parse func(string) (T, error)) pflag.Value {
	return parsedFlag[T]{value, kind, parse}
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

// IntFlag is like pflag's IntVar. The command checks the bounds.
func IntFlag(f *pflag.FlagSet, value *int, name string, defaultValue int, usage string) {
	*value = defaultValue
	parse := func(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }
	f.Var(parsedFlag[int]{value, "int", parse}, name, usage)
}

// DurationFlag is like pflag's DurationVar. The command checks the bounds.
func DurationFlag(f *pflag.FlagSet, value *time.Duration, name string, defaultValue time.Duration, usage string) {
	*value = defaultValue
	f.Var(parsedFlag[time.Duration]{value, "duration", input.Duration}, name, usage)
}

// TextFlag is a flag for a name or a URL. Blanks around it don't count. The command checks a URL: pflag would
// show its password.
func TextFlag(f *pflag.FlagSet, value *string, name, usage string) {
	parse := func(text string) (string, error) { return input.Trim(text), nil }
	f.Var(parsedFlag[string]{value, "string", parse}, name, usage)
}

// HostPortFlag is a flag for an address to listen at. As for net.Listen, an empty value means any free port on
// all interfaces.
func HostPortFlag(f *pflag.FlagSet, value *string, name, defaultValue, usage string) {
	*value = defaultValue
	parse := func(text string) (string, error) { return input.HostPort(cmp.Or(text, ":")) }
	f.Var(parsedFlag[string]{value, "string", parse}, name, usage)
}

// PairFlag is the flag --pair. An empty value counts as not given.
func PairFlag(f *pflag.FlagSet, value *price.Pair, defaultValue price.Pair, usage string) {
	*value = defaultValue
	parse := func(text string) (price.Pair, error) {
		if input.Trim(text) == "" {
			return defaultValue, nil
		}
		return input.Pair(text)
	}
	f.Var(parsedFlag[price.Pair]{value, "string", parse}, "pair", usage)
}

// TimeFlag checks a time and keeps its text: what the end of a range means depends on its begin.
func TimeFlag(f *pflag.FlagSet, value *string, name, usage string) {
	f.Var(checkedTime(value, input.TimeBefore), name, usage)
}

// StartFlag is TimeFlag for the start of a range.
func StartFlag(f *pflag.FlagSet, value *string, name, usage string) {
	f.Var(checkedTime(value, input.Start), name, usage)
}

func checkedTime(value *string, parse func(string, time.Time) (time.Time, error)) pflag.Value {
	check := func(text string) (string, error) {
		_, err := parse(text, time.Now())
		return text, err
	}
	return parsedFlag[string]{value, "string", check}
}

// ParseDatabase reads the URL of a price store from the named flag or variable. It may be empty.
func ParseDatabase(name, text string) (string, error) {
	if input.Trim(text) == "" {
		return "", nil
	}
	url, err := input.StoreURL(text)
	if err != nil {
		return "", fmt.Errorf("read %s: %w", name, err)
	}
	return url, nil
}

// ReadSigners reads a comma-separated list or a roster file. Unlike roster.Open, it accepts a pipe, and the
// roster of a network that has ended.
func ReadSigners(listOrPath string, quorum int) (*roster.Roster, error) {
	if roster.IsList(listOrPath) { // each item is a line, so it may have its own dates
		return roster.Parse(strings.NewReader(strings.ReplaceAll(listOrPath, ",", "\n")), quorum)
	}
	file, err := os.Open(listOrPath)
	if err != nil {
		return nil, errors.New(roster.HideKeys(err.Error())) // a key without 0x looks like a path
	}
	defer func() { _ = file.Close() }()
	return roster.Parse(file, quorum)
}

// NoteExcludedDay warns if --to names a day that the range excludes. Many people expect it to count.
func (e *Env) NoteExcludedDay(to string, end time.Time) {
	day, err := input.Time(to)
	if err == nil && input.IsDay(to) && day.Equal(end) {
		fmt.Fprintf(e.Stderr, "the range ends before %s: to include that day, give --to %s\n",
			day.Format(time.DateOnly), day.AddDate(0, 0, 1).Format(time.DateOnly))
	}
}
