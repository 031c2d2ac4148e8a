package config

import (
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
)

// This file adds the bounds of settings to the numbers that package input reads.

func countUpTo(most int) func(string) (int, error) {
	return func(text string) (int, error) { return input.Int(text, 1, most) }
}

func durationIn(least, most time.Duration) func(string) (time.Duration, error) {
	return func(text string) (time.Duration, error) {
		d, err := input.Duration(text)
		if err != nil {
			return 0, fmt.Errorf("want a duration from %s to %s, in seconds or with a unit: s, m, h, d", least, most)
		}
		if d < least || d > most {
			return 0, fmt.Errorf("want a duration from %s to %s", least, most)
		}
		return d, nil
	}
}

// secondsUpTo wants whole seconds, because rounds and flush windows are named by unix seconds.
func secondsUpTo(most time.Duration) func(string) (time.Duration, error) {
	parse := durationIn(time.Second, most)
	return func(text string) (time.Duration, error) {
		d, err := parse(text)
		if d%time.Second != 0 {
			return 0, errors.New("want whole seconds")
		}
		return d, err
	}
}

func parsePPM(text string) (uint64, error) {
	ppm, err := input.Percent(text)
	if err != nil {
		return 0, err
	}
	if ppm < 1 || ppm > 1_000_000 {
		return 0, errors.New("want from 0.0001% to 100%")
	}
	return uint64(ppm), nil
}

// maxAmount bounds an amount of coins or of gwei.
const maxAmount = 1_000_000

// parseCoins reads an amount of the chain's coin, and returns wei.
func parseCoins(text string) (*big.Int, error) {
	const want = "want a number above 0 and up to %d without a unit, such as 0.05"
	amount, err := input.Price(text) // it has 18 decimals, as coins have
	if errors.Is(err, input.ErrAmbiguous) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf(want, maxAmount)
	}
	word := amount.Word()
	wei := new(big.Int).SetBytes(word[:])
	most := new(big.Int).Mul(big.NewInt(maxAmount), big.NewInt(1e18))
	if wei.Cmp(most) > 0 {
		return nil, fmt.Errorf(want, maxAmount)
	}
	return wei, nil
}

// parseGwei reads an amount of gwei, and returns wei.
func parseGwei(text string) (uint64, error) {
	const gweiPerCoin = 1e9
	wei, err := parseCoins(text)
	if err != nil {
		return 0, err
	}
	return wei.Div(wei, big.NewInt(gweiPerCoin)).Uint64(), nil
}
