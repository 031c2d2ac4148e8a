package consensus

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// Report has observations of one attempt and the answers that follow from them. It is never changed.
type Report struct {
	Attempt
	Proposer     signing.Address
	Observations []*Observation // ascending by observer
	Attestations []Attestation  // ascending by signer
	Answers      []Answer       // ascending by pair
	ObservedAt   time.Time      // the lower median of the observations' times
	Root         signing.Digest // what is signed, beside the domain

	pairs []price.Pair // those of Answers
	tree  signing.Tree
}

// Answer is the price of a pair that follows from a report's observations.
type Answer struct {
	ID              signing.Digest
	Pair            price.Pair
	Price           price.Price // the lower median of the observations that have the pair
	Lowest, Highest price.Price // of these observations
	Observers       int         // how many they are
}

// Attestation is a signature over the root of an answer.
type Attestation struct {
	Signer    signing.Address   `json:"signer"`
	Signature signing.Signature `json:"signature"`
}

// Certificate is a report with the attestations of a quorum. It proves its answers to everybody who knows the
// roster.
type Certificate struct {
	*Report
	// Pairs are the pairs that it closed on this node, ascending: for a pair and round the first certificate
	// that a node has counts (rule 4.11).
	Pairs []price.Pair
	// Completed is when its last attestation came, by this node's clock: UTC, whole milliseconds. For a
	// fetched certificate it is the end of the attempt at the latest.
	Completed time.Time
}

// computeAnswers sets what follows from a report's observations and pairs: Answers, ObservedAt and Root. No
// setting of a node plays a part (rule 2.3), so all nodes compute the same root. Its hashes are most of the
// work of a large round.
func (r *Report) computeAnswers(domain signing.Domain, known knownPairs) {
	r.ObservedAt = medianTime(r.Observations)
	r.Answers = make([]Answer, 0, len(r.pairs))
	for pair, seen := range pricesByPair(r.Observations, r.pairs) {
		median := price.LowerMedian(seen) // the price of a pair is the lower median (rule 2.3); it sorts them
		r.Answers = append(r.Answers, Answer{
			Pair:      pair,
			Price:     median,
			Lowest:    seen[0],
			Highest:   seen[len(seen)-1],
			Observers: len(seen),
		})
	}

	names := known.wordsOf(r.pairs)
	ids := make([]signing.Digest, len(r.Answers), len(r.Answers)+1)
	domain.Digests(ids, answerType, func(fields []signing.Word, i int) []signing.Word {
		return appendAnswer(fields, names[i], r.Answers[i].Price, r.Round, r.ObservedAt, r.Proposer)
	})
	for i, id := range ids {
		r.Answers[i].ID = id
	}

	// Rule 2.4: an answer's root is that of its ids, in the order of pairs, and as the last leaf the digest
	// of its Inputs.
	r.tree = signing.NewTree(append(ids, inputsDigest(domain, r.Observations)))
	r.Root = r.tree.Root()
}

// medianTime returns the lower median of the times of all observations in the report (rule 2.3).
func medianTime(observations []*Observation) time.Time {
	times := make([]time.Time, len(observations))
	for i, o := range observations {
		times[i] = o.ObservedAt
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2]
}

// pricesByPair yields each pair with its observed prices. The pairs must ascend, so that one pass over each
// observation is enough. The slice of prices is reused for the next pair.
func pricesByPair(observations []*Observation, pairs []price.Pair) iter.Seq2[price.Pair, []price.Price] {
	return func(yield func(price.Pair, []price.Price) bool) {
		next := make([]int, len(observations)) // for each observation, an index into its pairs
		prices := make([]price.Price, 0, len(observations))
		for _, pair := range pairs {
			prices = prices[:0]
			for i, o := range observations {
				if seek(o.Pairs, &next[i], pair) {
					prices = append(prices, o.Prices[next[i]])
					next[i]++
				}
			}
			if !yield(pair, prices) {
				return
			}
		}
	}
}

const answerType = "Price(string pair,uint256 price,uint64 round,uint64 observedAt,address proposer)"

// answerID returns the digest that names an answer and its row.
func answerID(
	domain signing.Domain, pair price.Pair, p price.Price,
	round Round, observedAt time.Time, proposer signing.Address,
) signing.Digest {
	fields := appendAnswer(nil, signing.StringWord(string(pair)), p, round, observedAt, proposer)
	return domain.Digest(answerType, fields...)
}

// appendAnswer appends the fields of answerType.
func appendAnswer(
	fields []signing.Word, pair signing.Word, p price.Price,
	round Round, observedAt time.Time, proposer signing.Address,
) []signing.Word {
	return append(fields,
		pair,
		p.Word(),
		signing.UintWord(uint64(round)),
		signing.UintWord(uint64(observedAt.UnixMilli())),
		signing.AddressWord(proposer),
	)
}

// inputsDigest covers the prices and times of observations, but not their observers and signatures.
func inputsDigest(domain signing.Domain, observations []*Observation) signing.Digest {
	digests := make([]byte, 0, len(observations)*len(signing.Digest{}))
	for _, o := range observations {
		digests = append(digests, o.digest[:]...)
	}
	return domain.Digest("Inputs(bytes32[] observations)", signing.Word(crypto.Keccak256Hash(digests)))
}

// PricesDigest returns what the proposer and the co-signers of a root sign.
func PricesDigest(domain signing.Domain, root signing.Digest) signing.Digest {
	return domain.Digest("Prices(bytes32 root)", signing.Word(root))
}

// withAttestations returns a copy of the report with these attestations. The original may be shared.
func (r *Report) withAttestations(attestations []Attestation) *Report {
	signed := *r
	signed.Attestations = attestations
	return &signed
}

// Answer returns the answer for a pair, or nil if the report has none.
func (r *Report) Answer(pair price.Pair) *Answer {
	i, found := r.searchAnswers(pair)
	if !found {
		return nil
	}
	return &r.Answers[i]
}

func (r *Report) searchAnswers(pair price.Pair) (index int, found bool) {
	return slices.BinarySearchFunc(r.Answers, pair, func(a Answer, pair price.Pair) int {
		return cmp.Compare(a.Pair, pair)
	})
}

// Disagrees reports whether more than half of the answers are further than maxDeviation, in parts per
// million, from the prices of an observation; a pair that it lacks does not count (rule 4.10).
func (r *Report) Disagrees(o *Observation, maxDeviation uint64) bool {
	var both, beyond int
	next := 0 // index into o.Pairs, which ascend like the answers
	for i := range r.Answers {
		a := &r.Answers[i]
		if !seek(o.Pairs, &next, a.Pair) {
			continue
		}
		both++
		if !a.Price.Within(o.Prices[next], maxDeviation) {
			beyond++
		}
		next++
	}
	return 2*beyond > both
}

// Encode returns the report as it travels and as the journal keeps it.
func (r *Report) Encode() ([]byte, error) {
	observations := make([]*wire.Observation, len(r.Observations))
	for i, o := range r.Observations {
		observations[i] = o.message
	}
	attestations := make([]*wire.Attestation, len(r.Attestations))
	for i, a := range r.Attestations {
		attestations[i] = &wire.Attestation{Signer: a.Signer[:], Signature: a.Signature[:]}
	}
	names := make([]string, len(r.Answers))
	for i := range r.Answers {
		names[i] = string(r.Answers[i].Pair)
	}
	return proto.Marshal(&wire.Report{
		Pairs:        names,
		Proposer:     r.Proposer[:],
		Observations: observations,
		Attestations: attestations,
	})
}

// ReadCertificate reads an encoded certificate from a trusted place, such as the journal. It checks the form,
// but no signature. Pairs has all pairs of the report, and Completed is zero. Errors wrap ErrRejected or
// ErrIgnored.
func ReadCertificate(domain signing.Domain, data []byte) (*Certificate, error) {
	m := new(wire.Report)
	if err := Decode(data, m, MaxReport); err != nil {
		return nil, err
	}
	r, err := readReport(domain, knownPairs{}, m, nil)
	if err != nil {
		return nil, err
	}
	r.computeAnswers(domain, knownPairs{})
	return &Certificate{Report: r, Pairs: slices.Clone(r.pairs)}, nil
}

// readReport validates the format of a report. It verifies no signature and does not call computeAnswers.
// Observations that equal those in verified are shared instead of parsed.
func readReport(
	domain signing.Domain, known knownPairs, m *wire.Report, verified map[signing.Address]*Observation,
) (*Report, error) {
	if !isAddress(m.GetProposer()) || len(m.GetPairs()) == 0 || len(m.GetObservations()) == 0 {
		return nil, rejected("form of a report")
	}
	// Rule 3.1: at most 31 observations and 31 attestations.
	if len(m.GetObservations()) > MaxSigners || len(m.GetAttestations()) > MaxSigners {
		return nil, rejected("form of a report")
	}
	observations, err := readObservations(domain, known, m.GetObservations(), verified)
	if err != nil {
		return nil, err
	}
	// Rule 4.2: its proposer is one of their observers.
	proposer := signing.Address(m.GetProposer())
	if !slices.ContainsFunc(observations, func(o *Observation) bool { return o.Observer == proposer }) {
		return nil, rejected("proposer without an observation")
	}
	attestations, err := readAttestations(m.GetAttestations())
	if err != nil {
		return nil, err
	}
	pairs, err := readPairs(m.GetPairs(), observations)
	if err != nil {
		return nil, err
	}
	return &Report{
		Attempt:      observations[0].Attempt,
		Proposer:     proposer,
		Observations: observations,
		Attestations: attestations,
		pairs:        known.reuse(pairs),
	}, nil
}

func readPairs(names []string, observations []*Observation) ([]price.Pair, error) {
	if !strictlyAscending(names) {
		return nil, rejected("order of a report's pairs")
	}
	pairs := make([]price.Pair, len(names))
	for i, name := range names {
		pairs[i] = price.Pair(name)
	}
	// Rule 4.2: each pair is in an observation, so it has the form of a pair too
	observed := make([]bool, len(pairs))
	for _, o := range observations {
		for i := range shared(pairs, o.Pairs) {
			observed[i] = true
		}
		if !slices.Contains(observed, false) {
			return pairs, nil
		}
	}
	return nil, rejected("pair that nobody observed")
}

func readObservations(
	domain signing.Domain, known knownPairs, list []*wire.Observation, verified map[signing.Address]*Observation,
) ([]*Observation, error) {
	observations := make([]*Observation, len(list))
	for i, m := range list {
		o, err := shareOrReadObservation(domain, known, m, verified)
		if err != nil {
			return nil, err
		}
		observations[i] = o
		// Rule 4.2: a report's observations have one round and attempt.
		if o.Attempt != observations[0].Attempt {
			return nil, rejected("report of several attempts")
		}
		// Rule 3.1: observations by observer; each once.
		if i > 0 && observations[i-1].Observer.Compare(o.Observer) >= 0 {
			return nil, rejected("order of a report's observations")
		}
	}
	return observations, nil
}

func shareOrReadObservation(
	domain signing.Domain, known knownPairs, m *wire.Observation, verified map[signing.Address]*Observation,
) (*Observation, error) {
	if isAddress(m.GetObserver()) {
		held := verified[signing.Address(m.GetObserver())]
		if held != nil && proto.Equal(held.message, m) {
			return held, nil
		}
	}
	return readObservation(domain, known, m)
}

func readAttestations(list []*wire.Attestation) ([]Attestation, error) {
	var attestations []Attestation
	for i, m := range list {
		// Rule 3.1: `root` is only there if an attestation travels alone.
		if !isAddress(m.GetSigner()) || !isSignature(m.GetSignature()) || len(m.GetRoot()) != 0 {
			return nil, rejected("form of a report's attestation")
		}
		a := Attestation{signing.Address(m.GetSigner()), signing.Signature(m.GetSignature())}
		// Rule 3.1: attestations by signer; each once.
		if i > 0 && attestations[i-1].Signer.Compare(a.Signer) >= 0 {
			return nil, rejected("order of a report's attestations")
		}
		attestations = append(attestations, a)
	}
	return attestations, nil
}

// verifySignatures checks every signature, unless the same bytes were verified for the same signer and digest
// before (rule 4.2). verified is the map that readReport was given.
func (r *Report) verifySignatures(domain signing.Domain, verified map[signing.Address]*Observation) error {
	for _, o := range r.Observations {
		if o == verified[o.Observer] {
			continue
		}
		if err := o.verifySignature(); err != nil {
			return err
		}
	}
	digest := PricesDigest(domain, r.Root)
	for _, a := range r.Attestations {
		if signing.Verify(digest, a.Signer, a.Signature) != nil {
			return rejected("signature of a report")
		}
	}
	return nil
}
