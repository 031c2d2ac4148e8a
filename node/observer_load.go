package node

import (
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/catchup"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/members"
)

// loadControl adjusts each attempt based on the previous one: how many pairs the machine can handle, and whether
// peers need messages forwarded to them. The observer drives it.
type loadControl struct {
	environment
	engine     *consensus.Engine
	gauge      *load.Gauge
	forwarding *forwarding.Gate
	members    *members.Members
	link       *link
	syncer     *catchup.Syncer

	peers int // topic peers at the start of the current attempt
}

func newLoadControl(env environment, m memory, l *link, s *catchup.Syncer) *loadControl {
	return &loadControl{
		environment: env,
		engine:      m.engine,
		gauge:       m.gauge,
		forwarding:  m.forwarding,
		members:     m.members,
		link:        l,
		syncer:      s,
	}
}

func (c *loadControl) beginAttempt() {
	peers := c.link.connected()
	c.peers = len(peers)
	c.forwarding.BeginAttempt(forwarding.State{
		Connected: c.members.AllConnected(c.now(), peers),
		Busy:      c.gauge.Reading().Load.Busy,
	})
}

// endAttempt evaluates a finished attempt. fetch is nil if the node fetched no prices in it.
func (c *loadControl) endAttempt(attempt consensus.Attempt, fetch *fetchResult) {
	start, end, _ := c.policy.Times(attempt)
	timing := load.Attempt{Length: end.Sub(start)}
	var pace consensus.Pace
	if fetch != nil {
		pace = c.engine.Pace(attempt)
		c.forwarding.EndAttempt(pace.Swift)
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
