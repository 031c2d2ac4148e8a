package admin

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// USDDecimals is the default for a feed that is quoted in USD, as with Chainlink. Other feeds have no default,
	// because it could round a small price heavily.
	USDDecimals = 8
	// MaxDecimals is the precision of prices in GossipPrice, and therefore the most that a feed can offer.
	MaxDecimals = 18

	allPairs = "all"
)

// Feed is a linked feed that a contract must have.
type Feed struct {
	Pair     price.Pair
	Decimals *int // if nil, any existing feed will do
}

// ParseFeeds parses a list such as "all,SHIB-USD:18". An item that names a pair takes precedence over "all", which
// means every signed pair. The result is sorted by pair.
func ParseFeeds(list string, signed []price.Pair) ([]Feed, error) {
	decimals := map[string]*int{}
	for _, item := range input.List(list) {
		name, number, err := parseFeed(item, signed)
		if err != nil {
			return nil, err
		}
		if _, isRepeated := decimals[name]; isRepeated {
			return nil, fmt.Errorf("%s is listed twice", name)
		}
		decimals[name] = number
	}
	var feeds []Feed
	for _, pair := range signed {
		if number, isNamed := decimals[string(pair)]; isNamed {
			feeds = append(feeds, Feed{pair, number})
		} else if number, hasAll := decimals[allPairs]; hasAll {
			feeds = append(feeds, Feed{pair, number})
		}
	}
	if len(feeds) == 0 {
		return nil, errors.New(`want "all" or a list of pairs`)
	}
	return feeds, nil
}

// parseFeed parses NAME or NAME:DECIMALS, where NAME is "all" or a signed pair.
func parseFeed(item string, signed []price.Pair) (name string, decimals *int, err error) {
	name, digits, hasDecimals := strings.Cut(item, ":")
	if hasDecimals {
		number, err := strconv.Atoi(digits)
		if err != nil || number < 0 || number > MaxDecimals {
			return "", nil, fmt.Errorf("%.40q: want 0 to %d decimals after the colon", item, MaxDecimals)
		}
		decimals = &number
	}
	if strings.EqualFold(name, allPairs) {
		return allPairs, decimals, nil
	}
	pair, err := input.Pair(name)
	if err != nil {
		return "", nil, fmt.Errorf("%.40q: %w", name, err)
	}
	return string(pair), decimals, CheckSigned(pair, signed)
}

// Query returns what Compare needs to know about the signed pairs.
func (n Network) Query(signed []price.Pair) Query {
	query := Query{Pairs: signed}
	for _, feed := range n.Feeds {
		if feed.Decimals != nil {
			query.Decimals = append(query.Decimals, feed.Pair)
		}
	}
	return query
}

// compareFeeds adds a difference and a call for each feed that the contract is missing.
func (c *Comparison) compareFeeds(state State, feeds []Feed) error {
	if len(feeds) == 0 {
		return nil
	}
	if state.PairsErr != nil {
		return state.PairsErr
	}
	if !state.CanPause {
		c.addDifference("the contract is from an earlier release, and can't link feeds; " +
			"deploy a new contract, or deploy unlinked feeds with 'contract feed'")
		return nil
	}
	for _, feed := range feeds {
		if err := c.compareFeed(state, feed); err != nil {
			return err
		}
	}
	return nil
}

func (c *Comparison) compareFeed(state State, feed Feed) error {
	existing := state.Pairs[feed.Pair].Feed
	exists := existing != signing.Address{}
	if exists && (feed.Decimals == nil || *feed.Decimals == state.Decimals[feed.Pair]) {
		return nil
	}
	if feed.Decimals == nil && feed.Pair.Quote() != "USD" {
		return fmt.Errorf("%w: %s isn't quoted in USD, so its feed has no default decimals; "+
			"list it as %[2]s:18, or with the decimals that its consumer expects", global.ErrUsage, feed.Pair)
	}
	decimals := *cmp.Or(feed.Decimals, new(USDDecimals))
	call, err := pairCall("addFeed", feed.Pair, uint8(decimals))
	if err != nil {
		return err
	}
	if exists {
		c.addDifference("the feed of %s has %d decimals instead of %d", feed.Pair, state.Decimals[feed.Pair], decimals)
		call.Warning = fmt.Sprintf("this call unlinks the feed %s, which then costs three times as much to read", existing)
		c.Calls = append(c.Calls, call)
		return nil
	}
	c.addDifference("%s has no linked feed", feed.Pair)
	// The roster's calls are more urgent, but one that must wait is no reason to hold up a feed.
	c.Calls = slices.Insert(c.Calls, len(SendableData(c.Calls)), call)
	return nil
}
