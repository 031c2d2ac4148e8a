// Package history remembers what a node saw of the last rounds: prices, observations and signatures. It does
// no I/O and gets the time from its caller. Its memory is bounded in bytes, and the oldest attempts go first.
//
// A round may last a second and have 1,000 prices of 31 observers. So Fetched, Certified and Ended do little
// more than file their arguments, and queries such as Latest and Rounds do the work.
package history

import (
	"bytes"
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// History is what a node saw of the last rounds. It is safe for concurrent use.
type History struct {
	policy consensus.Policy
	self   signing.Address
	now    func() time.Time // nil without a clock

	// mu guards the fields below. Exported methods lock it, and unexported ones expect it to be held.
	mu sync.Mutex

	attempts []*attempt // ascending
	bytes    int        // the size of attempts; at most MaxBytes

	// For the latest prices. They only have pairs of GP_PAIRS.
	newest      []newestRounds        // one for each of policy.Pairs
	evictedRows map[price.Pair]answer // the row of the newest certificate, once its attempt is forgotten
	began       consensus.Round       // the node's first round; earlier ones may have been quiet

	tallies       []*tally // of the last rounds that ended; at most maxTallies
	disagreements uint64   // own prices since the start that were too far from the answer

	sources sourceTrackers
}

// NewWithClock returns the empty history of a node that is starting. now is the node's wall clock; it must
// not call the History. If the clock is set back, the rounds of the future give way to those of the present.
func NewWithClock(policy consensus.Policy, self signing.Address, now func() time.Time) *History {
	return newHistory(policy, self, policy.RoundAt(now()), now)
}

// New returns the empty history of a node that starts in the round began. It has no clock, so the highest
// round always counts as the newest. A running node needs NewWithClock.
func New(policy consensus.Policy, self signing.Address, began consensus.Round) *History {
	return newHistory(policy, self, began, nil)
}

func newHistory(
	policy consensus.Policy, self signing.Address, began consensus.Round, now func() time.Time,
) *History {
	return &History{
		policy:      policy,
		self:        self,
		now:         now,
		began:       began,
		newest:      make([]newestRounds, len(policy.Pairs)),
		evictedRows: map[price.Pair]answer{},
	}
}

// Certified adds certificates that the node has on disk: from Engine.Step, from peers, and after a start from
// the journal. Own counts only the certificates that come before their attempt has Ended.
func (h *History) Certified(list []*consensus.Certificate) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	for _, c := range list {
		if h.hasCertificate(c) {
			continue
		}
		if h.confirmsClock(c) {
			h.forgetFuturePrices(c)
		}
		a := h.ensureAttempt(c.Attempt)
		a.certificates = append(a.certificates, c)
		for _, newest := range h.newestOfAll(c.Pairs) {
			newest.certified = max(newest.certified, c.Round)
		}
		h.trimMemory(a)
	}
}

// hasCertificate reports whether a certificate was added before.
func (h *History) hasCertificate(c *consensus.Certificate) bool {
	i, found := slices.BinarySearchFunc(h.attempts, c.Attempt, compareAttempt)
	return found && h.attempts[i].certifies(c.Root)
}

// Ended adds what the node saw of attempts that are over, as Engine.Step returns them.
func (h *History) Ended(list []consensus.AttemptState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	for _, state := range list {
		a := h.ensureAttempt(state.Attempt)
		a.state = state
		h.recordQuiet(state)
		h.addToTally(a)
		h.trimMemory(a)
	}
}

// recordQuiet notes the pairs for which a quorum saw no move.
func (h *History) recordQuiet(state consensus.AttemptState) {
	lastBegun := h.lastBegun()
	own := cursor{pairs: h.policy.Pairs}
	for i := range state.Quiet {
		position, found := own.find(state.Quiet[i].Pair)
		if !found || !state.Quiet[i].Quorum {
			continue
		}
		newest := &h.newest[position]
		inFuture := newest.quiet > lastBegun
		if state.Round > newest.quiet || inFuture {
			newest.quiet = state.Round
		}
	}
}

// NextCertified returns the first round after the given one that has a certificate, or 0.
func (h *History) NextCertified(after consensus.Round) consensus.Round {
	h.mu.Lock()
	defer h.mu.Unlock()
	from, _ := slices.BinarySearchFunc(h.attempts, consensus.Attempt{Round: after + 1}, compareAttempt)
	for _, a := range h.attempts[from:] {
		if len(a.certificates) > 0 {
			return a.Round
		}
	}
	return 0
}

// ensureAttempt returns the record of an attempt, and creates it if necessary.
func (h *History) ensureAttempt(wanted consensus.Attempt) *attempt {
	i, found := slices.BinarySearchFunc(h.attempts, wanted, compareAttempt)
	if !found {
		h.attempts = slices.Insert(h.attempts, i, &attempt{Attempt: wanted})
	}
	return h.attempts[i]
}

// attempt is the record of one attempt: what the node saw itself, and certificates from peers or the journal.
type attempt struct {
	consensus.Attempt
	state        consensus.AttemptState     // empty until the attempt is over
	certificates []*consensus.Certificate   // in the order of arrival
	stored       map[price.Pair]StoredPrice // only pairs of the certificates
	fetched      fetched                    // what this node's price sources answered
	bytes        int                        // its share of History.bytes
}

// inRound returns the attempts of a round, out of an ascending list.
func inRound(attempts []*attempt, r consensus.Round) []*attempt {
	from, _ := slices.BinarySearchFunc(attempts, consensus.Attempt{Round: r}, compareAttempt)
	until, _ := slices.BinarySearchFunc(attempts, consensus.Attempt{Round: r + 1}, compareAttempt)
	return attempts[from:until]
}

func compareAttempt(a *attempt, b consensus.Attempt) int {
	return cmp.Or(cmp.Compare(a.Round, b.Round), cmp.Compare(a.Number, b.Number))
}

// firstCertified returns the first attempt that has a certificate for a pair, or nil.
func firstCertified(attempts []*attempt, pair price.Pair) *attempt {
	for _, a := range attempts {
		if a.certificate(pair) != nil {
			return a
		}
	}
	return nil
}

// answer is the row of a pair and round.
type answer struct {
	row    consensus.Row
	stored bool // it is known to be in the price store
}

// answer returns the row of a pair that has a certificate in this attempt. A row that was seen in the price
// store wins, so that all nodes show the same price.
func (a *attempt) answer(network string, pair price.Pair) answer {
	s, stored := a.stored[pair]
	if s.Row != nil {
		return answer{row: *s.Row, stored: true}
	}
	return answer{row: a.certificate(pair).Row(network, pair), stored: stored}
}

// certificate returns the certificate that counts for a pair: the first one that the node had. It returns nil
// if there is none in this attempt.
func (a *attempt) certificate(pair price.Pair) *consensus.Certificate {
	for _, c := range a.certificates {
		if _, found := slices.BinarySearch(c.Pairs, pair); found {
			return c
		}
	}
	return nil
}

// certifies reports whether the attempt has a certificate for the report with a root.
func (a *attempt) certifies(root signing.Digest) bool {
	return slices.ContainsFunc(a.certificates, func(c *consensus.Certificate) bool { return c.Root == root })
}

// observations returns one observation of each observer, by address: the one that the node received, or else
// the one in a certificate. A fetched certificate may have observations that never reached this node.
func (a *attempt) observations() []*consensus.Observation {
	list := slices.Clone(a.state.Observations)
	for _, c := range a.certificates {
		list = append(list, c.Observations...)
	}
	slices.SortStableFunc(list, func(x, y *consensus.Observation) int { return x.Observer.Compare(y.Observer) })
	return slices.CompactFunc(list, func(x, y *consensus.Observation) bool { return x.Observer == y.Observer })
}

// proposals returns the attempt's reports with their signatures. If gossip brought fewer signatures than a
// certificate has, the certificate's are used. They have no time of arrival.
func (a *attempt) proposals() []consensus.ProposalState {
	list := slices.Clone(a.state.Proposals)
	for _, c := range a.certificates {
		sameReport := func(p consensus.ProposalState) bool { return p.Root == c.Root }
		i := slices.IndexFunc(list, sameReport)
		if i >= 0 && len(list[i].Signed) >= len(c.Attestations) {
			continue
		}
		var signed []consensus.Signed
		for _, attestation := range c.Attestations {
			signed = append(signed, consensus.Signed{Attestation: attestation})
		}
		list = slices.DeleteFunc(list, sameReport)
		list = append(list, consensus.ProposalState{Report: c.Report, Signed: signed})
	}
	return list
}

// hasID reports whether the id of a stored or proposed price starts with prefix.
func (a *attempt) hasID(prefix []byte) bool {
	for _, s := range a.stored {
		if s.Row != nil && bytes.HasPrefix(s.Row.ID[:], prefix) {
			return true
		}
	}
	for _, p := range a.proposals() {
		for i := range p.Answers {
			if bytes.HasPrefix(p.Answers[i].ID[:], prefix) {
				return true
			}
		}
	}
	return false
}

// cursor finds pairs in an ascending list. It tries the position after the last pair first, so a walk through
// a list with the same pairs needs no search.
type cursor struct {
	pairs []price.Pair
	next  int
}

func (c *cursor) find(pair price.Pair) (position int, found bool) {
	position = c.next
	found = position < len(c.pairs) && c.pairs[position] == pair
	if !found {
		position, found = slices.BinarySearch(c.pairs, pair)
	}
	c.next = position
	if found {
		c.next++
	}
	return position, found
}
