package consensus

import (
	"errors"
	"fmt"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Row is a row of the prices table: one pair's median, with the proof and signatures needed to verify it. Its
// JSON field names match the column names.
type Row struct {
	ID           signing.Digest   `json:"id"` // EIP-712 digest of the fields from Network to FirstSigner
	Network      string           `json:"network"`
	Pair         price.Pair       `json:"pair"`
	Price        price.Price      `json:"price"`
	RoundTime    Time             `json:"round_time"`    // whole seconds
	ObservedTime Time             `json:"observed_time"` // whole milliseconds
	FirstSigner  signing.Address  `json:"first_signer" jsonschema:"address of the member that proposed the price"`
	SignData     []Attestation    `json:"sign_data"` // sorted by signer
	Proof        []signing.Digest `json:"proof" jsonschema:"Merkle proof from the id to the signed root"`

	// The fields below are informational. The signatures do not cover them.
	Lowest         price.Price `json:"lowest" jsonschema:"lowest observed price; not signed"`
	Highest        price.Price `json:"highest" jsonschema:"highest observed price; not signed"`
	Observers      int         `json:"observers" jsonschema:"number of nodes that observed the pair; not signed"`
	LastSignedTime Time        `json:"lastsigned_time" jsonschema:"signing time by the writer's clock; not signed"`

	// CreatedTime is set by the database.
	CreatedTime Time `json:"created_time" jsonschema:"database insert time, or null if not stored; not signed"`
}

// Row returns the row for a pair, which must be in the certificate.
func (c *Certificate) Row(network string, pair price.Pair) Row {
	i := sort.Search(len(c.Answers), func(i int) bool { return c.Answers[i].Pair >= pair })
	a := &c.Answers[i]
	return Row{
		ID:             a.ID,
		Network:        network,
		Pair:           pair,
		Price:          a.Price,
		RoundTime:      Time{c.Round.Start()},
		ObservedTime:   Time{c.ObservedAt},
		FirstSigner:    c.Proposer,
		SignData:       c.Attestations,
		Proof:          c.tree.Proof(i),
		Lowest:         a.Lowest,
		Highest:        a.Highest,
		Observers:      a.Observers,
		LastSignedTime: Time{c.Completed},
	}
}

// Round returns the row's round.
func (r *Row) Round() Round { return Round(r.RoundTime.Unix()) }

// Root returns the Merkle root computed from the row's ID and proof. A valid row's signatures are over this
// root.
func (r *Row) Root() signing.Digest { return signing.RootOf(r.ID, r.Proof) }

// Verifier verifies rows using only their proofs and signatures. It caches valid signatures, because all rows
// from one certificate share them. It is safe for concurrent use. Create one with [Policy.Verifier] or [NewVerifier].
type Verifier struct {
	// in returns the members and the quorum of a round, or an error if the caller left either out.
	in func(Round) (member func(signing.Address) bool, quorum int, err error)

	last  atomic.Pointer[namedDomain] // of the previous row
	mu    sync.Mutex
	cache map[cachedSignature]bool // at most maxCached entries
}

type namedDomain struct {
	signing.Domain
	network string
}

// cachedSignature is the key of the signature cache. It includes the domain because a signature is valid on only one
// network.
type cachedSignature struct {
	Attestation
	domain signing.Domain
	root   signing.Digest
}

const (
	maxCached = 4096 // signatures cached by a Verifier
	maxProof  = 20   // hashes per proof; no report has 2^20 leaves
)

// Verifier returns a Verifier that checks each row against the members and quorum of its round. Set Dated, or
// Roster and Quorum. A policy without members is an open network, and accepts any key. One with members but no
// quorum rejects every row. The Verifier ignores p.Network, so compare each row's Network with the one that you expect.
func (p *Policy) Verifier() *Verifier {
	in := func(round Round) (func(signing.Address) bool, int, error) {
		members := p.Members()
		if members == nil {
			return nil, 0, errors.New("no roster in Policy.Dated: check the error from roster.Open or roster.Parse")
		}
		term := members.At(round.Start())
		if isQuorumMissing(term) {
			fix := "set Policy.Quorum to the network's quorum"
			if p.Dated != nil {
				fix = "add a quorum= line to it, or pass the network's quorum to roster.Open, roster.Parse or roster.Plain"
			}
			return nil, 0, fmt.Errorf("the roster has a quorum of %d, want at least 1: %s", term.Quorum, fix)
		}
		return term.Has, term.Quorum, nil
	}
	return &Verifier{in: in, cache: map[cachedSignature]bool{}}
}

// NewVerifier returns a Verifier that uses the same members and quorum for every round. Concurrent calls to Verify
// call member concurrently.
//
// With a quorum below 1, it rejects every row, unless the network is open. It takes a network for open if member
// accepts even the zero Address, for which nobody has a key.
func NewVerifier(member func(signing.Address) bool, quorum int) *Verifier {
	in := func(Round) (func(signing.Address) bool, int, error) {
		switch {
		case member == nil:
			return nil, 0, errors.New("the member function is nil: pass one to NewVerifier")
		case quorum < 1 && !member(signing.Address{}):
			return nil, 0, fmt.Errorf("the quorum is %d, want at least 1: pass the network's quorum to NewVerifier", quorum)
		}
		return member, quorum, nil
	}
	return &Verifier{in: in, cache: map[cachedSignature]bool{}}
}

// Verify checks that a row is valid (rule 8.1): its ID is the digest of its contents, its signers are sorted
// and unique, every signature is valid for the Merkle root computed from the ID and proof, and the signers
// include a quorum of members. It doesn't check the row's network, pair or age.
//
// The error wraps global.ErrUsage if the Verifier is missing its roster or its quorum, whatever the row. It wraps
// global.ErrQuorum if the only problem is that too few signers are members. Otherwise it wraps global.ErrMalformed
// or global.ErrSignature.
func (v *Verifier) Verify(r *Row) error {
	if v.in == nil {
		return fmt.Errorf("%w: the Verifier has no roster: create it with Policy.Verifier or NewVerifier", global.ErrUsage)
	}
	member, quorum, err := v.in(r.Round())
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	domain := v.domain(r.Network)
	if err := r.verifyID(domain); err != nil {
		return err
	}
	if err := v.verifySignatures(domain, r); err != nil {
		return err
	}
	quorum = max(1, quorum) // an open network needs no quorum, but a price still needs a signer
	if members := countMembers(r.SignData, member); members < quorum {
		return fmt.Errorf("%w: %d of the signers are members, want %d", global.ErrQuorum, members, quorum)
	}
	return nil
}

func (v *Verifier) domain(network string) signing.Domain {
	last := v.last.Load()
	if last == nil || last.network != network {
		last = &namedDomain{signing.NewDomain(network), network}
		v.last.Store(last)
	}
	return last.Domain
}

// VerifyID checks that the row's ID is the digest of its contents. It does not verify signatures, so it
// detects accidental changes but not forgeries. Errors wrap global.ErrMalformed.
func (r *Row) VerifyID() error { return r.verifyID(signing.NewDomain(r.Network)) }

func (r *Row) verifyID(domain signing.Domain) error {
	if _, err := price.ParsePair(string(r.Pair)); err != nil {
		return err
	}
	if r.Price.IsZero() {
		return fmt.Errorf("%w: price is missing or zero", global.ErrMalformed)
	}
	if err := r.checkTimes(); err != nil {
		return fmt.Errorf("%w: %w", global.ErrMalformed, err)
	}
	id := answerID(domain, r.Pair, r.Price, r.Round(), r.ObservedTime.Time, r.FirstSigner)
	if id != r.ID {
		return fmt.Errorf("%w: id does not match the row's contents, which hash to %s", global.ErrMalformed, id)
	}
	return nil
}

// checkTimes checks that the row's times can be represented exactly in its ID. Times before 1970 wrap around
// to large unsigned values, so they are out of range too.
func (r *Row) checkTimes() error {
	switch {
	case r.Round() > maxRound:
		return errors.New("round_time is missing or out of range")
	case uint64(r.ObservedTime.UnixMilli()) > maxMillis:
		return errors.New("observed_time is missing or out of range")
	case !r.RoundTime.Equal(r.Round().Start()):
		return errors.New("round_time is not a whole second")
	case !r.ObservedTime.Equal(wholeMillis(r.ObservedTime.Time)):
		return errors.New("observed_time is not a whole millisecond")
	}
	return nil
}

func (v *Verifier) verifySignatures(domain signing.Domain, r *Row) error {
	if len(r.SignData) == 0 || len(r.SignData) > MaxSigners {
		return fmt.Errorf("%w: row has %d signatures, want 1 to %d", global.ErrMalformed, len(r.SignData), MaxSigners)
	}
	if len(r.Proof) > maxProof {
		return fmt.Errorf("%w: proof has %d hashes, want at most %d", global.ErrMalformed, len(r.Proof), maxProof)
	}
	root := r.Root()
	for i, a := range r.SignData {
		if i > 0 && r.SignData[i-1].Signer.Compare(a.Signer) >= 0 {
			return fmt.Errorf("%w: signers are not sorted and unique", global.ErrMalformed)
		}
		if err := v.verifySignature(cachedSignature{a, domain, root}); err != nil {
			return err
		}
	}
	return nil
}

func (v *Verifier) verifySignature(signed cachedSignature) error {
	v.mu.Lock()
	known := v.cache[signed]
	v.mu.Unlock()
	if known {
		return nil
	}
	if err := signing.Verify(PricesDigest(signed.domain, signed.root), signed.Signer, signed.Signature); err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.cache) >= maxCached {
		clear(v.cache)
	}
	v.cache[signed] = true
	return nil
}

// TimeFormat is the layout of times in JSON: RFC 3339 in UTC, with milliseconds.
const TimeFormat = "2006-01-02T15:04:05.000Z"

// Time is a time.Time that is encoded in JSON using TimeFormat. The zero time is encoded as null. So is a
// year that RFC 3339 cannot represent, because otherwise one bad timestamp from a member would make a whole
// response unparseable.
type Time struct{ time.Time }

// MarshalJSON encodes the time in UTC.
func (t Time) MarshalJSON() ([]byte, error) {
	if year := t.UTC().Year(); t.IsZero() || year < 0 || year > 9999 {
		return []byte("null"), nil
	}
	return []byte(t.UTC().Format(`"` + TimeFormat + `"`)), nil
}

// UnmarshalJSON decodes an RFC 3339 time with any offset, including those written by Postgres, and converts
// it to UTC.
func (t *Time) UnmarshalJSON(b []byte) error {
	err := t.Time.UnmarshalJSON(b)
	t.Time = t.UTC()
	return err
}
