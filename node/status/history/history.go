// Package history keeps an in-memory record of recent rounds: their prices, observations, signatures and the sources'
// responses. It may use consensus, agreement and sources, but does no I/O and gets the time from its caller.
//
// Memory use is capped at MaxBytes by evicting the oldest attempts, which also expire after a few days.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// A round can be as short as one second, with 1,000 prices from each of 31 observers. The write path
// (Fetched, Certified, Ended) therefore does little more than store its arguments, and leaves the work to
// queries such as Latest and Rounds.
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
	"github.com/gossip-price/gossip-price/node/status/agreement"
)

// History is a node's record of recent rounds. It is safe for concurrent use.
type History struct {
	policy consensus.Policy
	self   signing.Address
	now    func() time.Time
	// unwitnessed means that the rounds are known only from their certificates, so no member is known to be absent.
	unwitnessed bool

	// mu guards the fields below. Exported methods lock it, and unexported ones expect it to be held.
	mu sync.Mutex

	attempts []*attempt // sorted by round, then attempt number
	bytes    int        // estimated size of attempts; at most MaxBytes

	// State for Latest. It covers only the pairs in GP_PAIRS.
	newest      []newestRounds          // parallel to policy.Pairs
	evictedRows map[price.Pair]priceRow // a pair's latest row, kept after its attempt is evicted
	began       consensus.Round         // the node's first round; earlier ones may have been quiet

	started       time.Time // when the node started
	tallies       []*tally  // the most recent finished rounds; at most maxTallies
	disagreements uint64    // this node's outlier prices since startup

	// decided caches the verdicts of live rounds that can no longer change, so that each is judged only once.
	decided map[consensus.Round][]agreement.Verdict
}

// NewWithClock returns an empty History. now is the node's wall clock, and must not call back into the
// History. If the clock is set back, rounds that end up in the future are discarded in favor of current ones.
func NewWithClock(policy consensus.Policy, self signing.Address, now func() time.Time) *History {
	started := now()
	return &History{
		policy:      policy,
		self:        self,
		now:         now,
		started:     started,
		began:       policy.RoundAt(started),
		newest:      make([]newestRounds, len(policy.Pairs)),
		evictedRows: map[price.Pair]priceRow{},
	}
}

// Certified records certificates that the node has written to disk, whether they came from Engine.Step, from
// peers, or from the journal at startup. Own considers only certificates that are recorded before Ended is
// called for their attempt.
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
		h.addCertificate(c)
	}
}

func (h *History) addCertificate(c *consensus.Certificate) {
	a := h.ensureAttempt(c.Attempt)
	a.certificates = append(a.certificates, c)
	for _, newest := range h.newestOfAll(c.Pairs) {
		newest.certified = max(newest.certified, c.Round)
	}
	h.rejudge(c.Round)
	h.trimMemory(a)
}

// hasCertificate reports whether c is already recorded.
func (h *History) hasCertificate(c *consensus.Certificate) bool {
	i, found := slices.BinarySearchFunc(h.attempts, c.Attempt, compareAttempt)
	return found && h.attempts[i].certifies(c.Root)
}

// Ended records the final state of finished attempts, as returned by Engine.Step.
func (h *History) Ended(list []consensus.AttemptState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	for _, state := range list {
		a := h.ensureAttempt(state.Attempt)
		a.state, a.ended = state, true
		h.recordQuiet(state)
		h.addToTally(a)
		h.trimMemory(a)
		h.expire(state.Round)
	}
}

// recordQuiet records the pairs that a quorum observed to be within the deviation threshold.
func (h *History) recordQuiet(state consensus.AttemptState) {
	lastStarted := h.lastStarted()
	own := cursor{pairs: h.policy.Pairs}
	for i := range state.Quiet {
		position, found := own.find(state.Quiet[i].Pair)
		if !found || !state.Quiet[i].Quorum {
			continue
		}
		newest := &h.newest[position]
		inFuture := newest.quiet > lastStarted
		if state.Round > newest.quiet || inFuture {
			newest.quiet = state.Round
		}
	}
}

// ensureAttempt returns the record of an attempt, and creates it if necessary.
func (h *History) ensureAttempt(wanted consensus.Attempt) *attempt {
	i, found := slices.BinarySearchFunc(h.attempts, wanted, compareAttempt)
	if !found {
		h.attempts = slices.Insert(h.attempts, i, &attempt{Attempt: wanted})
	}
	return h.attempts[i]
}

// attempt is the record of one attempt: the node's own view of it, plus any certificates from peers or the
// journal.
type attempt struct {
	consensus.Attempt
	state        consensus.AttemptState // zero until the attempt has ended
	ended        bool
	certificates []*consensus.Certificate      // in arrival order
	stored       map[price.Pair]*consensus.Row // StoredPrice.Row, which may be nil; only for certified pairs
	fetched      fetched                       // responses from this node's sources
	halted       []price.Pair                  // pairs that the fetch found halted
	bytes        int                           // contribution to History.bytes
}

// inRound returns the attempts that belong to round r. attempts must be sorted.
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

// priceRow is the row for one pair and round.
type priceRow struct {
	row    consensus.Row
	stored bool // confirmed to be in the database
}

// priceRow returns the row for a pair, which must have a certificate in this attempt. A row read from the
// database takes precedence over the node's own certificate, so that all nodes show the same price.
func (a *attempt) priceRow(network string, pair price.Pair) priceRow {
	row, stored := a.stored[pair]
	if row != nil {
		return priceRow{row: *row, stored: true}
	}
	return priceRow{row: a.certificate(pair).Row(network, pair), stored: stored}
}

// certificate returns the first certificate received for a pair in this attempt, or nil.
func (a *attempt) certificate(pair price.Pair) *consensus.Certificate {
	for _, c := range a.certificates {
		if _, found := slices.BinarySearch(c.Pairs, pair); found {
			return c
		}
	}
	return nil
}

// certifies reports whether the attempt has a certificate for the report with the given root.
func (a *attempt) certifies(root signing.Digest) bool {
	return slices.ContainsFunc(a.certificates, func(c *consensus.Certificate) bool { return c.Root == root })
}

// observations returns one observation per observer, sorted by address. It prefers those received directly,
// and fills in the rest from certificates, which may contain observations that never reached this node.
func (a *attempt) observations() []*consensus.Observation {
	list := slices.Clone(a.state.Observations)
	for _, c := range a.certificates {
		list = append(list, c.Observations...)
	}
	slices.SortStableFunc(list, func(x, y *consensus.Observation) int { return x.Observer.Compare(y.Observer) })
	return slices.CompactFunc(list, func(x, y *consensus.Observation) bool { return x.Observer == y.Observer })
}

// proposals returns the attempt's reports with their signatures. If a certificate contains more signatures
// than arrived by gossip, its signatures are used instead, without arrival times.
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

// hasID reports whether the ID of any stored or proposed price starts with prefix.
func (a *attempt) hasID(prefix []byte) bool {
	for _, row := range a.stored {
		if row != nil && bytes.HasPrefix(row.ID[:], prefix) {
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

// cursor looks up pairs in a sorted list. It checks the position after the previous match first, so iterating
// over the same pairs in order avoids the binary search.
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
