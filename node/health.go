package node

import (
	"errors"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/node/health"
)

// newBoard returns the checks of a node, and logs what is wrong with its settings. registerer may be nil.
func newBoard(
	self identity, snapshot func() health.Snapshot, registerer prometheus.Registerer,
) *health.Board {
	board := health.NewBoard(snapshot, self.now, self.cfg.Bootstrap)
	board.Look()
	if registerer != nil {
		registerer.MustRegister(checkReadings(board))
	}
	for _, check := range health.FromSettingsAt(self.now(), self.policy, self.Address(), self.cfg.Bootstrap) {
		if check.State != health.OK {
			self.log.Warn(check.Detail, "check", check.Name, "remedy", check.Remedy)
		}
	}
	return board
}

// snapshot collects the facts that the checks need. It waits for no disk and no network.
func (n *Node) snapshot() health.Snapshot {
	writing := n.writer.State()
	machine := n.disk.lastResult()
	machine.Excess, machine.Missing = n.janitor.wrongRights()
	var outboxErr, storeErr error
	if errors.Is(writing.Err, store.ErrJournal) {
		outboxErr = writing.Err
	} else {
		storeErr = writing.Err
	}
	return health.Snapshot{
		Now:        n.now(),
		Policy:     n.policy,
		Self:       n.Address(),
		Flush:      n.cfg.FlushInterval,
		Peers:      len(n.link.topicPeers()),
		Network:    n.link.survey(),
		LastRounds: n.history.LastRounds(),
		Own:        n.history.Own(),
		Source:     n.lastFetch.result(),
		Sources:    n.history.Sources(),
		RosterErr:  n.rosterErr(),
		Journal:    n.keeper.err(),
		Outbox:     outboxErr,
		Store:      storeErr,
		Backlog:    n.backlog(writing),
		FalseRows:  writing.False,
		Unreadable: writing.Unreadable,
		Machine:    machine,
		Speed:      health.Speed(n.gauge.Reading()),
	}
}

func (n *Node) backlog(writing WriterState) health.Backlog {
	backlog := health.Backlog{
		Waiting: writing.Backlog.Waiting,
		Refused: writing.Backlog.Refused,
		Reason:  writing.Backlog.Reason,
	}
	if stored := n.announcer.lastStored.Load(); stored != nil {
		backlog.Stored = *stored
	}
	if oldest := n.oldestForCheck(writing); !oldest.IsZero() {
		backlog.Due = oldest.Add(n.cfg.SettlePeriod)
	}
	return backlog
}

// oldestForCheck is like oldestWaiting, for the check backlog, which must not warn by chance.
// "A hash picks the writer", so for many windows only one member may have seen a row.
// That member is believed, unless this node has met a fault itself.
func (n *Node) oldestForCheck(writing WriterState) time.Time {
	if writing.leftover || writing.Err != nil {
		return n.oldestWaiting(writing)
	}
	oldest, found := n.history.NextUnstored(writing.Backlog.Stored)
	if !found {
		return time.Time{}
	}
	start, _, _ := n.policy.Times(oldest)
	return waitingSince(writing, start)
}

// oldestWaiting returns roughly when the oldest price was signed that is not known to be stored, or zero if
// there is none. A price is known to be stored if this node has seen its row, or if half of a quorum say so.
// One liar can't hide a fault that way.
func (n *Node) oldestWaiting(writing WriterState) time.Time {
	halfQuorum := (n.runningTerm().Quorum + 1) / 2
	saidStored, _ := n.members.StoredUntil(writing.Store, halfQuorum)
	oldest := n.history.NextCertified(max(saidStored, writing.Backlog.Stored))
	if oldest == 0 {
		return time.Time{}
	}
	return waitingSince(writing, oldest.Start())
}

// waitingSince returns since when a price of an attempt with this start can have waited in the outbox, or
// zero if nothing waits there.
func waitingSince(writing WriterState, start time.Time) time.Time {
	if writing.Backlog.Waiting == 0 {
		return time.Time{}
	}
	if start.After(writing.Backlog.Since) {
		return start
	}
	return writing.Backlog.Since
}
