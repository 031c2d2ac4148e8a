package config

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// otherPairs is the map key of the general threshold, which applies to every pair that isn't listed.
const otherPairs price.Pair = ""

// thresholds parses a list such as 0.5%,USDC-USD=0.1%. It rejects a pair that isn't in pairs, because
// a misspelled pair would otherwise get the general threshold.
func (p *parser) thresholds(v *variable, pairs []price.Pair) (general uint64, byPair map[price.Pair]uint64) {
	if ppm, err := feeds.ParsePPM(v.text); err == nil { // not a list, whatever commas and spaces it has
		return ppm, nil
	}
	byPair = map[price.Pair]uint64{}
	parseItems(p, v, splitThresholds, func(item string) (uint64, error) {
		pair, ppm, err := parseThreshold(item)
		switch _, isDuplicate := byPair[pair]; {
		case err != nil:
			return 0, err
		case isDuplicate && pair == otherPairs:
			return 0, errors.New("want only one percentage without a pair, as in 0.5%,USDC-USD=0.1%")
		case pair != otherPairs && len(pairs) > 0 && !slices.Contains(pairs, pair):
			return 0, fmt.Errorf("the relay doesn't push %s; correct its spelling, remove it, or add it to GP_PAIRS", pair)
		case isDuplicate:
			return 0, fmt.Errorf("duplicate pair: want only one threshold for %s", pair)
		}
		byPair[pair] = ppm
		return ppm, nil
	})
	general, found := byPair[otherPairs]
	if !found {
		general, _ = feeds.ParsePPM(v.tag.Get("defaultValue")) // never fails
	}
	delete(byPair, otherPairs)
	return general, byPair
}

// parseThreshold parses PERCENTAGE or PAIR=PERCENTAGE.
func parseThreshold(item string) (pair price.Pair, ppm uint64, err error) {
	name, percentage, hasPair := strings.Cut(item, "=")
	if !hasPair {
		ppm, err = feeds.ParsePPM(item)
		if err != nil && strings.ContainsFunc(item, unicode.IsLetter) { // probably a pair
			err = errors.New("want a percentage such as 0.5%, or a pair and its percentage, such as USDC-USD=0.1%")
		}
		return otherPairs, ppm, err
	}
	if pair, err = input.Pair(name); err != nil {
		return "", 0, err
	}
	ppm, err = feeds.ParsePPM(percentage)
	return pair, ppm, err
}

// splitThresholds is like input.List, but doesn't split at a decimal comma, as in 0,5%,USDC-USD=0,1%. A comma
// separates two items if it follows a percent sign or precedes a pair.
func splitThresholds(text string) (items []string) {
	parts := strings.Split(strings.TrimSuffix(text, ","), ",")
	start := 0
	for i, part := range parts {
		part = input.Trim(part)
		if i == len(parts)-1 || part == "" || strings.HasSuffix(part, "%") || strings.Contains(parts[i+1], "=") {
			items = append(items, input.Trim(strings.Join(parts[start:i+1], ",")))
			start = i + 1
		}
	}
	return items
}
