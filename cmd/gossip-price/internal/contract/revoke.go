package contract

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// revokeFlags are the flags of the command contract revoke.
type revokeFlags struct {
	networkFlags
	stolen     []string
	keepPrices bool
	json       bool
}

// revocation is the result of contract revoke, as --json has it.
type revocation struct {
	printedCall
	Stolen         []signing.Address `json:"stolen"`
	QuorumIsStolen bool              `json:"quorum_is_stolen"`
	Warnings       []string          `json:"warnings"`
}

func revokeCommand(env *cli.Env) *cobra.Command {
	var flags revokeFlags
	c := &cobra.Command{
		Use:   "revoke DIR|ROSTER --stolen NAMES",
		Short: "After a theft: print the call that drops the stolen keys and all stored prices",
		Long: `Print the data of a call of revoke. It takes the stolen keys out of the contract at once, for all
rounds, and drops all stored prices and scheduled changes. First remove the keys: 'org change --at now'.

Fewer keys than a quorum can't sign a price. With --keep-prices the call is configure, which drops no
price.` + networkHelp,
		Example: `  cast send CONTRACT $(gossip-price contract revoke acme --stolen node1,node2,node3) --ledger
  gossip-price contract revoke acme --stolen node1 --keep-prices --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return revokeKeys(env, &flags, args[0]) },
	}
	f := c.Flags()
	flags.register(f)
	f.StringSliceVar(&flags.stolen, "stolen", nil, "`NAMES` or addresses of the members whose keys were stolen")
	f.BoolVar(&flags.keepPrices, "keep-prices", false, "print configure: fewer keys than a quorum were stolen")
	f.BoolVar(&flags.json, "json", false, "one JSON object: the data, and what it is made of")
	return c
}

func revokeKeys(env *cli.Env, flags *revokeFlags, source string) error {
	now := time.Now()
	network, err := flags.read(source, now)
	if err != nil {
		return err
	}
	if err := network.needMaxAge(); err != nil {
		return err
	}
	stolen, err := findStolen(network.Roster, flags.stolen)
	if err != nil {
		return fmt.Errorf("%w: --stolen: %w", global.ErrUsage, err)
	}
	r, err := newRevocation(network, stolen, flags.keepPrices, now)
	if err != nil {
		return err
	}
	if flags.json {
		return writeJSON(env, r)
	}
	return writeData(env, r.explain(network.Roster), r.Data)
}

// findStolen returns addresses, ascending. Each must be in the roster: a typing error would leave a key in.
func findStolen(members *roster.Roster, words []string) (stolen []signing.Address, err error) {
	if len(words) == 0 {
		return nil, errors.New("want the names or the addresses of the stolen keys")
	}
	for _, word := range words {
		key, err := findKey(members, input.Trim(word))
		if err != nil {
			return nil, err
		}
		stolen = append(stolen, key)
	}
	slices.SortFunc(stolen, signing.Address.Compare)
	return slices.Compact(stolen), nil
}

// findKey returns the one key of a roster that has a name or an address.
func findKey(members *roster.Roster, word string) (signing.Address, error) {
	var found []signing.Address
	for _, line := range members.MemberLines() {
		hasName := word != "" && (line.Name() == word || line.Comment == word)
		if hasName || strings.EqualFold(line.Address.String(), word) {
			found = append(found, line.Address)
		}
	}
	found = slices.Compact(found)
	switch len(found) {
	case 0:
		return signing.Address{}, fmt.Errorf(
			"the roster has no member %.80q: a removed key keeps its line, with until=", roster.HideKeys(word))
	case 1:
		return found[0], nil
	}
	return signing.Address{}, fmt.Errorf("several keys have the name %.80q: want one of %v", word, found)
}

func newRevocation(
	network contractNetwork, stolen []signing.Address, keepPrices bool, now time.Time,
) (revocation, error) {
	all := network.Periods(now)
	periods, err := periodsWithout(stolen, all)
	if err != nil {
		return revocation{}, err
	}
	call := contracts.Call{Function: "revoke", Term: periods[0].Term, MaxAge: network.MaxAge, When: "at once"}
	isQuorum := wasEverQuorum(stolen, network.Roster)
	if keepPrices && isQuorum {
		return revocation{}, errors.New("the stolen keys are a quorum, so stored prices may be forged: " +
			"leave out --keep-prices. For a contract of the first release, see docs/onchain.md")
	}
	if keepPrices {
		call.Function = "configure"
	}
	calls, err := encodeCalls(call)
	if err != nil {
		return revocation{}, err
	}
	warnings := append([]string{}, network.warnOfKeys(signing.Address{}, now)...)
	warnings = append(warnings, network.warnOfPeriods(periods, now)...)
	if len(periods) < len(all) {
		warnings = append(warnings, "the network counts a stolen key until "+global.RFC3339(periods[0].From)+
			": remove it sooner, with 'org change --at now'")
	}
	return revocation{printedCall: calls[0], Stolen: stolen, QuorumIsStolen: isQuorum, Warnings: warnings}, nil
}

// periodsWithout returns the first period from which on no stolen key counts, and all later ones.
func periodsWithout(stolen []signing.Address, periods []roster.Period) ([]roster.Period, error) {
	var staying []signing.Address
	for i, period := range periods {
		staying = membersAmong(stolen, roster.Term{Members: period.PresentAndComing})
		if len(staying) == 0 {
			return periods[i:], nil
		}
	}
	return nil, fmt.Errorf("the roster keeps %s: first remove each stolen key, with "+
		"'gossip-price org change DIR --remove NAME --add NEW --at now'", staying[0])
}

// wasEverQuorum reports whether some keys can sign for any period. The contract may still have a past one.
func wasEverQuorum(keys []signing.Address, members *roster.Roster) bool {
	return slices.ContainsFunc(members.Periods(), func(period roster.Period) bool {
		return len(membersAmong(keys, period.Term)) >= period.Quorum
	})
}

func membersAmong(keys []signing.Address, term roster.Term) []signing.Address {
	return slices.DeleteFunc(slices.Clone(keys), func(key signing.Address) bool { return !term.Has(key) })
}

func (r *revocation) explain(members *roster.Roster) *explanation {
	var words explanation
	words.linef("%s, to send at once: for all rounds %d of these %d members must sign, maxAge %d s",
		r.Function, r.Quorum, len(r.Signers), r.MaxAge)
	words.writeMembers(members, r.Signers)
	if r.Function == "revoke" {
		words.linef("It drops all stored prices: readers find none until the block after the next push.")
		words.linef("A contract of the first release lacks revoke: see docs/onchain.md.")
	}
	if r.Function == "revoke" && !r.QuorumIsStolen {
		words.linef("These keys are no quorum. If no other key was stolen, --keep-prices is enough.")
	}
	words.linef("It drops all scheduled changes: 'gossip-price contract check' prints them again.")
	words.writeWarnings(r.Warnings)
	return &words
}
