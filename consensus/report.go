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

// Report contains observations from one attempt and the medians computed from them. It is immutable.
type Report struct {
	Attempt
	Proposer     signing.Address
	Observations []*Observation // sorted by observer
	Attestations []Attestation  // sorted by signer
	Answers      []Answer       // sorted by pair
	ObservedAt   time.Time      // lower median of the observation times
	Root         signing.Digest // Merkle root that attestations sign; see PricesDigest

	pairs []price.Pair // the pairs in Answers
	tree  signing.Tree
}

// Answer is the median price of one pair in a report.
type Answer struct {
	ID              signing.Digest
	Pair            price.Pair
	Price           price.Price // lower median of the pair's observed prices
	Lowest, Highest price.Price // range of the observed prices
	Observers       int         // number of observations that include the pair
}

// Attestation is a member's signature over a report's Merkle root.
type Attestation struct {
	Signer    signing.Address   `json:"signer"`
	Signature signing.Signature `json:"signature"`
}

// Certificate is a report attested by a quorum. Anyone who knows the roster can use it to verify the report's
// medians.
type Certificate struct {
	*Report
	// Pairs lists, in sorted order, the pairs that this certificate closed on this node. It can be a subset
	// of the report's pairs, because the first certificate for a pair and round wins (rule 4.11).
	Pairs []price.Pair
	// Completed is when the last attestation arrived, by the local clock, in UTC and truncated to
	// milliseconds. For a certificate fetched from a peer, it is capped at the latest possible signing time
	// (rule 7.3).
	Completed time.Time
}

// computeAnswers derives Answers, ObservedAt and Root from the report's observations and pairs. The result
// does not depend on local settings (rule 2.3), so every node computes the same root. The hashing here is
// expensive with many pairs.
func (r *Report) computeAnswers(domain signing.Domain, known knownPairs) {
	r.ObservedAt = medianTime(r.Observations)
	r.Answers = make([]Answer, 0, len(r.pairs))
	for pair, seen := range pricesByPair(r.Observations, r.pairs) {
		median := price.LowerMedian(seen) // rule 2.3; also sorts seen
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

	// Rule 2.4: the leaves are the IDs of the medians in pair order, followed by the Inputs digest.
	r.tree = signing.NewTree(append(ids, inputsDigest(domain, r.Observations)))
	r.Root = r.tree.Root()
}

// medianTime returns the lower median of the observation times (rule 2.3).
func medianTime(observations []*Observation) time.Time {
	times := make([]time.Time, len(observations))
	for i, o := range observations {
		times[i] = o.ObservedAt
	}
	slices.SortFunc(times, time.Time.Compare)
	return times[(len(times)-1)/2]
}

// pricesByPair yields each pair with its observed prices. The pairs must be sorted, so that one pass over
// each observation is enough. The price slice is reused between iterations.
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

// answerID returns the EIP-712 digest that identifies a median and its row.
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

// inputsDigest commits to the observations' prices and times, but not to their observers or signatures.
func inputsDigest(domain signing.Domain, observations []*Observation) signing.Digest {
	digests := make([]byte, 0, len(observations)*len(signing.Digest{}))
	for _, o := range observations {
		digests = append(digests, o.digest[:]...)
	}
	return domain.Digest("Inputs(bytes32[] observations)", signing.Word(crypto.Keccak256Hash(digests)))
}

// PricesDigest returns the EIP-712 digest that the proposer and co-signers sign for a Merkle root.
func PricesDigest(domain signing.Domain, root signing.Digest) signing.Digest {
	return domain.Digest("Prices(bytes32 root)", signing.Word(root))
}

// withAttestations returns a copy of the report with the given attestations, since the original may be
// shared.
func (r *Report) withAttestations(attestations []Attestation) *Report {
	signed := *r
	signed.Attestations = attestations
	return &signed
}

// Answer returns the median for a pair, or nil if the report does not include the pair.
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

// disagrees reports whether more than half of the report's medians differ from the observation's prices by
// more than maxDeviation, in parts per million. Only pairs present in both are compared (rule 4.10).
func (r *Report) disagrees(o *Observation, maxDeviation uint64) bool {
	var both, beyond int
	next := 0 // index into o.Pairs, which is sorted like r.Answers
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

// Encode returns the report in wire format, which is also how the journal stores it.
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

// ReadCertificate decodes a certificate from a trusted source, such as the journal. It validates the format
// but does not verify signatures. In the result, Pairs lists all of the report's pairs and Completed is zero.
// Errors wrap ErrRejected or ErrIgnored.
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

// readReport parses and validates a report. It does not verify signatures or call computeAnswers. An
// observation that is identical to one in verified is reused instead of being parsed again.
func readReport(
	domain signing.Domain, known knownPairs, m *wire.Report, verified map[signing.Address]*Observation,
) (*Report, error) {
	if !isAddress(m.GetProposer()) || len(m.GetPairs()) == 0 || len(m.GetObservations()) == 0 {
		return nil, rejected("malformed report")
	}
	// Rule 3.1: at most 31 observations and 31 attestations.
	if len(m.GetObservations()) > MaxSigners || len(m.GetAttestations()) > MaxSigners {
		return nil, rejected("malformed report")
	}
	observations, err := readObservations(domain, known, m.GetObservations(), verified)
	if err != nil {
		return nil, err
	}
	// Rule 4.2: the report must include its proposer's observation.
	proposer := signing.Address(m.GetProposer())
	if !slices.ContainsFunc(observations, func(o *Observation) bool { return o.Observer == proposer }) {
		return nil, rejected("report is missing its proposer's observation")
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
		return nil, rejected("report's pairs are not sorted and unique")
	}
	pairs := make([]price.Pair, len(names))
	for i, name := range names {
		pairs[i] = price.Pair(name)
	}
	// Rule 4.2: every pair must appear in an observation. This also ensures that its name is well formed.
	observed := make([]bool, len(pairs))
	for _, o := range observations {
		for i := range commonIndexes(pairs, o.Pairs) {
			observed[i] = true
		}
		if !slices.Contains(observed, false) {
			return pairs, nil
		}
	}
	return nil, rejected("report has a pair that is in none of its observations")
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
		// Rule 4.2: all observations must be from the same round and attempt.
		if o.Attempt != observations[0].Attempt {
			return nil, rejected("report mixes observations from different attempts")
		}
		// Rule 3.1: observations are sorted by observer, with no duplicates.
		if i > 0 && observations[i-1].Observer.Compare(o.Observer) >= 0 {
			return nil, rejected("report's observations are not sorted and unique")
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
		// Rule 3.1: only a standalone attestation has a root.
		if !isAddress(m.GetSigner()) || !isSignature(m.GetSignature()) || len(m.GetRoot()) != 0 {
			return nil, rejected("malformed attestation in report")
		}
		a := Attestation{signing.Address(m.GetSigner()), signing.Signature(m.GetSignature())}
		// Rule 3.1: attestations are sorted by signer, with no duplicates.
		if i > 0 && attestations[i-1].Signer.Compare(a.Signer) >= 0 {
			return nil, rejected("report's attestations are not sorted and unique")
		}
		attestations = append(attestations, a)
	}
	return attestations, nil
}

// verifySignatures verifies the report's observations and attestations, skipping observations that were
// already verified (rule 4.2). verified must be the map that was passed to readReport.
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
			return rejected("invalid attestation signature in report")
		}
	}
	return nil
}
