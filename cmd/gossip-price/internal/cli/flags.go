package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// parsedFlag is a pflag.Value backed by a parser from package input. Unlike pflag's own parsers, these accept
// the same formats as the GP_ settings.
type parsedFlag[T comparable] struct {
	value *T
	kind  string
	parse func(string) (T, error)
}

// ParsedValue returns a flag value that is parsed by parse. kind is the type name reported to pflag.
func ParsedValue[T comparable](value *T, kind string, parse func(string) (T, error)) pflag.Value {
	return parsedFlag[T]{value, kind, parse}
}

func (f parsedFlag[T]) Set(text string) error {
	value, err := f.parse(text)
	if err != nil {
		return err // pflag adds the flag name and value
	}
	*f.value = value
	return nil
}

// String returns "" for the zero value, so that the help shows no default.
func (f parsedFlag[T]) String() string {
	var zero T
	if *f.value == zero {
		return ""
	}
	return fmt.Sprint(*f.value)
}

func (f parsedFlag[T]) Type() string { return f.kind }

// IntFlag is like pflag's IntVar. The caller checks the range.
func IntFlag(f *pflag.FlagSet, value *int, name string, defaultValue int, usage string) {
	*value = defaultValue
	parse := func(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }
	f.Var(parsedFlag[int]{value, "int", parse}, name, usage)
}

// DurationFlag is like pflag's DurationVar. The caller checks the range.
func DurationFlag(f *pflag.FlagSet, value *time.Duration, name string, defaultValue time.Duration, usage string) {
	*value = defaultValue
	f.Var(parsedFlag[time.Duration]{value, "duration", input.Duration}, name, usage)
}

// TextFlag defines a flag for a name or URL, and trims surrounding whitespace. The caller must validate URLs,
// because an error from pflag would echo the password.
func TextFlag(f *pflag.FlagSet, value *string, name, usage string) {
	parse := func(text string) (string, error) { return input.Trim(text), nil }
	f.Var(parsedFlag[string]{value, "string", parse}, name, usage)
}

// HostPortFlag defines a flag for a listen address. As with net.Listen, an empty value means any free port on
// all interfaces.
func HostPortFlag(f *pflag.FlagSet, value *string, name, defaultValue, usage string) {
	*value = defaultValue
	parse := func(text string) (string, error) { return input.HostPort(cmp.Or(text, ":")) }
	f.Var(parsedFlag[string]{value, "string", parse}, name, usage)
}

// PairFlag defines the --pair flag. An empty value is treated as unset.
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

// TimeFlag defines a flag that validates a time but stores the raw text, because the meaning of a range's end
// depends on its start.
func TimeFlag(f *pflag.FlagSet, value *string, name, usage string) {
	f.Var(checkedTime(value, input.TimeBefore), name, usage)
}

// StartFlag is like TimeFlag, for the start of a range.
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

// ParseDatabase parses a database URL, which may be empty. name is the flag or variable to cite in errors.
func ParseDatabase(name, text string) (string, error) {
	if input.Trim(text) == "" {
		return "", nil
	}
	url, err := input.StoreURL(text)
	if err != nil {
		return "", fmt.Errorf("invalid %s: %w", name, err)
	}
	return url, nil
}

// NoteExcludedDay warns if --to is a date that the range excludes, since many users expect it to be
// inclusive.
func (e *Env) NoteExcludedDay(to string, end time.Time) {
	day, err := input.Time(to)
	if err == nil && input.IsDay(to) && day.Equal(end) {
		fmt.Fprintf(e.Stderr, "the range excludes %s; to include that day, use --to %s\n",
			day.Format(time.DateOnly), day.AddDate(0, 0, 1).Format(time.DateOnly))
	}
}

// OneArg is the argument validator for a command whose usage line names one required argument.
func OneArg(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return fmt.Errorf("missing argument %s", strings.Fields(c.Use)[1])
	}
	return OptionalArg(c, args)
}

// OptionalArg is the argument validator for a command that accepts at most one argument.
func OptionalArg(_ *cobra.Command, args []string) error {
	switch {
	case len(args) <= 1:
		return nil
	case strings.Contains(args[0]+args[1], "://"): // a URL may contain an API key
		return errors.New("too many arguments; write a list of URLs without spaces, as in https://FIRST,https://SPARE")
	default:
		return fmt.Errorf("unexpected argument %.80q", args[1])
	}
}

// RejectRepeats makes a second use of a flag an error. Otherwise the last value would silently replace the first.
func RejectRepeats(f *pflag.FlagSet, name string) {
	flag := f.Lookup(name)
	flag.Value = singleValue{flag.Value, flag}
}

type singleValue struct {
	pflag.Value
	flag *pflag.Flag
}

func (v singleValue) Set(text string) error {
	if v.flag.Changed {
		return errors.New("this flag can be used only once")
	}
	return v.Value.Set(text)
}
