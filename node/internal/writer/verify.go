package writer

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/past"
)

// rowVerifier decides which rows of the store count, and collects the suspect ones. It lives for one turn.
type rowVerifier struct {
	policy  *consensus.Policy
	byRound *consensus.Verifier
	// verified has the signatures that the store's rows had for a root, at most writeBatch roots. The rows of a
	// certificate share their signatures, so they are verified once.
	verified      map[signing.Digest][]consensus.Attestation
	falseIDs      []string // at most maxFalse
	unreadableIDs []string // of entries that may be true or false; at most maxFalse
	occupiedIDs   []string // of rows that could not be inserted because their id is in use; at most maxFalse
}

// maxFalse bounds the false rows that each turn reads again, until somebody deletes them.
const maxFalse = 100

// rowVerdict is what a row of the store is worth.
type rowVerdict int

const (
	rowIsFalse rowVerdict = iota
	// rowIsForeign has good signatures, but of no quorum that the node knows (rule 8.6). That is no alarm.
	rowIsForeign
	rowHolds
)

func newRowVerifier(policy *consensus.Policy) *rowVerifier {
	return &rowVerifier{
		byRound:  policy.Verifier(),
		policy:   policy,
		verified: map[signing.Digest][]consensus.Attestation{},
	}
}

// verifyRow checks a row of the store. due is the node's price for the same pair and round, or nil.
func (v *rowVerifier) verifyRow(row *consensus.Row, due *duePrice) rowVerdict {
	hasOwnID := due != nil && row.ID == due.row.ID
	hasOwnContent := hasOwnID && sameContent(row, due.row)
	if hasOwnContent && v.knowsSignatures(row, due.certificate) {
		return rowHolds
	}
	err := v.verifyProof(row, due)
	if errors.Is(err, global.ErrQuorum) && !hasOwnID { // under the node's own id it keeps out the true row
		return rowIsForeign
	}
	if err != nil {
		return rowIsFalse
	}
	if hasOwnContent {
		v.rememberSignatures(row, due.certificate)
	}
	return rowHolds
}

// isPartFalse reports whether the columns that can be read prove an entry false. Otherwise a forger
// could hide behind any one column.
func (v *rowVerifier) isPartFalse(part *store.Part, due *duePrice) bool {
	switch {
	case part.Lacks("id", "network", "pair", "price", "round_time", "observed_time", "first_signer"):
		return false
	case part.Lacks("sign_data", "proof"):
		return part.Row.VerifyID() != nil
	}
	return v.verifyRow(&part.Row, due) == rowIsFalse
}

// sameContent reports whether two rows say the same, and their proofs lead to the same root.
func sameContent(a, b *consensus.Row) bool {
	return a.Network == b.Network &&
		a.Pair == b.Pair &&
		a.Price == b.Price &&
		a.FirstSigner == b.FirstSigner &&
		a.RoundTime.Equal(b.RoundTime.Time) &&
		a.ObservedTime.Equal(b.ObservedTime.Time) &&
		slices.Equal(a.Proof, b.Proof)
}

// knowsSignatures reports whether this node has verified the row's signatures for the certificate's root.
func (v *rowVerifier) knowsSignatures(row *consensus.Row, certificate *store.Kept) bool {
	known, found := v.verified[certificate.Root]
	if !found {
		known = certificate.Attestations
	}
	return slices.Equal(row.SignData, known)
}

// verifyProof verifies a row by the members and quorum of its round, with a plain list also by those kept
// with its own certificate (rule 8.4).
func (v *rowVerifier) verifyProof(row *consensus.Row, due *duePrice) error {
	err := v.byRound.Verify(row)
	if due == nil || !errors.Is(err, global.ErrQuorum) || v.policy.Members().Dated() {
		return err
	}
	then := past.FromJournal(due.certificate.Term)
	return consensus.NewVerifier(then.Has, then.Quorum).Verify(row)
}

func (v *rowVerifier) rememberSignatures(row *consensus.Row, certificate *store.Kept) {
	if len(v.verified) >= writeBatch {
		clear(v.verified)
	}
	v.verified[certificate.Root] = row.SignData
}

func (v *rowVerifier) reportFalse(id string) { v.falseIDs = addIDs(v.falseIDs, id) }

// reportPart reports an entry that can't be read as a whole.
func (v *rowVerifier) reportPart(id string, part *store.Part, due *duePrice) {
	if v.isPartFalse(part, due) {
		v.reportFalse(id)
		return
	}
	v.unreadableIDs = addIDs(v.unreadableIDs, id)
}

func (v *rowVerifier) reportOccupied(id string) { v.occupiedIDs = addIDs(v.occupiedIDs, id) }

// suspectIDs returns the ids of the rows that the next turn must read again.
func (v *rowVerifier) suspectIDs() []string {
	return slices.Concat(v.falseIDs, v.unreadableIDs, v.occupiedIDs)
}

// addIDs appends the ids that a list lacks, until it has maxFalse.
func addIDs(list []string, ids ...string) []string {
	for _, id := range ids {
		if len(list) < maxFalse && !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	return list
}
