package finality

import (
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
)

// Renewal gets each pair signed once more after an unclean start, so that new trades can become final while a member
// is down (rule 7.7). It is safe for concurrent use.
//
// For example, a pair's last price is from 12:00, and one of four members is down. The other three crash, and restart
// at 12:34, in the round of 12:30. All rounds up to that one are unrecorded, so the three can't rule out that the fourth
// has a later price. The certificate of 12:00 is outdated: it can't be final for a trade at 12:45. A certificate of 12:30
// can, because the three know what they have attested to since.
//
// Step makes this node propose that price. ToRetry makes the other members observe again, so that they can co-sign it.
type Renewal struct {
	engine  *consensus.Engine
	policy  consensus.Policy
	self    signing.Address
	applies bool // the network has a deviation threshold and a roster
	// lastUnrecorded is the node's last unrecorded round when it started. Certificates of earlier rounds are outdated.
	lastUnrecorded consensus.Round
	// hadJournalWithoutRecord is whether the node started with certificates but no record, as after a crash.
	hadJournalWithoutRecord bool

	mu sync.Mutex // guards the fields below; never held while signing
	// sawOwnOldObservation is whether an outdated certificate contains this node's observation. After the loss of the data
	// directory, that is the only sign that the node has run before.
	sawOwnOldObservation bool
	newest               map[price.Pair]consensus.Round        // the round of each configured pair's newest certificate
	outdated             map[price.Pair]*consensus.Certificate // that certificate, while it is outdated
}

// neverSigned is the newest round of a pair that has no certificate.
const neverSigned = BeginningOfTime

// NewRenewal returns a Renewal for an engine that has been given the restored certificates from the journal.
func NewRenewal(engine *consensus.Engine, self signing.Address, record *Record, restored []*consensus.Certificate) *Renewal {
	r := &Renewal{
		engine:                  engine,
		policy:                  record.policy,
		self:                    self,
		applies:                 record.policy.DeviationThreshold > 0 && !record.policy.Open(),
		lastUnrecorded:          record.Statement(nil).lastUnrecorded(),
		hadJournalWithoutRecord: record.isNew && len(restored) > 0,
		newest:                  map[price.Pair]consensus.Round{},
		outdated:                map[price.Pair]*consensus.Certificate{},
	}
	for _, pair := range r.policy.Pairs {
		r.newest[pair] = neverSigned
	}
	r.Kept(restored)
	return r
}

// isUnclean reports whether the node is known to have run in its unrecorded rounds. A first start has unrecorded rounds
// too, but renews nothing. The caller must hold r.mu.
func (r *Renewal) isUnclean() bool { return r.hadJournalWithoutRecord || r.sawOwnOldObservation }

// Kept takes note of certificates that the engine has just been given.
func (r *Renewal) Kept(list []*consensus.Certificate) {
	if !r.applies {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	isOwn := func(o *consensus.Observation) bool { return o.Observer == r.self }
	for _, c := range list {
		isOutdated := c.Round < r.lastUnrecorded
		if isOutdated && slices.ContainsFunc(c.Observations, isOwn) {
			r.sawOwnOldObservation = true
		}
		for _, pair := range c.Pairs {
			if newest, isConfigured := r.newest[pair]; !isConfigured || c.Round <= newest {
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

// Step is Engine.Step, except that the node also proposes its outdated pairs. A pair without a certificate is due, so
// Step hides their certificates from the engine until it returns.
//
// If the next attempt begins during the call, the node may observe those pairs once more, which is harmless.
func (r *Renewal) Step(now time.Time, writable bool) (consensus.Step, error) {
	outdated := r.toHide(now)
	if len(outdated) == 0 {
		return r.engine.Step(now, writable)
	}
	r.recordQuietPairs(now)
	for c := range outdated {
		r.engine.Forget(c)
	}
	step, err := r.engine.Step(now, writable)
	for c := range outdated {
		if store.StillCounts(&r.policy, c) {
			r.engine.Certified(c)
		}
	}
	return step, err
}

// toHide returns the set of outdated certificates, if this node should replace them now.
func (r *Renewal) toHide(now time.Time) map[*consensus.Certificate]bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	round := r.policy.RoundAt(now)
	if !r.isUnclean() {
		return nil
	}
	if round < r.lastUnrecorded { // the clock was set back, so a new certificate would be outdated too
		return nil
	}
	set := map[*consensus.Certificate]bool{}
	for _, c := range r.outdated {
		// An older price is due anyway. Hiding it would slow down every step while its pair is halted.
		if round.Start().Sub(c.Round.Start()) < r.policy.Heartbeat {
			set[c] = true
		}
	}
	return set
}

// recordQuietPairs makes the engine decide which pairs were quiet in the attempts that have ended, while it can still
// see their certificates. Otherwise Engine.Step would decide that while they are hidden. It would find the pairs due, and
// a renewal that fails would count as a missed price.
func (r *Renewal) recordQuietPairs(now time.Time) {
	for _, s := range r.engine.Attempts() {
		if _, end, _ := r.policy.Times(s.Attempt); !now.Before(end) {
			recordQuietPairsOf(r.engine, s.Attempt)
		}
	}
}

// recordQuietPairsOf makes the engine decide which pairs were quiet in an attempt. The engine has no method for
// that alone. It does so whenever it is asked what to observe in the next attempt, which changes nothing else.
func recordQuietPairsOf(engine *consensus.Engine, a consensus.Attempt) {
	_ = engine.ToObserve(consensus.Attempt{Round: a.Round, Number: a.Number + 1})
}

// ToRetry returns the pairs to observe in an attempt even if they are quiet, in no order. Call it when the attempt
// begins, because the engine soon drops the previous one.
//
// A member that restarts in the middle of a round observes alone, because the others have found the pairs quiet. So if
// the previous attempt had too few observations, all members observe the pairs that are outdated for its observers.
func (r *Renewal) ToRetry(a consensus.Attempt, evidence func() Evidence) (pairs []price.Pair) {
	if !r.applies {
		return nil
	}
	previous := r.observationsBefore(a)
	if len(previous) == 0 || len(previous) >= r.policy.In(a.Round).Quorum {
		return nil
	}
	witnesses := evidence().Witnesses
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, o := range previous {
		lastUnrecorded := witnesses[o.Observer].lastUnrecorded()
		if a.Round < lastUnrecorded { // a price wouldn't help, as with a member that makes no statement
			continue
		}
		for _, pair := range o.Pairs {
			if newest, isConfigured := r.newest[pair]; isConfigured && newest < lastUnrecorded {
				pairs = append(pairs, pair)
			}
		}
	}
	return pairs
}

// observationsBefore returns the observations of the previous attempt in the same round, if there is one.
func (r *Renewal) observationsBefore(a consensus.Attempt) []*consensus.Observation {
	for _, s := range r.engine.Attempts() {
		if s.Round == a.Round && s.Number+1 == a.Number {
			return s.Observations
		}
	}
	return nil
}
