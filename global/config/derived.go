package config

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// ReadFeedsWithoutSecrets sets Feeds from FeedsFile, if there is one. The result can't query its sources.
func (c *Config) ReadFeedsWithoutSecrets() error {
	if c.FeedsFile == "" {
		return nil
	}
	text, err := readTextFile(c.FeedsFile, feeds.MaxSize)
	if err != nil {
		return fmt.Errorf("%w: %s: %w", ErrInvalid, c.FeedsFile, err)
	}
	file, problems := feeds.Parse(text, c.feedSettings(true))
	c.Feeds = file
	return (&parser{feedProblems: formatProblems(c.FeedsFile, problems)}).err()
}

// Inputs returns what each signed pair is derived from.
func (c *Config) Inputs() price.Inputs {
	defaults, averages := c.feedSettings(false).Defaults, c.Feeds.Averages(c.Pairs)
	inputs := price.Inputs{}
	for _, pair := range c.Pairs {
		input, direct := price.Input{Average: averages[pair].Of, WindowMs: averages[pair].Window.Milliseconds()}, 0
		for _, ref := range c.Feeds.Feed(pair, defaults).Sources {
			if ref.Via == "" {
				direct++
			} else if leg := c.Feeds.Leg(ref.Via, pair.Quote(), defaults).Pair; !slices.Contains(input.Legs, leg) {
				input.Legs = append(input.Legs, leg)
			}
		}
		input.IsChecked = len(input.Legs) > 0 && direct >= 2
		inputs[pair] = input
	}
	return inputs
}
