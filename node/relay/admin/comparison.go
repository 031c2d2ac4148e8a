package admin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
)

const (
	outdatedRoster = "this roster may be outdated, because the contract has a set of signers that it never had; " +
		"a call could restore a stolen key"
	confirmRoster = "have the operators confirm this roster, and then pass --roster-is-current"
)

// Comparison is the result of contract check, as printed by --json. Its slices are never nil.
type Comparison struct {
	Contract    signing.Address `json:"contract"`
	Network     string          `json:"network"`
	Owner       signing.Address `json:"owner"`
	Guardian    signing.Address `json:"guardian,omitzero"`
	MaxAge      int64           `json:"max_age_seconds"`
	Terms       []Term          `json:"terms"`
	Pairs       []Pair          `json:"pairs"`
	Differences []string        `json:"differences"`
	Warnings    []string        `json:"warnings"`
	Calls       []Call          `json:"calls"`
}

// Term is the --json representation of one of a contract's terms.
type Term struct {
	From    time.Time         `json:"from,omitzero"`
	Signers []signing.Address `json:"signers"`
	Quorum  int               `json:"quorum"`
}

// Compare returns how a contract differs from the network, and the calls that fix it. A zero owner skips the ownership
// check. It withholds the calls of a roster that may be outdated.
func (n Network) Compare(ctx context.Context, state State, owner signing.Address, now time.Time) (*Comparison, error) {
	c := &Comparison{
		Contract:    state.Address,
		Network:     state.Network,
		Owner:       state.Owner,
		MaxAge:      int64(state.MaxAge / time.Second),
		Guardian:    state.Guardian,
		Pairs:       []Pair{},
		Differences: []string{},
		Warnings:    []string{},
		Calls:       []Call{},
	}
	for _, term := range state.Terms {
		c.Terms = append(c.Terms, Term{term.From, term.Members, term.Quorum})
	}
	// Suggest no calls for another network's contract: they could break it.
	if err := n.CheckName(state); err != nil {
		c.addDifference("%v", err)
		return c, nil
	}
	if err := c.compare(state, n, owner, now); err != nil {
		return nil, err
	}
	if len(c.Calls) > 0 && n.mayBeOutdated(state, now) {
		c.Warnings = append(c.Warnings, outdatedRoster)
		c.Calls[0].Warning = strings.TrimSuffix(confirmRoster+"; "+c.Calls[0].Warning, "; ") // keeps all calls out of --data
	}
	c.dropRejectedCalls(ctx, state)
	c.describePairs(state, now)
	err := c.compareFeeds(state, n)
	return c, err
}

// mayBeOutdated reports whether the contract has a set of signers that the roster never had. A current roster looks the
// same after 'org change --cancel', or if a stolen key's line was replaced by hand, so only the operators can tell.
func (n Network) mayBeOutdated(state State, now time.Time) bool {
	return !n.IsRosterCurrent && state.HasUnknownSigners(n.Roster, now)
}

// dropRejectedCalls drops the first call that would revert, and the later ones, which depend on it. BadSettings doesn't
// count, because the plan's order and dates prevent it.
func (c *Comparison) dropRejectedCalls(ctx context.Context, state State) {
	for i, call := range c.Calls {
		if err := state.simulate(ctx, call); err != nil && !errors.Is(err, contracts.Refusal("BadSettings")) {
			c.addDifference("%v", err)
			c.Calls = c.Calls[:i]
			return
		}
	}
}

// CheckName returns an error if the contract belongs to another network.
func (n Network) CheckName(state State) error {
	if n.Name != "" && n.Name != state.Network {
		return fmt.Errorf("the contract belongs to network %.80q, not %q, and this cannot be changed; "+
			"check the address or deploy a new contract", state.Network, n.Name)
	}
	return nil
}

// compare fills in the differences, warnings and calls that concern the owner and the roster.
func (c *Comparison) compare(state State, network Network, owner signing.Address, now time.Time) (err error) {
	if owner != (signing.Address{}) && owner != state.Owner {
		c.addDifference("the owner is %s, not %s; the current owner must call transferOwnership, "+
			"then the new owner must call acceptOwnership", state.Owner, owner)
	}
	if isPending := state.Pending != (signing.Address{}); isPending && owner == (signing.Address{}) {
		c.Warnings = append(c.Warnings, state.describePending()) // the transfer may be intended
	} else if isPending && state.Pending != owner {
		c.addDifference("%s", state.describePending())
	}
	c.warn(state, network, now)
	plan := c.plan(state, network, now)
	c.Differences = append(c.Differences, plan.Differences...)
	c.Calls, err = encodeCalls(plan.Calls...)
	return err
}

func (s *State) describePending() string {
	return fmt.Sprintf("%s is the pending owner and can take over at any time; "+
		"to cancel that, the owner must call transferOwnership with the zero address", s.Pending)
}

// plan returns the differences and the calls that fix them. The owner may have chosen the contract's maxAge, so
// a roster change keeps it. It may also be left over from another interval, which the chain doesn't reveal.
func (c *Comparison) plan(state State, network Network, now time.Time) contracts.Plan {
	if network.IsMaxAgeChosen || network.MaxAge == 0 || network.MaxAge == state.MaxAge {
		return state.Plan(network.Goal, now)
	}
	rosterOnly := state.Plan(contracts.Goal{Roster: network.Roster, Round: network.Round}, now)
	if state.MaxAge > network.MaxAge+maxAgeTolerance {
		return c.planLongMaxAge(rosterOnly, state.Plan(network.Goal, now), network.MaxAge)
	}
	expiresBetweenPrices := state.MaxAge <= network.MaxAge-maxAgeMargin
	if expiresBetweenPrices && len(rosterOnly.Differences) == 0 {
		c.Warnings = append(c.Warnings, fmt.Sprintf("the call raises maxAge; if the owner chose %d s, "+
			"don't send it, and pass --max-age %[1]ds", c.MaxAge))
		return state.Plan(network.Goal, now)
	}
	c.Warnings = append(c.Warnings, fmt.Sprintf("keeping the contract's maxAge of %d s; if the owner didn't choose it, "+
		"pass --max-age %ds, the default for this network; --max-age %[1]ds silences this warning",
		c.MaxAge, network.MaxAge/time.Second))
	return rosterOnly
}

// planLongMaxAge counts a maxAge far above the default as a difference. A slow chain may need it, so the call that
// lowers it carries a warning, which keeps the call out of --data.
func (c *Comparison) planLongMaxAge(rosterOnly, lowering contracts.Plan, standard time.Duration) contracts.Plan {
	seconds := int64(standard / time.Second)
	c.Warnings = append(c.Warnings, fmt.Sprintf("anyone can push or read a signed price that is up to %d s old; "+
		"pass --max-age %ds to lower maxAge to this network's default, or --max-age %[1]ds if the owner chose it",
		c.MaxAge, seconds))
	if len(rosterOnly.Differences) > 0 {
		c.addDifference("maxAge is %d s instead of %d s, and the calls that change the roster keep it", c.MaxAge, seconds)
		return rosterOnly
	}
	if len(lowering.Calls) > 0 {
		lowering.Calls[0].Warning = fmt.Sprintf(
			"this call lowers maxAge, so --data prints it only with --max-age %ds", seconds)
	}
	if len(lowering.Calls) > 1 {
		lowering.Calls[0].Warning += "; the other calls only restore the scheduled changes that it cancels"
	}
	return lowering
}

func (c *Comparison) addDifference(format string, args ...any) {
	c.Differences = append(c.Differences, fmt.Sprintf(format, args...))
}

func (c *Comparison) warn(state State, network Network, now time.Time) {
	c.Warnings = append(c.Warnings, network.KeyWarnings(state.Owner, now)...)
	c.Warnings = append(c.Warnings, network.maxAgeWarnings()...)
	if network.Name == "" {
		c.Warnings = append(c.Warnings, "the network name was not checked; pass --network to check it")
	}
	if network.MaxAge == 0 {
		c.Warnings = append(c.Warnings, "maxAge was not checked; pass --interval to check it")
	}
}
