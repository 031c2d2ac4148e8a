package node

import (
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// loadControl limits a node's work: how many pairs it observes, and which messages it forwards. The observer tells it
// when attempts begin and end, and the signer calls decideForwarding.
type loadControl struct {
	environment
	engine      *consensus.Engine
	gauge       *load.Gauge
	forwarding  *forwarding.Gate
	members     *members.Members
	link        *link
	syncer      *catchup.Syncer
	heartbeater *heartbeater
	wakeSigner  chan struct{}

	peers            int         // topic peers at the start of the current attempt
	busyAndConnected atomic.Bool // see forwarding.Facts
}

func newLoadControl(env environment, m memory, l *link, s *catchup.Syncer, h *heartbeater) *loadControl {
	return &loadControl{
		environment: env,
		engine:      m.engine,
		gauge:       m.gauge,
		forwarding:  m.forwarding,
		members:     m.members,
		link:        l,
		syncer:      s,
		heartbeater: h,
		wakeSigner:  m.engineChanged,
	}
}

func (c *loadControl) beginAttempt() {
	peers := c.link.connected()
	c.peers = len(peers)
	c.heartbeater.checkHearing(peers)
	busyAndConnected := c.gauge.Reading().Load.Busy && c.members.AllConnected(c.now(), peers)
	if c.busyAndConnected.Swap(busyAndConnected) != busyAndConnected {
		global.Notify(c.wakeSigner)
	}
}

// decideForwarding applies section 5. It returns how long the decision stands if no message arrives.
func (c *loadControl) decideForwarding(k *keeper) time.Duration {
	var f forwarding.Facts
	d := c.forwarding.Decide(func() forwarding.Facts {
		f.Now, f.BusyAndConnected = c.now(), c.busyAndConnected.Load()
		f.Progress, f.Unfinished = c.engine.Unfinished(f.Now)
		f.Start, f.End, _ = c.policy.Times(f.Progress.Attempt)
		_, f.AllHearAll = c.members.SaidHearsAll()
		f.Journal = journalState(k)
		return f
	})
	if d.Request {
		c.syncer.RequestOverdue(f.Progress.Attempt.Round, f.Now.Sub(f.Start))
	}
	if d.Next.IsZero() {
		return longestWait
	}
	return d.Next.Sub(f.Now)
}

// journalState returns whether the keeper's certificates are on disk.
func journalState(k *keeper) forwarding.JournalState {
	writing := k.isWriting() // before Err, so that a write that fails in between isn't taken for a success
	switch {
	case k.Err() != nil:
		return forwarding.JournalFailing
	case writing:
		return forwarding.JournalWriting
	default:
		return forwarding.JournalIdle
	}
}

// endAttempt evaluates a finished attempt. fetch is nil if the node fetched no prices in it.
func (c *loadControl) endAttempt(attempt consensus.Attempt, fetch *fetchResult) {
	start, end, _ := c.policy.Times(attempt)
	timing := load.Attempt{Length: end.Sub(start)}
	var pace consensus.Pace
	if fetch != nil {
		pace = c.engine.Pace(attempt)
		timing.Counts = len(fetch.quotes) > 0 && c.peers+1 >= c.policy.In(attempt.Round).Quorum
		timing.Fetching = fetch.took
		timing.Took = pace.Took
	}
	before := c.gauge.Reading().Load
	next := c.gauge.EndAttempt(timing)
	c.engine.SetLoad(next)
	c.logChange(before, next)

	// If the round has another attempt, the observer requests the certificates itself.
	if pace.Missed && c.currentRound() != attempt.Round {
		c.syncer.RequestMissed(attempt.Round, next)
	}
}

func (c *loadControl) logChange(before, next consensus.Load) {
	if before.Skipped == 0 && next.Skipped > 0 {
		c.log.Warn("node overloaded", "check", "speed")
	}
	if before.Skipped > 0 && next.Skipped == 0 {
		c.log.Info("node recovered from overload")
	}
}
