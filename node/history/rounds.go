package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Query selects rounds. The zero value selects all that are remembered.
type Query struct {
	Pair  price.Pair       // only this pair; empty: all
	Round *consensus.Round // only this round
	ID    []byte           // only rounds with a price whose id has this prefix
	Limit int              // the most rounds to return; 0: no limit
}

// Round is what this node saw of a round.
type Round struct {
	Round     consensus.Round `json:"round"`             // unix seconds
	RoundTime consensus.Time  `json:"round_time"`        // the same
	Running   bool            `json:"running"`           // it is not over
	Quorum    int             `json:"quorum"`            // signatures that a price needs
	Prices    []Price         `json:"prices"`            // by pair: those of GP_PAIRS and of certificates
	Attempts  []Attempt       `json:"attempts"`          // those that this node knows of, ascending
	Sources   []PairSources   `json:"sources,omitempty"` // what this node's price sources answered, by pair
}

// Attempt is what this node saw of an attempt.
type Attempt struct {
	Number       uint64         `json:"attempt"`
	Start        consensus.Time `json:"start"`
	Observations []Observation  `json:"observations"` // by observer
	Proposals    []Proposal     `json:"proposals"`    // in the order in which they came
}

// Observation has the prices that a node saw.
type Observation struct {
	Observer     signing.Address `json:"observer"`
	ObservedTime consensus.Time  `json:"observed_time"` // by the observer's clock
	Prices       []ObservedPrice `json:"prices"`        // by pair
}

// ObservedPrice is what a node saw of a pair.
type ObservedPrice struct {
	Pair  price.Pair  `json:"pair"`
	Price price.Price `json:"price"`
	Far   bool        `json:"far,omitempty"` // the answer is further from it than GP_MAXDEVIATION
}

// Proposal is a report: an answer that a node proposed, and who signed it.
type Proposal struct {
	Proposer   signing.Address `json:"proposer"`
	Pairs      int             `json:"pairs"`
	Signatures []Signature     `json:"signatures"` // in the order in which they came, the proposer's first
	Certified  bool            `json:"certified"`  // by a quorum
}

// Signature says who signed a proposal, and when.
type Signature struct {
	Signer signing.Address `json:"signer"`
	After  *int64          `json:"after"` // arrival, in milliseconds into the attempt; null: unknown
}

// maxObserved bounds the result of Rounds: once it has this many observed prices, about 3 MiB of JSON, no
// further round is added.
const maxObserved = 40_000

// FromCertificates describes rounds from their certificates alone, the newest first. It is for rounds that
// only the journal still has. The policy has the roster and quorum of that time.
func FromCertificates(
	policy consensus.Policy, list []*consensus.Certificate, stored []StoredPrice, now time.Time,
) []Round {
	h := New(policy, signing.Address{}, 0)
	h.Certified(list)
	h.Stored(stored)
	return h.Rounds(nil, Query{}, now)
}

// Rounds returns the rounds that a query selects, the newest first. live are the running attempts, as
// Engine.Attempts returns them.
func (h *History) Rounds(live []consensus.AttemptState, q Query, now time.Time) []Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	rounds := []Round{}
	observed := 0
	remaining := h.attemptsWith(live)
	for len(remaining) > 0 && observed < maxObserved {
		if q.Limit != 0 && len(rounds) >= q.Limit {
			break
		}
		newest := remaining[len(remaining)-1].Round
		attempts := inRound(remaining, newest)
		remaining = remaining[:len(remaining)-len(attempts)]
		if !q.matches(attempts) {
			continue
		}
		round := h.describeRound(attempts, q.Pair, now)
		rounds = append(rounds, round)
		observed += round.observedPrices()
	}
	return rounds
}

// attemptsWith returns the remembered attempts merged with the running ones. The History does not change.
func (h *History) attemptsWith(live []consensus.AttemptState) []*attempt {
	all := slices.Clone(h.attempts)
	for _, state := range live {
		i, found := slices.BinarySearchFunc(all, state.Attempt, compareAttempt)
		if !found {
			all = slices.Insert(all, i, &attempt{Attempt: state.Attempt, state: state})
			continue
		}
		copied := *all[i]
		copied.state = state
		all[i] = &copied
	}
	return all
}

// matches reports whether the query selects the round that has these attempts.
func (q *Query) matches(attempts []*attempt) bool {
	if q.Round != nil && *q.Round != attempts[0].Round {
		return false
	}
	if len(q.ID) == 0 {
		return true
	}
	return slices.ContainsFunc(attempts, func(a *attempt) bool { return a.hasID(q.ID) })
}

// observedPrices returns how much the round counts towards maxObserved.
func (r *Round) observedPrices() int {
	count := len(r.Sources)
	for _, a := range r.Attempts {
		for _, o := range a.Observations {
			count += len(o.Prices)
		}
	}
	return count
}

// describeRound turns the attempts of one round into a Round. If only is set, other pairs are left out.
func (h *History) describeRound(attempts []*attempt, only price.Pair, now time.Time) Round {
	round := attempts[0].Round
	running := now.Before(round.Start().Add(h.policy.Interval))

	prices := []Price{}
	answers := map[price.Pair]price.Price{}
	for _, pair := range h.pairsOf(attempts) {
		if only != "" && pair != only {
			continue
		}
		p := h.describePrice(attempts, pair, running)
		prices = append(prices, p)
		if p.Price != nil {
			answers[pair] = *p.Price
		}
	}
	var described []Attempt
	for _, a := range attempts {
		described = append(described, h.describeAttempt(a, only, answers))
	}
	return Round{
		Round:     round,
		RoundTime: consensus.Time{Time: round.Start()},
		Running:   running,
		Quorum:    h.policy.In(round).Quorum,
		Prices:    prices,
		Attempts:  described,
		Sources:   h.describeSources(attempts, only),
	}
}

// pairsOf returns the pairs of GP_PAIRS and of the attempts' certificates, ascending.
func (h *History) pairsOf(attempts []*attempt) []price.Pair {
	pairs := slices.Clone(h.policy.Pairs)
	for _, a := range attempts {
		for _, c := range a.certificates {
			pairs = append(pairs, c.Pairs...)
		}
	}
	slices.Sort(pairs)
	return slices.Compact(pairs)
}

// describeAttempt says who observed, proposed and signed. answers has the certified prices of the round.
func (h *History) describeAttempt(a *attempt, only price.Pair, answers map[price.Pair]price.Price) Attempt {
	start, _, _ := h.policy.Times(a.Attempt)
	observations := []Observation{}
	for _, o := range a.observations() {
		observations = append(observations, h.describeObservation(o, only, answers))
	}
	proposals := []Proposal{}
	for _, p := range a.proposals() {
		proposals = append(proposals, Proposal{
			Proposer:   p.Proposer,
			Pairs:      len(p.Answers),
			Signatures: describeSignatures(p.Signed, start),
			Certified:  a.certifies(p.Root) || len(p.Signed) >= h.policy.In(a.Round).Quorum,
		})
	}
	return Attempt{
		Number:       a.Number,
		Start:        consensus.Time{Time: start},
		Observations: observations,
		Proposals:    proposals,
	}
}

func (h *History) describeObservation(
	o *consensus.Observation, only price.Pair, answers map[price.Pair]price.Price,
) Observation {
	prices := []ObservedPrice{}
	for i, pair := range o.Pairs {
		if only != "" && pair != only {
			continue
		}
		answer, has := answers[pair]
		far := has && !answer.Within(o.Prices[i], h.policy.MaxDeviation)
		prices = append(prices, ObservedPrice{Pair: pair, Price: o.Prices[i], Far: far})
	}
	return Observation{Observer: o.Observer, ObservedTime: consensus.Time{Time: o.ObservedAt}, Prices: prices}
}

func describeSignatures(signed []consensus.Signed, start time.Time) []Signature {
	var signatures []Signature
	for _, s := range signed {
		var after *int64
		if !s.At.IsZero() {
			after = new(s.At.Sub(start).Milliseconds())
		}
		signatures = append(signatures, Signature{Signer: s.Signer, After: after})
	}
	return signatures
}
