package consensus

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// Observation contains the prices that one node fetched in an attempt. It is immutable.
type Observation struct {
	Attempt
	Observer   signing.Address
	ObservedAt time.Time     // when the observer received its first price: UTC, whole milliseconds
	Pairs      []price.Pair  // sorted; may be shared with other observations
	Prices     []price.Price // parallel to Pairs

	digest  signing.Digest
	message *wire.Observation
}

// Price returns the observed price of a pair. seen is false if the observation does not include the pair.
func (o *Observation) Price(pair price.Pair) (p price.Price, seen bool) {
	i, seen := slices.BinarySearch(o.Pairs, pair)
	if !seen {
		return price.Price{}, false
	}
	return o.Prices[i], true
}

// signObservation builds and signs this node's observation. quotes must be non-empty, with no duplicate
// pairs.
func signObservation(
	domain signing.Domain, known knownPairs, key signing.Key,
	a Attempt, observedAt time.Time, quotes []price.Quote,
) (*Observation, error) {
	self := key.Address()
	// Parsing the message ensures that this node never publishes something its peers would reject as
	// malformed.
	o, err := readObservation(domain, known, &wire.Observation{
		Observer:   self[:],
		Round:      uint64(a.Round),
		Attempt:    a.Number,
		ObservedAt: uint64(observedAt.UnixMilli()),
		Prices:     writePrices(quotes),
		Signature:  make([]byte, len(signing.Signature{})), // placeholder until the digest is known
	})
	if err != nil {
		return nil, err
	}
	signature, err := key.Sign(o.digest)
	if err != nil {
		return nil, err
	}
	o.message.Signature = signature[:]
	return o, nil
}

// writePrices encodes quotes in the format that readPrices parses.
func writePrices(quotes []price.Quote) string {
	ascending := make([]*price.Quote, len(quotes))
	for i := range quotes {
		ascending[i] = &quotes[i]
	}
	slices.SortFunc(ascending, func(a, b *price.Quote) int { return cmp.Compare(a.Pair, b.Pair) })
	text := make([]byte, 0, len(quotes)*bytesPerPrice)
	for _, q := range ascending {
		text = append(text, q.Pair...)
		text = append(text, ' ')
		text = q.Price.AppendText(text)
		text = append(text, '\n')
	}
	return string(text)
}

// readObservation parses and validates an observation, but does not verify its signature.
func readObservation(domain signing.Domain, known knownPairs, m *wire.Observation) (*Observation, error) {
	if !isAddress(m.GetObserver()) || !isSignature(m.GetSignature()) {
		return nil, rejected("malformed observation")
	}
	if m.GetObservedAt() > maxMillis || m.GetRound() > maxRound || proto.Size(m) > MaxObservation {
		return nil, rejected("malformed observation")
	}
	pairs, prices, err := readPrices(m.GetPrices())
	if err != nil {
		return nil, err
	}
	a := Attempt{Round(m.GetRound()), m.GetAttempt()}
	return &Observation{
		Attempt:    a,
		Observer:   signing.Address(m.GetObserver()),
		ObservedAt: time.UnixMilli(int64(m.GetObservedAt())).UTC(),
		Pairs:      known.reuse(pairs),
		Prices:     prices,
		digest:     observationDigest(domain, a, m.GetObservedAt(), m.GetPrices()),
		message:    m,
	}, nil
}

// readPrices parses one or more lines such as "ETH-USD 3280.25\n". The pairs must be in bytewise order with
// no duplicates (rule 2.2).
func readPrices(text string) ([]price.Pair, []price.Price, error) {
	if !strings.HasSuffix(text, "\n") {
		return nil, nil, rejected("observation's prices do not end with a newline")
	}
	count := strings.Count(text, "\n")
	pairs := make([]price.Pair, 0, count)
	prices := make([]price.Price, 0, count)
	var previous price.Pair
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		pair, err := price.ParsePair(name)
		if err != nil || pair <= previous {
			return nil, nil, rejected("invalid or out-of-order pair in observation")
		}
		p, err := price.ParseExact(value)
		if err != nil {
			return nil, nil, rejected("invalid price in observation")
		}
		pairs = append(pairs, pair)
		prices = append(prices, p)
		previous = pair
	}
	return pairs, prices, nil
}

// observationDigest returns the digest that an observer signs. It does not include the observer's address.
func observationDigest(domain signing.Domain, a Attempt, observedAt uint64, prices string) signing.Digest {
	return domain.Digest(
		"Observation(uint64 round,uint64 attempt,uint64 observedAt,string prices)",
		signing.UintWord(uint64(a.Round)),
		signing.UintWord(a.Number),
		signing.UintWord(observedAt),
		signing.StringWord(prices),
	)
}

func (o *Observation) verifySignature() error {
	if signing.Verify(o.digest, o.Observer, signing.Signature(o.message.GetSignature())) != nil {
		return rejected("invalid observation signature")
	}
	return nil
}
