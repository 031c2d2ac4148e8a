package main

import (
	"fmt"
	"math"
	"time"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/global/input"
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
func intFlag(f *pflag.FlagSet, value *int, name string, preset int, usage string) {
	*value = preset
	parse := func(text string) (int, error) { return input.Int(text, math.MinInt, math.MaxInt) }
	f.Var(parsedFlag[int]{value, "int", parse}, name, usage)
}

// durationFlag is like pflag's DurationVar. The command checks the bounds.
func durationFlag(f *pflag.FlagSet, value *time.Duration, name string, preset time.Duration, usage string) {
	*value = preset
	f.Var(parsedFlag[time.Duration]{value, "duration", input.Duration}, name, usage)
}
