package history

import (
	"bytes"
	"fmt"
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
	ID    []byte           // only rounds with a price whose id begins so
	Limit int              // at most so many rounds; 0: no limit
}

// Round is what this node saw of a round.
type Round struct {
	Round     consensus.Round `json:"round"`             // unix seconds
	RoundTime consensus.Time  `json:"round_time"`        // the same
	Running   bool            `json:"running"`           // it is not over
	Quorum    int             `json:"quorum"`            // signatures that a price needs
	Prices    []Price         `json:"prices"`            // by pair: those of GP_PAIRS and of certificates
	Attempts  []Attempt       `json:"attempts"`          // those of which this node saw something, the first one first
	Sources   []PairSources   `json:"sources,omitempty"` // what this node's price sources answered, by pair
}

// State is how far the price of a pair and round has come.
type State string

// The states.
const (
	Stored    State = "stored"    // its row is in the price store
	Certified State = "certified" // a quorum signed it; it waits to be stored
	Open      State = "open"      // there is none yet, but the round is not over
	Quiet     State = "quiet"     // none was needed: the price did not move since the last certificate
	Missing   State = "missing"   // there is none
)

// Price is the answer of a round for a pair. Price, Lowest, Highest and ID are nil if there is none.
type Price struct {
	Pair      price.Pair       `json:"pair"`
	Price     *price.Price     `json:"price"`
	Lowest    *price.Price     `json:"lowest"` // of the observations, as Highest
	Highest   *price.Price     `json:"highest"`
	ID        *signing.Digest  `json:"id"`
	Observers int              `json:"observers"` // observations that had the pair
	Signers   int              `json:"signers"`
	State     State            `json:"state"`
	StoredBy  *signing.Address `json:"stored_by,omitempty"` // who says so; absent: this node saw the row itself
	Reason    string           `json:"reason,omitempty"`    // why there is no price, in plain words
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
	After  *int64          `json:"after"` // milliseconds from the attempt's start until it came here; null: not known
}

// maxObserved bounds an answer: no further round is added to one that has so many observed prices, which are about 3
// MiB of JSON.
const maxObserved = 40_000

// FromCertificates returns the rounds, newest first, of which only the journal's certificates are left. The policy
// has the roster and quorum of that time.
func FromCertificates(
	policy consensus.Policy, list []*consensus.Certificate, stored []StoredPrice, now time.Time,
) []Round {
	h := New(policy, signing.Address{}, 0)
	h.Certified(list)
	h.Stored(stored)
	return h.Rounds(nil, Query{}, now)
}

// Rounds returns the rounds of a query, the newest first. live are the attempts of the present, as Engine.Attempts
// returns them.
func (h *History) Rounds(live []consensus.AttemptState, q Query, now time.Time) []Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := slices.Clone(h.attempts)
	for _, state := range live {
		i, held := slices.BinarySearchFunc(all, state.Attempt, compareAttempt)
		if !held {
			all = slices.Insert(all, i, &attempt{Attempt: state.Attempt})
		}
		running := *all[i]
		running.state = state
		all[i] = &running
	}
	rounds, observed := []Round{}, 0
	for len(all) > 0 && (q.Limit == 0 || len(rounds) < q.Limit) && observed < maxObserved {
		round := inRound(all, all[len(all)-1].Round)
		all = all[:len(all)-len(round)]
		if !q.matches(round) {
			continue
		}
		r := h.describe(round, q.Pair, now)
		rounds, observed = append(rounds, r), observed+len(r.Sources)
		for _, a := range r.Attempts {
			for _, o := range a.Observations {
				observed += len(o.Prices)
			}
		}
	}
	return rounds
}

func (q *Query) matches(round []*attempt) bool {
	return (q.Round == nil || *q.Round == round[0].Round) &&
		(len(q.ID) == 0 || slices.ContainsFunc(round, func(a *attempt) bool { return a.hasID(q.ID) }))
}

// hasID reports whether a price of the attempt has an id that begins so.
func (a *attempt) hasID(prefix []byte) bool {
	for _, s := range a.stored {
		if s.Row != nil && bytes.HasPrefix(s.Row.ID[:], prefix) {
			return true
		}
	}
	return slices.ContainsFunc(a.proposals(), func(p consensus.ProposalState) bool {
		return slices.ContainsFunc(p.Answers, func(a consensus.Answer) bool { return bytes.HasPrefix(a.ID[:], prefix) })
	})
}

// observations returns one observation of each observer, by address: the one that the node received, or else
// the one in a certificate. A fetched certificate may have observers that are not in this node's roster.
func (a *attempt) observations() []*consensus.Observation {
	list := slices.Clone(a.state.Observations)
	for _, c := range a.certificates {
		list = append(list, c.Observations...)
	}
	slices.SortStableFunc(list, func(x, y *consensus.Observation) int { return x.Observer.Compare(y.Observer) })
	return slices.CompactFunc(list, func(x, y *consensus.Observation) bool { return x.Observer == y.Observer })
}

// describe returns a round in the words of the API. pair is the only one that is wanted; empty: all.
func (h *History) describe(attempts []*attempt, pair price.Pair, now time.Time) Round {
	r := Round{
		Round: attempts[0].Round, RoundTime: consensus.Time{Time: attempts[0].Round.Start()}, Quorum: h.policy.Quorum,
		Running: now.Before(attempts[0].Round.Start().Add(h.policy.Interval)), Prices: []Price{},
	}
	pairs := slices.Clone(h.policy.Pairs)
	for _, a := range attempts {
		for _, c := range a.certificates {
			pairs = append(pairs, c.Pairs...)
		}
	}
	slices.Sort(pairs)
	answers := map[price.Pair]price.Price{}
	for _, p := range slices.Compact(pairs) {
		if pair != "" && p != pair {
			continue
		}
		shown := h.price(attempts, p, r.Running)
		if shown.Price != nil {
			answers[p] = *shown.Price
		}
		r.Prices = append(r.Prices, shown)
	}
	for _, a := range attempts {
		start, _, _ := h.policy.Times(a.Attempt)
		shown := Attempt{
			Number: a.Number, Start: consensus.Time{Time: start}, Observations: []Observation{}, Proposals: h.proposals(a, start),
		}
		for _, o := range a.observations() {
			shown.Observations = append(shown.Observations, h.observation(o, pair, answers))
		}
		r.Attempts = append(r.Attempts, shown)
	}
	r.Sources = h.pairSources(attempts, pair)
	return r
}

// price returns how far a pair has come in a round.
func (h *History) price(attempts []*attempt, pair price.Pair, running bool) Price {
	i := slices.IndexFunc(attempts, func(a *attempt) bool { return a.certificate(pair) != nil })
	if i < 0 {
		p := Price{Pair: pair, State: Missing, Reason: h.reason(attempts, pair)}
		if running {
			p.State = Open
		}
		for _, a := range attempts {
			if i := slices.IndexFunc(a.state.Quiet, func(q consensus.Quiet) bool { return q.Pair == pair }); i >= 0 {
				last := a.state.Quiet[i].Last
				p.State, p.Reason = Quiet, fmt.Sprintf("within %g %% of %s, signed at %s",
					float64(h.policy.DeviationThreshold)/1e4, last.Price, last.Round.Start().Format(time.TimeOnly))
			}
		}
		return p
	}
	answer := attempts[i].answer(h.policy.Network, pair)
	row := &answer.row
	p := Price{
		Pair: pair, Price: &row.Price, Lowest: &row.Lowest, Highest: &row.Highest, ID: &row.ID, Observers: row.Observers,
		Signers: len(row.SignData), State: Certified,
	}
	if answer.stored {
		s := attempts[i].stored[pair]
		p.State = Stored
		if s.By != (signing.Address{}) {
			p.StoredBy = &s.By
		}
	}
	return p
}

// reason says why a pair has no certificate, by the last attempt in which somebody observed the pair.
func (h *History) reason(attempts []*attempt, pair price.Pair) string {
	for _, a := range slices.Backward(attempts) {
		var seen []price.Price
		for _, o := range a.state.Observations {
			if p, has := o.Price(pair); has {
				seen = append(seen, p)
			}
		}
		if len(seen) > 0 {
			return h.shortage(a, pair, seen)
		}
	}
	return "no node saw a price, as far as this node knows"
}

// shortage says what an attempt lacked for a certificate of a pair. seen are the prices that were observed.
func (h *History) shortage(a *attempt, pair price.Pair, seen []price.Price) string {
	quorum, median, agree, signed := h.policy.Quorum, price.LowerMedian(seen), 0, 0
	for _, p := range seen {
		if median.Within(p, h.policy.MaxDeviation) {
			agree++
		}
	}
	for _, p := range a.state.Proposals {
		if p.Answer(pair) != nil {
			signed = max(signed, len(p.Signed))
		}
	}
	switch {
	case len(seen) < quorum:
		return fmt.Sprintf("only %d of the nodes saw a price, %d are needed", len(seen), quorum)
	case agree < quorum:
		return fmt.Sprintf("%d of %d observations agree, %d are needed", agree, len(seen), quorum)
	case signed == 0:
		return fmt.Sprintf("%d of %d observations agree, but no node has proposed it", agree, len(seen))
	case signed >= quorum:
		return "a quorum signed it, but this node has not saved it"
	}
	return fmt.Sprintf("only %d of the %d needed signatures came", signed, quorum)
}

// observation returns what a node saw. answers has the prices of the round.
func (h *History) observation(
	o *consensus.Observation, pair price.Pair, answers map[price.Pair]price.Price,
) Observation {
	shown := Observation{Observer: o.Observer, ObservedTime: consensus.Time{Time: o.ObservedAt}, Prices: []ObservedPrice{}}
	for i, p := range o.Pairs {
		if pair != "" && p != pair {
			continue
		}
		answer, has := answers[p]
		far := has && !answer.Within(o.Prices[i], h.policy.MaxDeviation)
		shown.Prices = append(shown.Prices, ObservedPrice{Pair: p, Price: o.Prices[i], Far: far})
	}
	return shown
}

// proposals returns what was proposed in an attempt.
func (h *History) proposals(a *attempt, start time.Time) []Proposal {
	proposals := []Proposal{}
	for _, p := range a.proposals() {
		certified := slices.ContainsFunc(a.certificates, func(c *consensus.Certificate) bool { return c.Root == p.Root })
		shown := Proposal{
			Proposer: p.Proposer, Pairs: len(p.Answers), Certified: certified || len(p.Signed) >= h.policy.Quorum,
		}
		for _, s := range p.Signed {
			signature := Signature{Signer: s.Signer}
			if !s.At.IsZero() {
				signature.After = new(s.At.Sub(start).Milliseconds())
			}
			shown.Signatures = append(shown.Signatures, signature)
		}
		proposals = append(proposals, shown)
	}
	return proposals
}
