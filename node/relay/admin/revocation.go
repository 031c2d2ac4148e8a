package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// Revocation is the result of contract revoke, as printed by --json.
type Revocation struct {
	Call
	Stolen         []signing.Address `json:"stolen"`
	Removed        []signing.Address `json:"removed"` // empty if the contract wasn't read
	QuorumIsStolen bool              `json:"quorum_is_stolen"`
	Warnings       []string          `json:"warnings"`
}

// Incident is the reason for a revocation.
type Incident struct {
	Stolen     []signing.Address // not nil
	KeepPrices bool              // the stored prices are to stay, which is safe only if Stolen is no quorum
	ReadErr    error             // why the contract could not be read, if so
}

// FindStolen resolves names or addresses to a sorted list of addresses. Each must be in the roster, so that a
// typo can't leave a stolen key in the contract.
func FindStolen(members *roster.Roster, names []string) (stolen []signing.Address, err error) {
	if len(names) == 0 {
		return nil, errors.New("list the names or addresses of the stolen keys")
	}
	for _, name := range names {
		key, err := findKey(members, input.Trim(name))
		if err != nil {
			return nil, err
		}
		stolen = append(stolen, key)
	}
	slices.SortFunc(stolen, signing.Address.Compare)
	return slices.Compact(stolen), nil
}

// findKey resolves a member name or address to exactly one key in the roster.
func findKey(members *roster.Roster, name string) (signing.Address, error) {
	var found []signing.Address
	for _, line := range members.MemberLines() {
		hasName := name != "" && (line.Name() == name || line.Comment == name)
		if hasName || strings.EqualFold(line.Address.String(), name) {
			found = append(found, line.Address)
		}
	}
	found = slices.Compact(found)
	switch len(found) {
	case 0:
		return signing.Address{}, fmt.Errorf(
			"the roster has no member %.80q; a removed key must still be listed, with an until= date",
			roster.HideKeys(name))
	case 1:
		return found[0], nil
	}
	return signing.Address{}, fmt.Errorf("the name %.80q is ambiguous; use one of these addresses: %v", name, found)
}

// Revoke returns the call that removes the stolen keys from the contract. It fails where Compare would withhold a call.
func (n Network) Revoke(ctx context.Context, incident Incident, state State, now time.Time) (Revocation, error) {
	all, excluded := n.Periods(now), incident.Stolen
	if incident.ReadErr == nil {
		if err := n.CheckName(state); err != nil {
			return Revocation{}, err
		}
		if n.mayBeOutdated(state, now) {
			return Revocation{}, errors.New(outdatedRoster + "; " + confirmRoster)
		}
		leaving := all[0].Without(all[len(all)-1].Term) // an earlier revocation may have removed some ahead of time
		excluded = slices.Concat(excluded, roster.Term{Members: leaving}.Without(state.At(now)))
	}
	periods, err := periodsWithout(excluded, all)
	if err != nil {
		return Revocation{}, err
	}
	call := contracts.Call{Function: "revoke", Term: periods[0].Term, MaxAge: n.MaxAge, When: "at once"}
	isQuorum := wasEverQuorum(incident.Stolen, n.Roster)
	if incident.KeepPrices && isQuorum {
		return Revocation{}, errors.New("the stolen keys form a quorum, so stored prices may be forged; omit --keep-prices")
	}
	if incident.KeepPrices {
		call.Function = "configure"
	}
	calls, err := encodeCalls(call)
	if err != nil {
		return Revocation{}, err
	}
	warnings := append([]string{}, n.KeyWarnings(state.Owner, now)...)
	warnings = append(warnings, n.periodWarnings(periods, now)...)
	if len(periods) < len(all) {
		warnings = append(warnings, "stop the nodes that use the stolen keys first, or they keep signing until "+
			global.RFC3339(periods[0].From)+", and the contract rejects those prices")
	}
	r := Revocation{Call: calls[0], Stolen: incident.Stolen, Removed: []signing.Address{}, QuorumIsStolen: isQuorum, Warnings: warnings}
	if incident.ReadErr != nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the contract was not checked (%v), so make sure that it is this "+
			"network's and that the roster is current; if its maxAge isn't %d s, pass --max-age", incident.ReadErr, r.MaxAge))
	} else {
		r.describeBans(state, call.Term, now)
		err = state.simulate(ctx, r.Call)
	}
	return r, err
}

// describeBans lists the keys that the call bans, and warns if those aren't exactly the stolen ones.
func (r *Revocation) describeBans(state State, kept roster.Term, now time.Time) {
	for _, term := range state.Terms {
		for _, key := range term.Without(kept) {
			if r.Function == "revoke" && term.From.After(now) && !slices.Contains(r.Removed, key) {
				r.Warnings = append(r.Warnings, fmt.Sprintf("if mined after %s, the call also bans %s", global.RFC3339(term.From), key))
			} else if r.Function == "revoke" && !slices.Contains(r.Removed, key) {
				r.Removed = append(r.Removed, key)
			}
		}
	}
	slices.SortFunc(r.Removed, signing.Address.Compare)
	for _, key := range (roster.Term{Members: r.Removed}).Without(roster.Term{Members: r.Stolen}) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("%s isn't in --stolen, but will need a new key to rejoin", key))
	}
	if spared := (roster.Term{Members: r.Stolen}).Without(roster.Term{Members: r.Removed}); len(spared) > 0 {
		r.Warnings = append(r.Warnings, fmt.Sprintf("the call doesn't ban every stolen key, so an older call could "+
			"restore one; after it, send ban(address[]) with %s", strings.ReplaceAll(fmt.Sprint(spared), " ", ",")))
	}
	if state.Pending != (signing.Address{}) {
		r.Warnings = append(r.Warnings, state.describePending())
	}
}

// periodsWithout skips leading periods until no stolen key is a current or future member, and returns the rest.
func periodsWithout(stolen []signing.Address, periods []roster.Period) ([]roster.Period, error) {
	var remaining []signing.Address
	for i, period := range periods {
		remaining = membersAmong(stolen, roster.Term{Members: period.PresentAndComing})
		if len(remaining) == 0 {
			return periods[i:], nil
		}
	}
	return nil, fmt.Errorf("%s is still in the roster; first replace each stolen key with "+
		"'gossip-price org change', at the earliest time that all operators can meet", remaining[0])
}

// wasEverQuorum reports whether keys form a quorum in any period. Past periods matter too, because the
// contract may still be configured with one of them.
func wasEverQuorum(keys []signing.Address, members *roster.Roster) bool {
	return slices.ContainsFunc(members.Periods(), func(period roster.Period) bool {
		return len(membersAmong(keys, period.Term)) >= period.Quorum
	})
}

func membersAmong(keys []signing.Address, term roster.Term) []signing.Address {
	return slices.DeleteFunc(slices.Clone(keys), func(key signing.Address) bool { return !term.Has(key) })
}
