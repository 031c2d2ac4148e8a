package writer

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
)

// rowVerifier verifies stored rows and collects the IDs of suspect ones. Each turn creates its own.
type rowVerifier struct {
	policy  *consensus.Policy
	byRound *consensus.Verifier
	// doubtsRoster is set if the node's roster may be outdated, so that an unknown quorum proves nothing.
	doubtsRoster bool
	// verified caches the signatures found in stored rows, by root, for at most writeBatch roots. The rows of a
	// certificate share their signatures, so each set is verified only once.
	verified      map[signing.Digest][]consensus.Attestation
	invalidIDs    []string // at most maxSuspects
	unreadableIDs []string // rows that may or may not be valid; at most maxSuspects
	occupiedIDs   []string // rows not inserted because their ID was taken; at most maxSuspects
}

// maxSuspects limits each list of suspect rows. Every turn rereads these rows until they are deleted.
const maxSuspects = 100

// rowVerdict is the result of verifying a stored row.
type rowVerdict int

const (
	rowInvalid rowVerdict = iota
	// rowForeign has correct signatures, but not from a quorum that the node knows (rule 8.6). It raises no
	// alert.
	rowForeign
	rowValid
)

func newRowVerifier(policy *consensus.Policy) *rowVerifier {
	return &rowVerifier{
		byRound:  policy.Verifier(),
		policy:   policy,
		verified: map[signing.Digest][]consensus.Attestation{},
	}
}

// verifyRow verifies a stored row. due is the node's own price for the same pair and round, or nil.
func (v *rowVerifier) verifyRow(row *consensus.Row, due *duePrice) rowVerdict {
	hasOwnID := due != nil && row.ID == due.row.ID
	hasOwnContent := hasOwnID && sameContent(row, due.row)
	if hasOwnContent && v.knowsSignatures(row, due.certificate) {
		return rowValid
	}
	err := v.verifyProof(row, due)
	// A row with the node's own ID would block the valid row.
	if errors.Is(err, global.ErrQuorum) && (!hasOwnID || v.doubtsRoster) {
		return rowForeign
	}
	if err != nil {
		return rowInvalid
	}
	if hasOwnContent {
		v.rememberSignatures(row, due.certificate)
	}
	return rowValid
}

// isPartInvalid reports whether the readable columns of a row prove it invalid. Without this check, a forger
// could evade detection by corrupting any one column.
func (v *rowVerifier) isPartInvalid(part *store.Part, due *duePrice) bool {
	switch {
	case part.Lacks("id", "network", "pair", "price", "round_time", "observed_time", "first_signer"):
		return false
	case part.Lacks("sign_data", "proof"):
		return part.Row.VerifyID() != nil
	}
	return v.verifyRow(&part.Row, due) == rowInvalid
}

// sameContent reports whether two rows have the same signed fields and proof, and therefore the same root.
func sameContent(a, b *consensus.Row) bool {
	return a.Network == b.Network &&
		a.Pair == b.Pair &&
		a.Price == b.Price &&
		a.FirstSigner == b.FirstSigner &&
		a.RoundTime.Equal(b.RoundTime.Time) &&
		a.ObservedTime.Equal(b.ObservedTime.Time) &&
		slices.Equal(a.Proof, b.Proof)
}

// knowsSignatures reports whether this node has already verified the row's signatures for the certificate's
// root.
func (v *rowVerifier) knowsSignatures(row *consensus.Row, certificate *store.Kept) bool {
	known, found := v.verified[certificate.Root]
	if !found {
		known = certificate.Attestations
	}
	return slices.Equal(row.SignData, known)
}

// verifyProof verifies a row against the members and quorum of its round. If the roster is a plain list, it
// falls back to the term saved with the node's own certificate (rule 8.4).
func (v *rowVerifier) verifyProof(row *consensus.Row, due *duePrice) error {
	err := v.byRound.Verify(row)
	if due == nil || !errors.Is(err, global.ErrQuorum) || v.policy.Members().Dated() {
		return err
	}
	savedTerm := store.RosterTerm(due.certificate.Term)
	return consensus.NewVerifier(savedTerm.Has, savedTerm.Quorum).Verify(row)
}

func (v *rowVerifier) rememberSignatures(row *consensus.Row, certificate *store.Kept) {
	if len(v.verified) >= writeBatch {
		clear(v.verified)
	}
	v.verified[certificate.Root] = row.SignData
}

func (v *rowVerifier) reportInvalid(id string) { v.invalidIDs = addIDs(v.invalidIDs, id) }

// reportPart records a partly unreadable row as either invalid or unreadable.
func (v *rowVerifier) reportPart(id string, part *store.Part, due *duePrice) {
	if v.isPartInvalid(part, due) {
		v.reportInvalid(id)
		return
	}
	v.unreadableIDs = addIDs(v.unreadableIDs, id)
}

func (v *rowVerifier) reportOccupied(id string) { v.occupiedIDs = addIDs(v.occupiedIDs, id) }

// suspectIDs returns the IDs of the rows that the next turn must read again.
func (v *rowVerifier) suspectIDs() []string {
	return slices.Concat(v.invalidIDs, v.unreadableIDs, v.occupiedIDs)
}

// addIDs appends the IDs that are not already in list, up to a length of maxSuspects.
func addIDs(list []string, ids ...string) []string {
	for _, id := range ids {
		if len(list) < maxSuspects && !slices.Contains(list, id) {
			list = append(list, id)
		}
	}
	return list
}
