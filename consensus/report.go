package consensus

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/signing"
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
	// Pairs are the pairs that it closed on this node, ascending: "For a pair and round the first certificate
	// that a node has counts".
	Pairs []price.Pair
	// Completed is when its last attestation came, by this node's clock: UTC, whole milliseconds. For a
	// fetched certificate it is the end of the attempt at the latest.
	Completed time.Time
}

// computeAnswers sets what follows from a report's observations and pairs: Answers, ObservedAt and Root.
// "No setting of a node plays a part", so all nodes compute the same root. Its hashes are most of the work of
// a large round.
func (r *Report) computeAnswers(domain signing.Domain, known knownPairs) {
	r.ObservedAt = medianTime(r.Observations)
	r.Answers = make([]Answer, 0, len(r.pairs))
	for pair, seen := range pricesByPair(r.Observations, r.pairs) {
		median := price.LowerMedian(seen) // "The price of a pair is the lower median"; it sorts them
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

	// "An answer's root is that of its ids, in the order of pairs, and as the last leaf the digest of its
	// Inputs"
	r.tree = signing.NewTree(append(ids, inputsDigest(domain, r.Observations)))
	r.Root = r.tree.Root()
}

// medianTime returns "the lower median of the times of all observations in the report".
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
// million, from the prices of an observation; "a pair that it lacks does not count".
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
