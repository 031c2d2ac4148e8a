package admin

import (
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
	QuorumIsStolen bool              `json:"quorum_is_stolen"`
	Warnings       []string          `json:"warnings"`
}

// Incident is the reason for a revocation.
type Incident struct {
	Stolen     []signing.Address // not nil
	WrongPrice bool              // the network has signed a wrong price
	KeepPrices bool              // the stored prices are to stay, which is safe only if Stolen is no quorum
	MaxAgeErr  error             // why the contract's maxAge could not be read, if so
}

// FindStolen resolves names or addresses to a sorted list of addresses. Each must be in the roster, so that a
// typo can't leave a stolen key in the contract.
func FindStolen(members *roster.Roster, names []string) (stolen []signing.Address, err error) {
	if len(names) == 0 {
		return nil, errors.New("list the names or addresses of the stolen keys, or pass --wrong-price alone")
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

// Revoke returns the call that removes the stolen keys from the contract.
func (n Network) Revoke(incident Incident, now time.Time) (Revocation, error) {
	all := n.Periods(now)
	periods, err := periodsWithout(incident.Stolen, all)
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
	warnings := append([]string{}, n.KeyWarnings(signing.Address{}, now)...)
	warnings = append(warnings, n.periodWarnings(periods, now)...)
	if len(periods) < len(all) {
		warnings = append(warnings, "stop the nodes that use the stolen keys first, or they keep signing until "+
			global.RFC3339(periods[0].From)+", and the contract rejects those prices")
	}
	r := Revocation{Call: calls[0], Stolen: incident.Stolen, QuorumIsStolen: isQuorum, Warnings: warnings}
	if incident.MaxAgeErr != nil {
		r.Warnings = append(r.Warnings, fmt.Sprintf("cannot read the contract's maxAge (%v), so the call sets "+
			"the default of %d s; if the owner chose another value, pass it as --max-age", incident.MaxAgeErr, r.MaxAge))
	}
	if incident.WrongPrice {
		r.adaptToWrongPrice(n.Roster)
	}
	return r, nil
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

// adaptToWrongPrice delays the call until the wrong price has expired. Its signers stay in the contract, so its
// report remains valid for the maxAge that the call sets.
func (r *Revocation) adaptToWrongPrice(members *roster.Roster) {
	if !r.QuorumIsStolen { // a thief who can forge prices leaves no time to wait
		r.When = fmt.Sprintf("once the pair has been stopped for more than %d s", r.MaxAge)
		r.Warnings = append(r.Warnings,
			"if you send the call earlier, or raise maxAge soon after, anyone can push the wrong price back")
	}
	periods := members.Periods()
	for _, key := range r.Signers {
		if !periods[len(periods)-1].Has(key) {
			r.Warnings = append(r.Warnings, fmt.Sprintf(
				"the call includes %s, which the roster later removes; if that key was stolen, add --stolen", key))
		}
	}
}
