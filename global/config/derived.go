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

// WithDerived returns the given pairs, followed by each signed pair that is wrong if one of those is: an average, or a
// converted pair without two direct sources to overrule its leg. checked has the converted pairs that do have them.
func (c *Config) WithDerived(pairs []price.Pair) (all, checked []price.Pair) {
	defaults, averages := c.feedSettings(false).Defaults, c.Feeds.Averages(c.Pairs)
	all = slices.Clone(pairs)
	for i := 0; i < len(all); i++ {
		for _, pair := range c.Pairs {
			isConverted, direct := false, 0
			for _, ref := range c.Feeds.Feed(pair, defaults).Sources {
				if ref.Via == "" {
					direct++
				} else if c.Feeds.Leg(ref.Via, pair.Quote(), defaults).Pair == all[i] {
					isConverted = true
				}
			}
			switch {
			case slices.Contains(all, pair):
			case averages[pair].Of == all[i], isConverted && direct < 2:
				all = append(all, pair)
			case isConverted && !slices.Contains(checked, pair):
				checked = append(checked, pair)
			}
		}
	}
	return all, slices.DeleteFunc(checked, func(pair price.Pair) bool { return slices.Contains(all, pair) })
}
