package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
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
	c.compareOwner(state, owner)
	c.warnAboutNetwork(n, state.Owner, now)
	if err := c.compareSettings(state, n, now); err != nil {
		return nil, err
	}
	if len(c.Calls) > 0 && n.mayBeOutdated(state, now) {
		c.addWarning(outdatedRoster)
		c.withholdCalls(confirmRoster)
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

// compareOwner checks who controls the contract. Without an expected owner, a pending transfer may be intended.
func (c *Comparison) compareOwner(state State, expected signing.Address) {
	var nobody signing.Address
	if expected != nobody && expected != state.Owner {
		c.addDifference("the owner is %s, not %s; the current owner must call transferOwnership, "+
			"then the new owner must call acceptOwnership", state.Owner, expected)
	}
	switch {
	case state.Pending == nobody || state.Pending == expected:
	case expected == nobody:
		c.addWarning("%s", state.describePending())
	default:
		c.addDifference("%s", state.describePending())
	}
}

func (s *State) describePending() string {
	return fmt.Sprintf("%s is the pending owner and can take over at any time; "+
		"to cancel that, the owner must call transferOwnership with the zero address", s.Pending)
}

// compareSettings adds the differences in the roster and in maxAge, and the calls that fix them.
func (c *Comparison) compareSettings(state State, n Network, now time.Time) (err error) {
	plan := state.Plan(contracts.Goal{Roster: n.Roster, Round: n.Round}, now)
	action := n.decideMaxAge(state.MaxAge, len(plan.Differences) > 0)
	if action.appliesGoal() {
		plan = state.Plan(n.Goal, now)
	}
	if c.Calls, err = encodeCalls(plan.Calls...); err != nil {
		return err
	}
	c.explainMaxAge(action, n.MaxAge)
	c.Differences = append(c.Differences, plan.Differences...)
	return nil
}

func (c *Comparison) warnAboutNetwork(n Network, owner signing.Address, now time.Time) {
	c.Warnings = append(c.Warnings, slices.Concat(n.KeyWarnings(owner, now), n.maxAgeWarnings())...)
	if n.Name == "" {
		c.addWarning("the network name was not checked; pass --network to check it")
	}
	if n.MaxAge == 0 {
		c.addWarning("maxAge was not checked; pass --interval to check it")
	}
}

// withholdCalls keeps the calls out of --data, by giving the first one a warning (see SendableData).
func (c *Comparison) withholdCalls(warning string) {
	if len(c.Calls) > 0 {
		c.Calls[0].Warning = strings.TrimSuffix(warning+"; "+c.Calls[0].Warning, "; ")
	}
}

func (c *Comparison) addDifference(format string, args ...any) {
	c.Differences = append(c.Differences, fmt.Sprintf(format, args...))
}

func (c *Comparison) addWarning(format string, args ...any) {
	c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
}
