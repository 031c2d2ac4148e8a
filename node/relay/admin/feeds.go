package admin

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// usdDecimals is the default for a feed that is quoted in USD, as with Chainlink.
	usdDecimals = 8
	// MaxDecimals is the precision of prices in GossipPrice, and therefore the most that a feed can offer.
	MaxDecimals = 18

	allPairs = "all"
)

// Feed is a feed that a contract must have.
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

// compareFeeds adds a difference for each feed that the contract is missing, and a call if it can still be added.
func (c *Comparison) compareFeeds(state State, n Network) error {
	if len(n.Feeds) > 0 && state.PairsErr != nil {
		return state.PairsErr
	}
	for _, feed := range n.Feeds {
		if state.Pairs[feed.Pair].Feed != (signing.Address{}) {
			if actual := state.Decimals[feed.Pair]; feed.Decimals != nil && *feed.Decimals != actual {
				c.addDifference("the feed of %s has %d decimals instead of %d, and that can't change; "+
					"'contract feed' deploys a view of it with other decimals", feed.Pair, actual, *feed.Decimals)
			}
			continue
		}
		decimals, err := n.chooseDecimals(state, feed)
		if err != nil {
			return fmt.Errorf("%w; list it with the decimals that its consumer expects, as in %s:18", err, feed.Pair)
		}
		call, err := pairCall("addFeed", []price.Pair{feed.Pair}, feed.Pair, decimals)
		if err != nil {
			return err
		}
		c.addDifference("%s has no feed, and gets one with %d decimals", feed.Pair, decimals)
		// The roster's calls are more urgent, but one that must wait is no reason to hold up a feed.
		c.Calls = slices.Insert(c.Calls, len(SendableData(c.Calls)), call)
	}
	return nil
}

// chooseDecimals returns the decimals of a new feed, or an error if they could round its price heavily. Lenders such as
// Aave assume 8 without asking the feed, so it picks another number only if 8 is out of the question.
func (n Network) chooseDecimals(state State, feed Feed) (uint8, error) {
	const usable, ample = 2, 5 // an answer of 10^2 is at most 1% off, and one of 10^5 leaves room for a crash
	decimals := *cmp.Or(feed.Decimals, new(usdDecimals))
	latest := cmp.Or(state.Describe(feed.Pair, time.Time{}).Price, n.Latest[feed.Pair])
	word := latest.Word()
	magnitude := len(new(big.Int).SetBytes(word[:]).String()) - 1 - MaxDecimals + decimals // the answer's power of ten
	switch isDefault := feed.Decimals == nil; {
	case isDefault && feed.Pair.Quote() != "USD":
		return 0, global.Usagef("%s isn't quoted in USD, so its feed has no default decimals", feed.Pair)
	case isDefault && latest.IsZero() && feed.Pair != "ETH-USD" && feed.Pair != "BTC-USD":
		return 0, global.Usagef("8 decimals may be too few for %s, and the node at --url has no price for it yet", feed.Pair)
	case latest.IsZero(), decimals == MaxDecimals, magnitude >= ample, !isDefault && magnitude >= usable:
		return uint8(decimals), nil
	case isDefault && magnitude < usable:
		return MaxDecimals, nil
	}
	return 0, global.Usagef("%d decimals are too few for %s at %s", decimals, feed.Pair, latest)
}
