package held

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
)

// maxSignatures bounds the signatures of a row, with those of strangers.
const maxSignatures = 2 * consensus.MaxSigners

// Rules say which rows hold.
type Rules struct {
	Network    string
	Contract   contracts.Settings
	Roster     *roster.Roster // nil: the contract alone decides
	RosterPath string         // for errors
}

// newVerifier returns a verifier of ids, proofs and signatures. Rules count the members themselves.
func newVerifier() *consensus.Verifier {
	return consensus.NewVerifier(func(signing.Address) bool { return true }, 1)
}

// apply returns a row with the signatures that count for its round, or why it does not hold. The contract
// refuses a report with a stranger's signature, which anybody can add.
func (r *Rules) apply(row consensus.Row, verifier *consensus.Verifier) (consensus.Row, error) {
	if row.Network != r.Network {
		return row, fmt.Errorf("a price of network %.40q, the contract is for %q", row.Network, r.Network)
	}
	if len(row.SignData) > maxSignatures {
		return row, fmt.Errorf("%w: a price with %d signatures", global.ErrMalformed, len(row.SignData))
	}
	var err error
	if r.Roster != nil {
		row, err = verifyByTerm(row, r.Roster.At(row.RoundTime.Time), verifier)
		if err != nil {
			return row, fmt.Errorf("by the roster in %s, which may be out of date, a price does not hold: %w",
				r.RosterPath, err)
		}
	}
	row, err = verifyByTerm(row, r.Contract.At(row.RoundTime.Time), verifier)
	if err != nil {
		return row, fmt.Errorf("by the signers of the contract a price does not hold: %w", err)
	}
	return row, nil
}

func verifyByTerm(row consensus.Row, term roster.Term, verifier *consensus.Verifier) (consensus.Row, error) {
	isStranger := func(a consensus.Attestation) bool { return !term.Has(a.Signer) }
	row.SignData = slices.DeleteFunc(slices.Clone(row.SignData), isStranger)
	if members := len(row.SignData); members < term.Quorum {
		return row, fmt.Errorf("%w: %d of the signers are members, want %d", global.ErrQuorum, members, term.Quorum)
	}
	err := verifier.Verify(&row)
	return row, err
}
