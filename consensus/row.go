package consensus

import (
	"fmt"
	"sort"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// Row is a row of the table prices: one answer, with all that proves it. Its JSON has the names of the
// columns.
type Row struct {
	ID           signing.Digest   `json:"id"` // the digest of the fields from Network to FirstSigner
	Network      string           `json:"network"`
	Pair         price.Pair       `json:"pair"`
	Price        price.Price      `json:"price"`
	RoundTime    Time             `json:"round_time"`    // whole seconds
	ObservedTime Time             `json:"observed_time"` // whole milliseconds
	FirstSigner  signing.Address  `json:"first_signer" jsonschema:"who proposed the answer"`
	SignData     []Attestation    `json:"sign_data"` // ascending by signer
	Proof        []signing.Digest `json:"proof" jsonschema:"the hashes from the id to the root that was signed"`

	// The signatures do not cover the fields below. They are for people.
	Lowest         price.Price `json:"lowest" jsonschema:"of the observations; not signed"`
	Highest        price.Price `json:"highest" jsonschema:"of the observations; not signed"`
	Observers      int         `json:"observers" jsonschema:"how many had the pair; not signed"`
	LastSignedTime Time        `json:"lastsigned_time" jsonschema:"by the writer's clock; not signed"`

	// CreatedTime is set by the price store.
	CreatedTime Time `json:"created_time" jsonschema:"by the store's clock, null: not stored; not signed"`
}

// Row returns the row of one of the certificate's pairs.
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

// Round returns the round of the row.
func (r *Row) Round() Round { return Round(r.RoundTime.Unix()) }

// Root returns the root that the row's proof leads to, which its signers must have signed.
func (r *Row) Root() signing.Digest { return signing.RootOf(r.ID, r.Proof) }

// Verifier checks rows by their proofs and signatures alone. It remembers good signatures, because all rows
// of a certificate have the same ones. It is not safe for concurrent use.
type Verifier struct {
	in   func(Round) (member func(signing.Address) bool, quorum int)
	good map[signedDigest]bool // at most maxGood
}

// signedDigest has the digest and not the root, because a signature counts for one network only.
type signedDigest struct {
	Attestation
	digest signing.Digest
}

const (
	maxGood  = 4096 // signatures that a Verifier remembers
	maxProof = 20   // hashes of a proof: no report has 2^20 leaves
)

// Verifier returns a Verifier that checks each row by the members and the quorum of its round.
func (p *Policy) Verifier() *Verifier {
	in := func(round Round) (func(signing.Address) bool, int) {
		term := p.In(round)
		return term.Has, term.Quorum
	}
	return &Verifier{in: in, good: map[signedDigest]bool{}}
}

// NewVerifier returns a Verifier for members and a quorum that are the same in all rounds.
func NewVerifier(member func(signing.Address) bool, quorum int) *Verifier {
	in := func(Round) (func(signing.Address) bool, int) { return member, quorum }
	return &Verifier{in: in, good: map[signedDigest]bool{}}
}

// Verify checks that "A row holds if its id is the digest of its content, `proof` leads from the id to a
// root, each signature in `sign_data` is its signer's over that root, the signers ascend, and quorum signers
// are members". Errors wrap global.ErrMalformed or global.ErrSignature if the row is false, and
// global.ErrQuorum if only members are missing.
func (v *Verifier) Verify(r *Row) error {
	domain := signing.NewDomain(r.Network)
	if err := r.verifyID(domain); err != nil {
		return err
	}
	if err := v.verifySignatures(domain, r); err != nil {
		return err
	}
	member, quorum := v.in(r.Round())
	if members := countMembers(r.SignData, member); members < quorum {
		return fmt.Errorf("%w: %d of the signers are members, want %d", global.ErrQuorum, members, quorum)
	}
	return nil
}

// VerifyID returns an error that wraps global.ErrMalformed unless the id is the digest of the content. It
// checks no signature, so it only finds rows that were changed by accident.
func (r *Row) VerifyID() error { return r.verifyID(signing.NewDomain(r.Network)) }

func (r *Row) verifyID(domain signing.Domain) error {
	if _, err := price.ParsePair(string(r.Pair)); err != nil {
		return err
	}
	if r.Price.IsZero() || !r.hasValidTimes() {
		return fmt.Errorf("%w: price or time out of range", global.ErrMalformed)
	}
	id := answerID(domain, r.Pair, r.Price, r.Round(), r.ObservedTime.Time, r.FirstSigner)
	if id != r.ID {
		return fmt.Errorf("%w: the id is not the digest of the content, which is %s", global.ErrMalformed, id)
	}
	return nil
}

func (r *Row) hasValidTimes() bool {
	// Times before 1970 become unsigned numbers that are too large.
	if r.Round() > maxRound || uint64(r.ObservedTime.UnixMilli()) > maxMillis {
		return false
	}
	// The id would not cover finer fractions.
	return r.RoundTime.Equal(r.Round().Start()) && r.ObservedTime.Equal(wholeMillis(r.ObservedTime.Time))
}

func (v *Verifier) verifySignatures(domain signing.Domain, r *Row) error {
	if len(r.SignData) == 0 || len(r.SignData) > MaxSigners || len(r.Proof) > maxProof {
		return fmt.Errorf("%w: %d signatures and %d hashes of proof",
			global.ErrMalformed, len(r.SignData), len(r.Proof))
	}
	digest := PricesDigest(domain, r.Root())
	for i, a := range r.SignData {
		if i > 0 && r.SignData[i-1].Signer.Compare(a.Signer) >= 0 {
			return fmt.Errorf("%w: signers do not ascend", global.ErrMalformed)
		}
		signed := signedDigest{a, digest}
		if v.good[signed] {
			continue
		}
		if err := signing.Verify(digest, a.Signer, a.Signature); err != nil {
			return err
		}
		if len(v.good) >= maxGood {
			clear(v.good)
		}
		v.good[signed] = true
	}
	return nil
}
