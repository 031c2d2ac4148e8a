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

// Observation has the prices that one node fetched in an attempt. It is never changed.
type Observation struct {
	Attempt
	Observer   signing.Address
	ObservedAt time.Time     // when its first price came, by its clock: UTC, whole milliseconds
	Pairs      []price.Pair  // ascending; shared with other observations
	Prices     []price.Price // one for each pair

	digest  signing.Digest
	message *wire.Observation
}

// Price returns the price of a pair. seen is false if the observer had none.
func (o *Observation) Price(pair price.Pair) (p price.Price, seen bool) {
	i, seen := slices.BinarySearch(o.Pairs, pair)
	if !seen {
		return price.Price{}, false
	}
	return o.Prices[i], true
}

// signObservation makes the observation of this node's quotes: at least one, and each pair once.
func signObservation(
	domain signing.Domain, known knownPairs, key signing.Key,
	a Attempt, observedAt time.Time, quotes []price.Quote,
) (*Observation, error) {
	self := key.Address()
	// Reading the message back ensures that this node publishes no form that its peers reject.
	o, err := readObservation(domain, known, &wire.Observation{
		Observer:   self[:],
		Round:      uint64(a.Round),
		Attempt:    a.Number,
		ObservedAt: uint64(observedAt.UnixMilli()),
		Prices:     writePrices(quotes),
		Signature:  make([]byte, len(signing.Signature{})), // set below: it needs the digest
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

// writePrices writes what readPrices reads.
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

// readObservation checks the form of an observation, but not its signature.
func readObservation(domain signing.Domain, known knownPairs, m *wire.Observation) (*Observation, error) {
	if !isAddress(m.GetObserver()) || !isSignature(m.GetSignature()) {
		return nil, rejected("form of an observation")
	}
	if m.GetObservedAt() > maxMillis || m.GetRound() > maxRound || proto.Size(m) > MaxObservation {
		return nil, rejected("form of an observation")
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

// readPrices reads one line for each pair, `ETH-USD 3280.25\n`, ascending by bytes, each pair once, at least
// one (rule 2.2).
func readPrices(text string) ([]price.Pair, []price.Price, error) {
	if !strings.HasSuffix(text, "\n") {
		return nil, nil, rejected("prices of an observation")
	}
	count := strings.Count(text, "\n")
	pairs := make([]price.Pair, 0, count)
	prices := make([]price.Price, 0, count)
	var previous price.Pair
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		pair, err := price.ParsePair(name)
		if err != nil || pair <= previous {
			return nil, nil, rejected("pairs of an observation")
		}
		p, err := price.ParseExact(value)
		if err != nil {
			return nil, nil, rejected("price of an observation")
		}
		pairs = append(pairs, pair)
		prices = append(prices, p)
		previous = pair
	}
	return pairs, prices, nil
}

// observationDigest returns what an observer signs. The observer's address is not part of it.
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
		return rejected("signature of an observation")
	}
	return nil
}
