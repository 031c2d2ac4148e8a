package consensus

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// turnLength is how long a turn lasts, in stages: "turn k, from 0, begins 4 k S later".
const turnLength = 4

// Step is what follows from what the node holds.
type Step struct {
	Reports      [][]byte       // to publish on the topic reports
	Attestations [][]byte       // to publish on the topic attestations
	Certificates []*Certificate // complete since the last Step: to be kept on disk before they are reported
	Ended        []AttemptState // attempts that the engine has just forgotten
	Next         time.Time      // when to call Step again if nothing is received or observed before; zero: only then
}

// Step proposes and co-signs if it is time. writable says that the journal takes certificates; without it the node does
// not co-sign.
func (e *Engine) Step(now time.Time, writable bool) (Step, error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	var s Step
	e.forget(now, &s)
	for _, t := range e.sortedAttempts() {
		// "A node without an observation of its own neither proposes nor co-signs", and "After an attempt's end nobody
		// proposes or co-signs in it."
		if t.held[e.self] == nil || t.timer.IsZero() || !now.Before(t.end) {
			continue
		}
		if s.isTime(now, e.proposes(t)) {
			if err := e.propose(now, t, &s); err != nil {
				return s, err
			}
		}
		for _, proposer := range t.order {
			p := t.proposals[proposer]
			if p != nil && writable && s.isTime(now, e.cosigns(now, t, p)) { // "its journal takes certificates"
				if err := e.cosign(now, p, &s); err != nil {
					return s, err
				}
			}
		}
	}
	s.Certificates, e.complete = e.complete, nil
	return s, nil
}

// isTime reports whether it is time for something. If that comes later, Next is then at the latest. Zero: never.
func (s *Step) isTime(now, at time.Time) bool {
	if now.Before(at) && (s.Next.IsZero() || at.Before(s.Next)) {
		s.Next = at
	}
	return !at.IsZero() && !now.Before(at)
}

// forget judges attempts that are over, and later drops them with what was decided in their rounds.
func (e *Engine) forget(now time.Time, s *Step) {
	rounds := map[Round]bool{e.policy.RoundAt(now): true} // that are still needed
	for _, t := range e.sortedAttempts() {
		a := t.Attempt
		if s.isTime(now, t.end) {
			e.finish(t)
		}
		if s.isTime(now, t.end.Add(e.policy.ClockSkew+1)) {
			s.Ended = append(s.Ended, t.state())
		}
		if e.policy.timely(now, a) {
			rounds[a.Round] = true
		} else {
			delete(e.attempts, a)
		}
		// "A node whose clock was set forgets what it observed for attempts that have not begun"
		if now.Before(t.start) {
			delete(t.held, e.self)
			t.order = slices.DeleteFunc(t.order, func(a signing.Address) bool { return a == e.self })
		}
	}
	slices.SortFunc(s.Ended, AttemptState.compare)
	maps.DeleteFunc(e.decided, func(at roundPair, _ bool) bool { return !rounds[at.round] })
	// "or that begins later than in GP_CLOCKSKEW, as when clocks were set back"
	maps.DeleteFunc(e.last, func(_ price.Pair, l LastPrice) bool { return l.Round.Start().After(now.Add(e.policy.ClockSkew)) })
}

func (a AttemptState) compare(b AttemptState) int {
	return cmp.Or(cmp.Compare(a.Round, b.Round), cmp.Compare(a.Number, b.Number))
}

// turn returns when an observer's turn begins. "All observers of whom it holds one have turns in the order of their
// places". It is zero for the others.
func (e *Engine) turn(t *attempt, observer signing.Address) time.Time {
	k := slices.Index(t.order, observer)
	if k < 0 {
		return time.Time{}
	}
	return t.timer.Add(time.Duration(k) * turnLength * e.policy.stage())
}

// proposes returns when this node proposes, or zero: "In its turn a node with open pairs proposes, once an attempt".
func (e *Engine) proposes(t *attempt) time.Time {
	// Its report of before a restart may come back to it.
	if t.proposed || t.proposals[e.self] != nil || len(e.openPairs(t.Round)) == 0 {
		return time.Time{}
	}
	// "as soon as it holds an observation of every observer, at the latest (in an open network always) S after its turn
	// began"
	if e.policy.Open() || len(t.held) < len(t.observers) {
		return e.turn(t, e.self).Add(e.policy.stage())
	}
	return e.turn(t, e.self)
}

func (e *Engine) propose(now time.Time, t *attempt, s *Step) error {
	t.proposed = true
	// "The report has all observations that it holds"
	r := &Report{Attempt: t.Attempt, Proposer: e.self, Observations: t.observations()}
	pairs, _ := e.judge(t, r.Observations) // "and its open pairs that are supported and due"
	if len(pairs) == 0 {                   // "None: no report."
		return nil
	}
	r.Observations = e.withoutOversized(t, r.Observations, pairs)
	if err := r.compute(e.domain, pairs); err != nil {
		return err
	}
	signature, err := e.key.Sign(PricesDigest(e.domain, r.Root))
	if err != nil {
		return err
	}
	r.Attestations = []Attestation{{e.self, signature}}
	data, err := r.Encode()
	if err != nil {
		return err
	}
	p := &proposal{ProposalState: ProposalState{Report: r}, size: len(data), arrival: len(t.proposals)}
	t.proposals[e.self] = p
	e.sign(now, p, r.Attestations[0]) // "with a quorum of 1 the proposal itself"
	s.Reports = append(s.Reports, data)
	return nil
}

// withoutOversized leaves out the oversized observations that none of the pairs needs.
func (e *Engine) withoutOversized(t *attempt, observations []*Observation, pairs []price.Pair) []*Observation {
	limit := 1 << 10
	for _, pair := range e.policy.Pairs {
		limit += 2 * (len(pair) + 30)
	}
	size := func(o *Observation) int { return len(o.message.GetPrices()) }
	longestFirst := func(a, b *Observation) int { return size(b) - size(a) }
	for _, long := range slices.SortedStableFunc(slices.Values(observations), longestFirst) {
		if size(long) <= limit || long.Observer == e.self {
			continue
		}
		rest := slices.DeleteFunc(slices.Clone(observations), func(o *Observation) bool { return o == long })
		due, _ := e.judge(t, rest)
		if !slices.ContainsFunc(pairs, func(pair price.Pair) bool { return !slices.Contains(due, pair) }) {
			observations = rest
		}
	}
	return observations
}

// cosigns returns when this node co-signs a report, or zero.
func (e *Engine) cosigns(now time.Time, t *attempt, p *proposal) time.Time {
	if len(p.Signed) >= e.policy.Quorum || p.signed(e.self) {
		return time.Time{}
	}
	// "the node has observed in this attempt, and disagrees (beyond GP_MAXDEVIATION) with at most half of the prices
	// that it has seen too"
	if p.Disagrees(t.held[e.self], e.policy.MaxDeviation) {
		return time.Time{}
	}
	// "one of the pairs is open, and observedAt lies in the attempt, give or take GP_CLOCKSKEW"
	if !e.anyOpen(p.Report) || p.ObservedAt.Before(t.start.Add(-e.policy.ClockSkew)) ||
		p.ObservedAt.After(t.end.Add(e.policy.ClockSkew)) {
		return time.Time{}
	}
	begins := e.turn(t, p.Proposer)
	if begins.IsZero() || now.Before(begins) { // "the proposer's turn has begun"
		return begins
	}
	if p.ready.IsZero() {
		p.ready = now
	}
	if e.follows(p) {
		return p.ready
	}
	return p.ready.Add(e.policy.stage()) // "or S has passed since 1 to 3 held"
}

// follows is the first half of condition 4: "of the report's observers that do not disagree in the sense of 1, the node
// is among the quorum - 1 that follow the proposer by place (after the last comes the first)".
func (e *Engine) follows(p *proposal) bool {
	order := make([]signing.Address, 0, len(p.Observations))
	for _, o := range p.Observations {
		if o.Observer == p.Proposer || !p.Disagrees(o, e.policy.MaxDeviation) {
			order = append(order, o.Observer)
		}
	}
	p.sortByPlace(order)
	proposer, self := slices.Index(order, p.Proposer), slices.Index(order, e.self)
	return self >= 0 && (self-proposer+len(order))%len(order) < e.policy.Quorum
}

func (e *Engine) cosign(now time.Time, p *proposal, s *Step) error {
	signature, err := e.key.Sign(PricesDigest(e.domain, p.Root))
	if err != nil {
		return err
	}
	e.sign(now, p, Attestation{e.self, signature})
	// "It publishes its attestation alone."
	data, err := proto.Marshal(&wire.Attestation{Signer: e.self[:], Signature: signature[:], Root: p.Root[:]})
	s.Attestations = append(s.Attestations, data)
	return err
}
