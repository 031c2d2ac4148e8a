package history

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// Query filters rounds. The zero value matches every round in memory.
type Query struct {
	Pair  price.Pair       // only this pair; empty for all
	Round *consensus.Round // only this round
	ID    []byte           // only rounds that contain a price with this ID prefix
	Limit int              // maximum number of rounds; 0 for no limit
}

// Round is this node's view of a round.
type Round struct {
	Round     consensus.Round       `json:"round"`             // start time in Unix seconds
	RoundTime consensus.Time        `json:"round_time"`        // start time
	Running   bool                  `json:"running"`           // the round is still in progress
	Quorum    int                   `json:"quorum"`            // signatures required
	Prices    []Price               `json:"prices"`            // configured and certified pairs, sorted
	Attempts  []Attempt             `json:"attempts"`          // attempts seen by this node, in order
	Sources   []sources.PairSources `json:"sources,omitempty"` // this node's source responses, by pair
}

// Attempt is this node's view of an attempt.
type Attempt struct {
	Number       uint64         `json:"attempt"`
	Start        consensus.Time `json:"start"`
	Observations []Observation  `json:"observations"` // sorted by observer
	Proposals    []Proposal     `json:"proposals"`    // in arrival order

	Verdicts []agreement.Verdict `json:"-"` // of the pairs that the attempt was about, sorted
}

// Observation holds the prices that one node observed.
type Observation struct {
	Observer     signing.Address `json:"observer"`
	ObservedTime consensus.Time  `json:"observed_time"` // by the observer's clock
	Prices       []ObservedPrice `json:"prices"`        // sorted by pair
}

// ObservedPrice is one node's price for one pair.
type ObservedPrice struct {
	Pair  price.Pair  `json:"pair"`
	Price price.Price `json:"price"`
	Far   bool        `json:"far,omitempty"` // more than GP_MAXDEVIATION from the median
}

// Proposal summarizes a proposed report and its signatures.
type Proposal struct {
	Proposer   signing.Address `json:"proposer"`
	Pairs      int             `json:"pairs"`
	Signatures []Signature     `json:"signatures"` // in arrival order, starting with the proposer
	Certified  bool            `json:"certified"`  // signed by a quorum
}

// Signature records who signed a proposal, and when.
type Signature struct {
	Signer signing.Address `json:"signer"`
	After  *int64          `json:"after"` // arrival time in ms since the attempt started; null if unknown
}

// maxObserved limits the size of a Rounds result. No more rounds are added once it contains this many
// observed prices, which is about 3 MiB of JSON.
const maxObserved = 40_000

// FromCertificates reconstructs rounds from their certificates, newest first. It is for rounds that are in
// the journal but not in memory. policy must contain the roster and quorum that applied to those rounds. If
// only is set, other pairs are omitted.
func FromCertificates(
	policy consensus.Policy, list []*consensus.Certificate, stored []StoredPrice, only price.Pair, now time.Time,
) []Round {
	h := NewWithClock(policy, signing.Address{}, func() time.Time { return now })
	h.unwitnessed = true
	for _, c := range list {
		if !h.hasCertificate(c) {
			h.addCertificate(c) // unlike Certified, it discards no round that is in the future
		}
	}
	h.Stored(stored)
	return h.Rounds(nil, Query{Pair: only}, now)
}

// Rounds returns the rounds that match q, newest first. live holds the attempts in progress, as returned by
// Engine.Attempts. Regardless of q.Limit, no more rounds are added once the result contains 40,000 observed
// prices.
func (h *History) Rounds(live []consensus.AttemptState, q Query, now time.Time) []Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	rounds := []Round{}
	observed := 0
	remaining := h.attemptsWith(live, 0)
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

// attemptsWith returns the recorded attempts from a round on, merged with live. It doesn't modify the History.
func (h *History) attemptsWith(live []consensus.AttemptState, from consensus.Round) []*attempt {
	first, _ := slices.BinarySearchFunc(h.attempts, consensus.Attempt{Round: from}, compareAttempt)
	all := slices.Clone(h.attempts[first:])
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

// matches reports whether q matches the round that the attempts belong to.
func (q *Query) matches(attempts []*attempt) bool {
	if q.Round != nil && *q.Round != attempts[0].Round {
		return false
	}
	if len(q.ID) == 0 {
		return true
	}
	return slices.ContainsFunc(attempts, func(a *attempt) bool { return a.hasID(q.ID) })
}

// observedPrices returns the round's size as measured against maxObserved.
func (r *Round) observedPrices() int {
	count := len(r.Sources)
	for _, a := range r.Attempts {
		for _, o := range a.Observations {
			count += len(o.Prices)
		}
	}
	return count
}

// describeRound builds a Round from its attempts. If only is set, other pairs are omitted.
func (h *History) describeRound(attempts []*attempt, only price.Pair, now time.Time) Round {
	round := attempts[0].Round
	running := now.Before(round.Start().Add(h.policy.Interval))

	pairs := h.pairsOf(attempts)
	if only != "" {
		pairs = slices.DeleteFunc(pairs, func(pair price.Pair) bool { return pair != only })
	}
	var described []Attempt
	best, each := h.judgeRound(attempts, pairs, now)
	for i, a := range attempts {
		if i == 0 || only == "" || len(each[i]) > 0 { // otherwise the attempt was for other pairs
			described = append(described, h.describeAttempt(a, only, each[i]))
		}
	}
	prices := make([]Price, len(pairs))
	for i := range prices {
		prices[i] = h.describePrice(attempts, &best[i], running)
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

// pairsOf returns the sorted union of GP_PAIRS and the pairs in the attempts' certificates.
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

// describeAttempt builds an Attempt. If only is set, it omits other pairs' prices and proposals.
func (h *History) describeAttempt(a *attempt, only price.Pair, verdicts []agreement.Verdict) Attempt {
	start, _, _ := h.policy.Times(a.Attempt)
	observations := []Observation{}
	for _, o := range a.observations() {
		described := describeObservation(o, only, verdicts)
		if a.Number == 0 || only == "" || len(described.Prices) > 0 { // otherwise the member retried other pairs
			observations = append(observations, described)
		}
	}
	proposals := []Proposal{}
	for _, p := range a.proposals() {
		if only != "" && p.Answer(only) == nil {
			continue
		}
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
		Verdicts:     verdicts,
	}
}

func describeObservation(o *consensus.Observation, only price.Pair, verdicts []agreement.Verdict) Observation {
	prices := []ObservedPrice{}
	for i, pair := range o.Pairs {
		if only != "" && pair != only {
			continue
		}
		v := agreement.Find(verdicts, pair)
		far := v != nil && v.Of(o.Observer).IsOutlier()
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
