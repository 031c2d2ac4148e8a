package main

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/source"
)

// sourceFaults says by name what replay-prices does wrong for each source.
type sourceFaults map[string]source.Fault

// faults reads --lie, --silent and --error.
func (o *replayOptions) faults() (sourceFaults, error) {
	faults := sourceFaults{}
	return faults, cmp.Or(
		faults.add("--lie", o.lie, setLie),
		faults.add("--silent", o.silent, setSilent),
		faults.add("--error", o.status, setStatus),
	)
}

// add reads the items of one flag, each NAME or NAME=VALUE.
func (s sourceFaults) add(flag string, items []string, set func(*source.Fault, string) error) error {
	for _, item := range items {
		name, value, _ := strings.Cut(item, "=")
		name = strings.ToLower(input.Trim(name))
		if !slices.Contains(source.Names(), name) {
			names := strings.Join(source.Names(), ", ")
			return fmt.Errorf("%w: %s %q: the sources are %s", global.ErrUsage, flag, item, names)
		}
		fault := s[name]
		if err := set(&fault, input.Trim(value)); err != nil {
			return fmt.Errorf("%w: %s %q: %w", global.ErrUsage, flag, item, err)
		}
		s[name] = fault
	}
	return nil
}

// setLie also accepts a number without %: kraken=3 means 3%.
func setLie(fault *source.Fault, value string) error {
	const percent = 10_000 // in ppm
	ppm, err := input.Percent(strings.TrimSuffix(value, "%") + "%")
	if err != nil {
		return err
	}
	if ppm <= -100*percent || ppm > 1000*percent {
		return errors.New("want more than -100% and at most 1000%")
	}
	fault.Lie = ppm
	return nil
}

func setSilent(fault *source.Fault, value string) error {
	if value != "" {
		return errors.New("want the name alone")
	}
	fault.Silent = true
	return nil
}

func setStatus(fault *source.Fault, value string) error {
	status, err := input.Int(value, 400, 599)
	if err != nil {
		return fmt.Errorf("the status behind NAME=: %w", err)
	}
	fault.Status = status
	return nil
}
