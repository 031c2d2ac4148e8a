package node

import (
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/catchup"
	"github.com/gossip-price/gossip-price/node/internal/copies"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/members"
)

// tuner adjusts each attempt based on the previous one: how many pairs the machine can handle, and whether
// peers need messages forwarded to them. The observer drives it.
type tuner struct {
	identity
	engine  *consensus.Engine
	gauge   *load.Gauge
	copies  *copies.Gate
	members *members.Members
	link    *link
	syncer  *catchup.Syncer

	peers int // topic peers at the start of the current attempt
}

func newTuner(self identity, m memory, l *link, s *catchup.Syncer) *tuner {
	return &tuner{
		identity: self,
		engine:   m.engine,
		gauge:    m.gauge,
		copies:   m.copies,
		members:  m.members,
		link:     l,
		syncer:   s,
	}
}

func (p *tuner) beginAttempt() {
	peers := p.link.connected()
	p.peers = len(peers)
	p.copies.BeginAttempt(copies.State{
		Connected: p.members.AllConnected(p.now(), peers),
		Busy:      p.gauge.Reading().Load.Busy,
	})
}

// endAttempt evaluates a finished attempt. fetch is nil if the node fetched no prices in it.
func (p *tuner) endAttempt(attempt consensus.Attempt, fetch *fetchResult) {
	start, end, _ := p.policy.Times(attempt)
	timing := load.Attempt{Length: end.Sub(start)}
	var pace consensus.Pace
	if fetch != nil {
		pace = p.engine.Pace(attempt)
		p.copies.EndAttempt(pace.Swift)
		timing.Counts = len(fetch.quotes) > 0 && p.peers+1 >= p.policy.In(attempt.Round).Quorum
		timing.Fetching = fetch.took
		timing.Took = pace.Took
	}
	before := p.gauge.Reading().Load
	next := p.gauge.EndAttempt(timing)
	p.engine.SetLoad(next)
	p.logChange(before, next)

	// If the round has another attempt, the observer requests the certificates itself.
	if pace.Missed && p.currentRound() != attempt.Round {
		p.syncer.RequestMissed(attempt.Round, next)
	}
}

func (p *tuner) logChange(before, next consensus.Load) {
	if before.Skipped == 0 && next.Skipped > 0 {
		p.log.Warn("node overloaded", "check", "speed")
	}
	if before.Skipped > 0 && next.Skipped == 0 {
		p.log.Info("node recovered from overload")
	}
}
