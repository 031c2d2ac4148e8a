// Package admin owns the transactions that a contract's owner sends: deploying it, reconciling it with the roster, adding
// feeds, pausing pairs and revoking keys. It may use the contracts and read a chain as a relay does, but never uses a
// key or sends anything.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package admin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
)

const (
	// LongestMaxAge is the largest maxAge that the contract accepts.
	LongestMaxAge = 25 * time.Hour
	// maxAgeMargin is the extra time that a relay gets to deliver a price once the next one is due.
	maxAgeMargin = time.Minute
	// maxAgeTolerance is how far a contract's maxAge may exceed the default before contract check fails.
	maxAgeTolerance = 10 * time.Minute
)

// Network is a contract's desired configuration. Name, Round and MaxAge are zero if unspecified.
type Network struct {
	contracts.Goal
	Name            string
	IsMaxAgeChosen  bool                       // MaxAge is from --max-age, and not the default
	IsRosterCurrent bool                       // trust the roster even if it never had the contract's signers
	Latest          map[price.Pair]price.Price // the prices that the nodes last signed, as far as they are known
	Feeds           []Feed                     // the feeds that the contract must have
}

// DefaultMaxAge returns the longest gap between two prices of a pair, plus a margin for delivery. It returns
// zero if the round length is unknown.
func DefaultMaxAge(round, heartbeat time.Duration) time.Duration {
	if round == 0 {
		return 0
	}
	wholeRounds := (heartbeat + round - 1).Truncate(round)
	return min(max(round, wholeRounds)+maxAgeMargin, LongestMaxAge)
}

// maxAgeWarnings warns if maxAge is so short that even the latest price can be too old for the contract.
func (n Network) maxAgeWarnings() []string {
	if n.MaxAge == 0 || n.MaxAge > n.Round {
		return nil
	}
	return []string{"maxAge is one round or less, so the contract may reject prices sent late in a round"}
}

// periodWarnings returns the warnings for a contract that is configured with periods[0] right away.
func (n Network) periodWarnings(periods []roster.Period, now time.Time) []string {
	warnings := n.maxAgeWarnings()
	if first := periods[0].From; first.After(now) {
		warnings = append(warnings, fmt.Sprintf("using the members as of %s, because a key is removed then; "+
			"the contract may reject prices from earlier rounds", global.RFC3339(first)))
	}
	for _, err := range rejectedChanges(periods[1:]) {
		warnings = append(warnings, err.Error())
	}
	return warnings
}

// rejectedChanges returns an error for each of the periods that the contract would reject.
func rejectedChanges(periods []roster.Period) (rejected []error) {
	for _, period := range periods {
		if err := contracts.CheckTerm(period.Term); err != nil {
			rejected = append(rejected,
				fmt.Errorf("the contract would reject the change at %s: %w", global.RFC3339(period.From), err))
		}
	}
	return rejected
}

// KeyWarnings warns of the keys with which others could control the contract. owner may be zero.
func (n Network) KeyWarnings(owner signing.Address, now time.Time) (warnings []string) {
	if public := n.publishedKeys(owner, now); len(public) > 0 {
		warnings = append(warnings,
			"publicly known private key for "+strings.Join(public, ", ")+"; never use this contract with real funds")
	}
	if slices.Contains(n.Roster.PeriodsFrom(now)[0].PresentAndComing, owner) {
		warnings = append(warnings,
			"the owner is also a member, so anyone who steals that node's key can set any price")
	}
	return warnings
}

// publishedKeys lists the owner and any current or future members whose private keys are publicly known.
func (n Network) publishedKeys(owner signing.Address, now time.Time) (found []string) {
	if devkeys.Has(owner) {
		found = append(found, "owner "+owner.String())
	}
	for _, member := range n.Roster.PeriodsFrom(now)[0].PresentAndComing {
		if devkeys.Has(member) {
			found = append(found, "member "+member.String())
		}
	}
	return found
}
