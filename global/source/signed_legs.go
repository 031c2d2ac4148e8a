package source

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// A leg that is also a signed pair shares that pair's feed, so that a fetch has one price for both. Otherwise a staked
// token's price could move against its coin's although the rate hasn't. Such a leg keeps the pair's converted sources,
// so conversions can be nested, and could form a cycle.

// findSignedLegs fills in signedLegs and isSignedLeg.
func (m *Market) findSignedLegs() {
	m.signedLegs, m.isSignedLeg = map[price.Pair][]price.Pair{}, map[price.Pair]bool{}
	for _, pair := range m.Pairs {
		for _, ref := range m.Feeds.Feed(pair, m.defaults).Sources {
			if ref.Via == "" || m.Feeds.WhyNotQueried(ref, pair, m.source(ref.Name).quotes()) != nil {
				continue
			}
			if leg := m.signedLeg(ref.Via, pair.Quote()); leg != "" {
				m.signedLegs[pair], m.isSignedLeg[leg] = append(m.signedLegs[pair], leg), true
			}
		}
	}
}

// signedLeg returns the signed pair that converts between two currencies, or "" if there is none. A pair that prices a
// coin isn't the leg of a national currency with the same symbol; see asCurrency.
func (m *Market) signedLeg(from, to string) price.Pair {
	pair := m.Feeds.Leg(from, to, m.defaults).Pair
	if !slices.Contains(m.Pairs, pair) {
		return ""
	}
	meansCoin := func(ref feeds.Ref) bool {
		s := m.source(ref.Name)
		meansCurrency := s.hasAllCurrencies && s.ticker(pair, ref).ownBase == to
		return s.custom == nil && !meansCurrency
	}
	if pricesMinorCurrency(pair, to) && slices.ContainsFunc(m.Feeds.Feed(pair, m.defaults).Sources, meansCoin) {
		return ""
	}
	return pair
}

// whyCircular returns nil unless a source's leg depends on the pair that the source is meant to price. Every conversion
// in a cycle is left out, so that the order of the pairs doesn't matter.
func (m *Market) whyCircular(ref feeds.Ref, pair price.Pair) error {
	if ref.Via == "" || !m.isSignedLeg[pair] {
		return nil
	}
	reached := []price.Pair{m.signedLeg(ref.Via, pair.Quote())}
	for i := 0; i < len(reached); i++ {
		for _, leg := range m.signedLegs[reached[i]] {
			if leg == pair {
				return feeds.NotQueried(fmt.Sprintf("not queried: its leg %s is itself converted with %s", reached[0], pair),
					fmt.Sprintf("In GP_FEEDS, give %s or %s only direct sources.", reached[0], pair))
			}
			if !slices.Contains(reached, leg) {
				reached = append(reached, leg)
			}
		}
	}
	return nil
}
