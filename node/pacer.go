package node

import (
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/copies"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/members"
)

// pacer lets a node learn from each attempt for the next: whether its machine keeps up, and whether its peers
// need copies of the messages. The observer calls it.
type pacer struct {
	identity
	engine  *consensus.Engine
	gauge   *load.Gauge
	copies  *copies.Gate
	members *members.Members
	link    *link
	syncer  *syncer
}

func newPacer(self identity, m memory, l *link, s *syncer) *pacer {
	return &pacer{
		identity: self,
		engine:   m.engine,
		gauge:    m.gauge,
		copies:   m.copies,
		members:  m.members,
		link:     l,
		syncer:   s,
	}
}

func (p *pacer) beginAttempt() {
	p.copies.BeginAttempt(copies.State{
		Connected: p.members.AllConnected(p.now(), p.link.connected()),
		Busy:      p.gauge.Reading().Load.Busy,
	})
}

// endAttempt judges an attempt that is over. fetched says that the node had prices to sign in it.
func (p *pacer) endAttempt(attempt consensus.Attempt, fetched bool) {
	var pace consensus.Pace
	if fetched {
		pace = p.engine.Pace(attempt)
		p.copies.EndAttempt(pace.Swift)
	}
	start, end, _ := p.policy.Times(attempt)
	before := p.gauge.Reading().Load
	next := p.gauge.EndAttempt(end.Sub(start), pace.Took)
	p.engine.SetLoad(next)
	p.logChange(before, next)

	// Before a later attempt of the same round the observer asks by itself.
	if pace.Missed && !next.Busy && p.runningRound() != attempt.Round {
		p.syncer.askForMissed(attempt.Round)
	}
}

func (p *pacer) logChange(before, next consensus.Load) {
	if before.Skipped == 0 && next.Skipped > 0 {
		p.log.Warn("the machine is too slow for the rounds", "check", "speed")
	}
	if before.Skipped > 0 && next.Skipped == 0 {
		p.log.Info("the machine keeps up with the rounds again")
	}
}
