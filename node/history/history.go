// Package history remembers what a node saw of the last rounds: prices, observations and signatures. It does no I/O
// and has no clock: every call gets the time. Its memory is bounded in bytes, and the oldest attempts go first.
//
// A round may have 1,000 prices of 31 observers, and last a second. So new attempts and certificates are only put in
// place; what they say is worked out when somebody asks.
package history

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// MaxBytes bounds what a History remembers of attempts. That is hours of rounds of a second with one pair and four
// nodes, or the last ten attempts with 1,000 pairs and 31 observers. Beside it a History has one row for each of the
// node's pairs.
const MaxBytes = 32 << 20

// History is what a node saw of the last rounds. It is safe for concurrent use.
type History struct {
	policy consensus.Policy
	self   signing.Address
	now    func() time.Time // nil without a clock
	began  consensus.Round  // in which the node started: it does not know whether that was quiet

	mu       sync.Mutex                     // guards what follows
	attempts []*attempt                     // ascending; together at most MaxBytes
	bytes    int                            // of attempts
	newest   map[price.Pair]consensus.Round // the newest round with a certificate, for pairs of GP_PAIRS
	rows     map[price.Pair]answer          // of newest, if its attempt is forgotten; for pairs of GP_PAIRS
	quiet    map[price.Pair]consensus.Round // the newest round in which a quorum saw that the pair needed no certificate

	counted       []*countedRound // the last rounds that ended; at most maxCounted
	disagreements uint64

	fetched consensus.Round // the last round of which sources is
	sources []SourceState   // one for each price source
}

// attempt is what the node saw of an attempt, or has of it from peers and journal.
type attempt struct {
	consensus.Attempt
	state        consensus.AttemptState // without observations and proposals until the attempt is over
	certificates []*consensus.Certificate
	stored       map[price.Pair]StoredPrice // of the certificates' pairs
	quotes       []price.Quote              // what this node's price sources answered
	bytes        int
}

// answer is the row of a pair and round.
type answer struct {
	row    consensus.Row
	stored bool // it is known to be in the price store
}

// StoredPrice says that the price of a pair and round is in the price store.
type StoredPrice struct {
	Round consensus.Round
	Pair  price.Pair
	By    signing.Address // the member that says so; zero: this node has seen or written the row itself
	Row   *consensus.Row  // the row that was seen, if it is not that of the node's own certificate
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
		policy: policy,
		self:   self,
		now:    now,
		began:  began,
		newest: map[price.Pair]consensus.Round{},
		rows:   map[price.Pair]answer{},
		quiet:  map[price.Pair]consensus.Round{},
	}
}

// Certified adds certificates that the node has on disk: those of Engine.Step, those of peers, and after a start the
// newest ones of the journal. If a Step has certificates and ended attempts, the certificates come first.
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
		a := h.attempt(c.Attempt)
		a.certificates = append(a.certificates, c)
		for _, pair := range h.policy.Pairs {
			if _, found := slices.BinarySearch(c.Pairs, pair); found {
				h.newest[pair] = max(h.newest[pair], c.Round)
			}
		}
		h.fit(a)
	}
}

// hasCertificate reports whether a certificate was added before.
func (h *History) hasCertificate(c *consensus.Certificate) bool {
	i, found := slices.BinarySearchFunc(h.attempts, c.Attempt, compareAttempt)
	return found && h.attempts[i].certifies(c.Root)
}

// certifies reports whether the attempt has a certificate for the report with a root.
func (a *attempt) certifies(root signing.Digest) bool {
	return slices.ContainsFunc(a.certificates, func(c *consensus.Certificate) bool { return c.Root == root })
}

// Ended adds what the node saw of attempts that are over, as Engine.Step returns them.
func (h *History) Ended(list []consensus.AttemptState) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.forgetFutureAttempts()
	for _, state := range list {
		a := h.attempt(state.Attempt)
		a.state = state
		for _, q := range state.Quiet {
			if q.Quorum {
				h.quiet[q.Pair] = max(h.quiet[q.Pair], a.Round)
			}
		}
		h.count(a)
		h.fit(a)
	}
}

// Stored notes that prices are in the price store, and returns the rows of those that were not known to be there.
// Once the store's row was seen, its price is shown. Prices of attempts that are forgotten are left out.
func (h *History) Stored(list []StoredPrice) (rows []consensus.Row) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []*attempt
	rows = make([]consensus.Row, 0, len(list))
	for _, s := range list {
		a := h.certified(s.Round, s.Pair)
		if a == nil {
			continue
		}
		rows = h.store(a, s, rows)
		if !slices.Contains(changed, a) {
			changed = append(changed, a)
		}
	}
	h.fit(changed...)
	return rows
}

// StoredUntil notes that a member has seen all rows up to a round in the price store that it shares with this node.
// It returns the rows of this node's certificates that were not known to be stored.
func (h *History) StoredUntil(until consensus.Round, by signing.Address) (rows []consensus.Row) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var changed []*attempt
	for _, a := range h.attempts {
		if a.Round > until {
			break
		}
		before, pairs := len(rows), 0
		for _, c := range a.certificates {
			pairs += len(c.Pairs)
		}
		if len(a.stored) == pairs { // all are known to be stored, as in nearly all attempts
			continue
		}
		rows = slices.Grow(rows, pairs)
		for _, c := range a.certificates {
			for _, pair := range c.Pairs {
				rows = h.store(a, StoredPrice{Round: a.Round, Pair: pair, By: by}, rows)
			}
		}
		if len(rows) > before {
			changed = append(changed, a)
		}
	}
	h.fit(changed...)
	return rows
}

// store notes that a price of an attempt is stored, and appends its row if that was not known.
func (h *History) store(a *attempt, s StoredPrice, rows []consensus.Row) []consensus.Row {
	known, stored := a.stored[s.Pair]
	if stored && (s.Row == nil || known.Row != nil) {
		return rows
	}
	if a.stored == nil {
		a.stored = make(map[price.Pair]StoredPrice, len(a.certificates[0].Pairs))
	}
	a.stored[s.Pair] = s
	if stored {
		return rows
	}
	return append(rows, a.answer(h.policy.Network, s.Pair).row)
}

// attempt returns what is remembered of an attempt, and begins it if that is nothing.
func (h *History) attempt(wanted consensus.Attempt) *attempt {
	i, found := slices.BinarySearchFunc(h.attempts, wanted, compareAttempt)
	if !found {
		h.attempts = slices.Insert(h.attempts, i, &attempt{Attempt: wanted})
	}
	return h.attempts[i]
}

func compareAttempt(a *attempt, b consensus.Attempt) int {
	return cmp.Or(cmp.Compare(a.Round, b.Round), cmp.Compare(a.Number, b.Number))
}

// inRound returns those of the attempts, which ascend, that are of a round.
func inRound(attempts []*attempt, r consensus.Round) []*attempt {
	from, _ := slices.BinarySearchFunc(attempts, consensus.Attempt{Round: r}, compareAttempt)
	until, _ := slices.BinarySearchFunc(attempts, consensus.Attempt{Round: r + 1}, compareAttempt)
	return attempts[from:until]
}

// certified returns the attempt of a round that has the certificate for a pair, or nil.
func (h *History) certified(r consensus.Round, pair price.Pair) *attempt {
	for _, a := range inRound(h.attempts, r) {
		if a.certificate(pair) != nil {
			return a
		}
	}
	return nil
}

// certificate returns the certificate that counts for a pair: the first one that the node had. It returns nil if
// there is none in this attempt.
func (a *attempt) certificate(pair price.Pair) *consensus.Certificate {
	for _, c := range a.certificates {
		if _, found := slices.BinarySearch(c.Pairs, pair); found {
			return c
		}
	}
	return nil
}

// answer returns the row of a pair that has a certificate in this attempt.
func (a *attempt) answer(network string, pair price.Pair) answer {
	s, stored := a.stored[pair]
	if s.Row != nil {
		return answer{*s.Row, true}
	}
	return answer{a.certificate(pair).Row(network, pair), stored}
}

// fit measures attempts that have changed, and forgets the oldest attempts until the rest fits into MaxBytes.
func (h *History) fit(changed ...*attempt) {
	for _, a := range changed {
		h.bytes -= a.bytes
		a.bytes = a.size()
		h.bytes += a.bytes
	}
	for h.bytes > MaxBytes {
		h.release(h.attempts[0])
		h.attempts[0] = nil // the array lives on until it is full
		h.attempts = h.attempts[1:]
	}
}

// release prepares the removal of an attempt. It saves the rows that are the latest of their pairs.
func (h *History) release(a *attempt) {
	for _, c := range a.certificates {
		for _, pair := range c.Pairs {
			if h.newest[pair] == a.Round {
				h.rows[pair] = a.answer(h.policy.Network, pair)
			}
		}
	}
	h.bytes -= a.bytes
}

// What parts of an attempt take in memory, in bytes and rounded up.
const (
	partSize      = 640 // the attempt itself, a report, an observation, a stored price
	answerSize    = 208 // with two hashes of the tree
	signatureSize = 160 // with the time at which it came
	observedSize  = 66  // a price in an observation, with its line of text
	quietSize     = 64  // a pair that needed no certificate
	quoteSize     = 104 // what the sources answered for a pair
	sourceSize    = 64  // an answer of one of them
)

// size returns about how much memory an attempt takes.
func (a *attempt) size() int {
	size, observations := partSize*(1+len(a.stored)), map[*consensus.Observation]bool{} // reports share them
	size += quietSize * len(a.state.Quiet)
	for _, o := range a.state.Observations {
		observations[o] = true
	}
	for _, r := range a.proposals() {
		size += partSize + answerSize*len(r.Answers) + signatureSize*len(r.Observations) // a quorum of them signs
		for _, o := range r.Observations {
			observations[o] = true
		}
	}
	for o := range observations {
		size += partSize + observedSize*len(o.Pairs)
	}
	for i := range a.quotes {
		size += quoteSize + sourceSize*len(a.quotes[i].Sources)
	}
	return size
}

// proposals returns those that came by gossip with their signatures, and the certificates of which not all came so:
// their signatures have no time.
func (a *attempt) proposals() []consensus.ProposalState {
	list := slices.Clone(a.state.Proposals)
	for _, c := range a.certificates {
		same := func(p consensus.ProposalState) bool { return p.Root == c.Root }
		if i := slices.IndexFunc(list, same); i >= 0 && len(list[i].Signed) >= len(c.Attestations) {
			continue
		}
		p := consensus.ProposalState{Report: c.Report}
		for _, s := range c.Attestations {
			p.Signed = append(p.Signed, consensus.Signed{Attestation: s})
		}
		list = append(slices.DeleteFunc(list, same), p)
	}
	return list
}
