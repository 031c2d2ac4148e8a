package finality

import (
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/rosterhistory"
)

// Renewal gets each pair signed once more after an unclean start (rule 7.7). It is safe for concurrent use.
//
// A price is final only if the rounds since its own are settled, and the node can't vouch for those up to its start.
// A newer price makes them irrelevant. A pair without a certificate is due, so Renewal makes the engine forget the
// outdated ones. It restores them before the engine judges the attempt, because the other members see no need for a
// price, and nothing is wrong if none is signed.
type Renewal struct {
	engine   *consensus.Engine
	policy   consensus.Policy
	self     signing.Address
	isNeeded bool            // never without a threshold, or in an open network, which ignores unsettled rounds
	before   consensus.Round // the certificates of earlier rounds are outdated

	mu       sync.Mutex                            // guards the fields below
	hasRun   bool                                  // the node ran before its record begins
	newest   map[price.Pair]consensus.Round        // the round of each pair's newest certificate
	outdated map[price.Pair]*consensus.Certificate // that certificate, while it is outdated
	active   *consensus.Attempt                    // the attempt for which the engine has forgotten them, or nil
}

// NewRenewal returns a Renewal for an engine that has been given the restored certificates from the journal.
func NewRenewal(engine *consensus.Engine, self signing.Address, record *Record, restored []*consensus.Certificate) *Renewal {
	r := &Renewal{
		engine:   engine,
		policy:   record.policy,
		self:     self,
		isNeeded: record.policy.DeviationThreshold > 0 && !record.policy.Open(),
		before:   record.Statement(nil).lastUnknown(),
		hasRun:   record.wasMissing && len(restored) > 0,
		newest:   map[price.Pair]consensus.Round{},
		outdated: map[price.Pair]*consensus.Certificate{},
	}
	r.Kept(restored)
	return r
}

// Kept takes note of certificates that the engine has just been given.
func (r *Renewal) Kept(list []*consensus.Certificate) {
	if !r.isNeeded {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	isOwn := func(o *consensus.Observation) bool { return o.Observer == r.self }
	for _, c := range list {
		isOutdated := c.Round < r.before
		if isOutdated && slices.ContainsFunc(c.Observations, isOwn) { // a lost data directory, not a first start
			r.hasRun = true
		}
		if isOutdated && r.active != nil { // the engine would take it for the last price
			r.engine.Forget(c)
		}
		for _, pair := range c.Pairs {
			if c.Round <= r.newest[pair] {
				continue
			}
			r.newest[pair] = c.Round
			delete(r.outdated, pair)
			if isOutdated {
				r.outdated[pair] = c
			}
		}
	}
}

// Begin makes the engine propose the pairs with an outdated certificate in an attempt.
func (r *Renewal) Begin(a consensus.Attempt) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.hasRun || a.Round < r.before { // the clock was set back, so a new certificate would be outdated too
		return
	}
	if len(r.outdated) > 0 {
		r.finishAttemptsBefore(a)
	}
	r.active = &a
	for c := range r.outdatedSet() {
		r.engine.Forget(c)
	}
}

// finishAttemptsBefore makes the engine record the quiet pairs of earlier attempts while it knows their last prices.
// After a fast fetch, the signer may not have done that yet.
func (r *Renewal) finishAttemptsBefore(a consensus.Attempt) {
	for _, s := range r.engine.Attempts() {
		if s.Round < a.Round || s.Round == a.Round && s.Number < a.Number {
			r.engine.ToObserve(consensus.Attempt{Round: s.Round, Number: s.Number + 1})
		}
	}
}

// EndIfOver undoes Begin once its attempt is over. Call it before the engine can record that attempt's quiet pairs.
func (r *Renewal) EndIfOver(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.active == nil || *r.active == r.policy.AttemptAt(now) {
		return
	}
	r.active = nil
	for c := range r.outdatedSet() {
		if rosterhistory.StillCounts(&r.policy, c) {
			r.engine.Certified(c)
		}
	}
}

func (r *Renewal) outdatedSet() map[*consensus.Certificate]bool {
	set := map[*consensus.Certificate]bool{}
	for _, c := range r.outdated {
		set[c] = true
	}
	return set
}

// ToRetry returns the pairs to observe in an attempt even if they are quiet, in no order: those that a member may have
// wanted to renew in the round's previous attempt, if that had too few observations.
func (r *Renewal) ToRetry(a consensus.Attempt, evidence func() Evidence) (pairs []price.Pair) {
	if !r.isNeeded {
		return nil
	}
	attempts := r.engine.Attempts()
	i := slices.IndexFunc(attempts, func(s consensus.AttemptState) bool { return s.Round == a.Round && s.Number+1 == a.Number })
	if i < 0 || len(attempts[i].Observations) >= r.policy.In(a.Round).Quorum {
		return nil
	}
	witnesses := evidence().Witnesses
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range attempts[i].Observations {
		unknown := witnesses[o.Observer].lastUnknown()
		for _, pair := range o.Pairs {
			_, isConfigured := slices.BinarySearch(r.policy.Pairs, pair)
			if isConfigured && r.newest[pair] < unknown && unknown <= a.Round { // or else a price wouldn't help
				pairs = append(pairs, pair)
			}
		}
	}
	return pairs
}
