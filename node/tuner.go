package node

import (
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/copies"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/members"
)

// tuner lets a node learn from each attempt for the next: whether its machine keeps up, and whether its peers
// need copies of the messages. The observer calls it.
type tuner struct {
	identity
	engine  *consensus.Engine
	gauge   *load.Gauge
	copies  *copies.Gate
	members *members.Members
	link    *link
	syncer  *syncer

	peers int // on the topics when the running attempt began
}

func newTuner(self identity, m memory, l *link, s *syncer) *tuner {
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

// endAttempt judges an attempt that is over. fetch is nil if the node asked for no prices in it.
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

	// Before a later attempt of the same round the observer asks by itself.
	if pace.Missed && p.runningRound() != attempt.Round {
		p.syncer.askForMissed(missedRound{round: attempt.Round, peerCount: p.countToAsk(next)})
	}
}

// countToAsk returns how many peers are asked for a missed round. On a machine that is too slow, three
// requests would make the next round late too.
func (p *tuner) countToAsk(l consensus.Load) int {
	if l.LeavesOut(len(p.policy.Pairs)) {
		return askInParts
	}
	return askAfterRound
}

func (p *tuner) logChange(before, next consensus.Load) {
	if before.Skipped == 0 && next.Skipped > 0 {
		p.log.Warn("the machine is too slow for the rounds", "check", "speed")
	}
	if before.Skipped > 0 && next.Skipped == 0 {
		p.log.Info("the machine keeps up with the rounds again")
	}
}
