package node

import (
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/catchup"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/members"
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

	peers    int         // topic peers at the start of the current attempt
	shedding atomic.Bool // see forwarding.Facts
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
	shedding := c.gauge.Reading().Load.Busy && c.members.AllConnected(c.now(), peers)
	if c.shedding.Swap(shedding) != shedding {
		global.Notify(c.wakeSigner)
	}
}

// decideForwarding applies section 5. It returns how long the decision stands if no message arrives.
func (c *loadControl) decideForwarding(k *keeper) time.Duration {
	var f forwarding.Facts
	d := c.forwarding.Decide(func() forwarding.Facts {
		f.Now, f.Shedding = c.now(), c.shedding.Load()
		f.Progress, f.Unfinished = c.engine.Unfinished(f.Now)
		f.Start, f.End, _ = c.policy.Times(f.Progress.Attempt)
		_, f.AllHearAll = c.members.SaidHearsAll()
		f.Writing, f.Unwritable = k.isWriting(), k.Err() != nil // in this order, so that no failure is missed
		return f
	})
	if d.Ask {
		c.syncer.RequestOverdue(f.Progress.Attempt.Round, f.Now.Sub(f.Start))
	}
	if d.Next.IsZero() {
		return longestWait
	}
	return d.Next.Sub(f.Now)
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
