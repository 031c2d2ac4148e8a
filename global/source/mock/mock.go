// Package mock sets up a mock of the exchanges from a user's recording and faults. It may use package source, and reads
// the recording from disk.
package mock

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Open returns a Replay of the recording in a CSV file, or of the built-in one if path is empty. The first pair gets
// the recorded prices, each for one step.
func Open(path string, pairs []price.Pair, step time.Duration, faults Faults) (*source.Replay, error) {
	csv := source.Recorded()
	if path != "" {
		f, err := os.Open(path)
		if err != nil {
			return nil, fmt.Errorf("open recorded prices: %w", err)
		}
		defer func() { _ = f.Close() }()
		csv = f
	}
	replay, err := source.NewReplay(csv, withUSDT(pairs), step, time.Now)
	if err != nil {
		return nil, err
	}
	replay.Fault = func(name string) source.Fault { return faults[name] }
	return replay, nil
}

// withUSDT adds the markets that sources such as binance:USDT need for the USD pairs.
func withUSDT(pairs []price.Pair) []price.Pair {
	all := slices.Clone(pairs)
	for _, pair := range pairs {
		for _, market := range []price.Pair{price.Pair(pair.Base() + "-USDT"), "USDT-USD"} {
			if pair.Quote() == "USD" && pair.Base() != "USDT" && !slices.Contains(all, market) {
				all = append(all, market)
			}
		}
	}
	return all
}

// Faults maps a source name to the fault injected for it.
type Faults map[string]source.Fault

// Add parses the values of one flag, each of the form NAME or NAME=VALUE. If valid is nil, any name is accepted.
func (f Faults) Add(flag string, items, valid []string, set func(*source.Fault, string) error) error {
	for _, item := range items {
		name, value, _ := strings.Cut(item, "=")
		name = strings.ToLower(input.Trim(name))
		if valid != nil && !slices.Contains(valid, name) {
			names := strings.Join(valid, ", ")
			return fmt.Errorf("%w: %s %q: unknown source; valid sources: %s", global.ErrUsage, flag, item, names)
		}
		fault := f[name]
		if err := set(&fault, input.Trim(value)); err != nil {
			return fmt.Errorf("%w: %s %q: %w", global.ErrUsage, flag, item, err)
		}
		f[name] = fault
	}
	return nil
}

// SetLie parses a price offset. The percent sign is optional: kraken=3 means 3%.
func SetLie(fault *source.Fault, value string) error {
	const percent = 10_000 // in ppm
	if value == "" {
		return errors.New("add a percentage, as in NAME=+5%")
	}
	ppm, err := input.Percent(strings.TrimSuffix(value, "%") + "%")
	if err != nil {
		return err
	}
	if ppm <= -100*percent || ppm > 1000*percent {
		return errors.New("must be above -100% and at most 1000%")
	}
	fault.Lie = ppm
	return nil
}

// SetSilent makes requests hang. It takes no value.
func SetSilent(fault *source.Fault, value string) error {
	if value != "" {
		return errors.New("expected a name without a value")
	}
	fault.Silent = true
	return nil
}

// SetStatus parses the HTTP status of every response.
func SetStatus(fault *source.Fault, value string) error {
	status, err := input.Int(value, 400, 599)
	if err != nil {
		return fmt.Errorf("invalid HTTP status in NAME=STATUS: %w", err)
	}
	fault.Status = status
	return nil
}
