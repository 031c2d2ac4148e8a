package membership

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Writers returns the other live members that take turns at writing to a database. An outvoted one has no turn (rule 9.5).
func (m *Members) Writers(now time.Time, store string) (writers []signing.Address) {
	m.mu.Lock()
	defer m.mu.Unlock()
	rosters := m.countVotes(now)
	for a := range rosters.others {
		if rosters.term.Has(a) && !rosters.outvotes(a) && m.heard[a].Status.GetStore() == store {
			writers = append(writers, a)
		}
	}
	return writers
}

// MayWrite reports whether this node may insert rows. It may not while it is outvoted, or has just started
// and doesn't know yet whether it is (rule 9.5).
func (m *Members) MayWrite(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	rosters := m.countVotes(now)
	return !rosters.outvoted() && !m.awaitsVotes(now, rosters)
}

// awaitsVotes reports whether the node has just started and may still learn that its roster file is outdated.
// It waits until more than half of the members agree with it, for at most two status intervals (rule 9.5).
func (m *Members) awaitsVotes(now time.Time, rosters *vote) bool {
	if !rosters.own.dated || m.own == nil {
		return false
	}
	justStarted := now.Sub(m.own.started()).Abs() < 2*m.interval()
	return justStarted && 2*rosters.same <= len(rosters.term.Members)
}
