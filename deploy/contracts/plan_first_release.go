package contracts

import (
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
)

// PlanFirstRelease is Plan for a contract of the first release. That knows no dates, so each change needs a
// configure in the time in which the network's term satisfies the contract's, old and new.
func (s Settings) PlanFirstRelease(goal Goal, now time.Time) Plan {
	p := newPlanner(s, goal, now)
	has := s.At(now)
	switch {
	case p.isAhead():
		p.periods = p.periods[1:]
	case !has.Equal(p.periods[0].Term):
		p.describePresent()
		p.skipLeavingKeys()
	}
	if p.describeMaxAge() {
		p.skipLeavingKeys()
	}
	if s.MaxAge != p.goal.MaxAge || !has.Equal(p.periods[0].Term) {
		p.configure()
		p.awaitFirstRound()
	}
	for i, period := range p.periods[1:] {
		p.describeDate(period.From, period.Term)
		p.planWindow(p.periods[i], p.periods[i+1:])
	}
	return p.Plan
}

// isAhead reports whether the contract has the next term, and takes the present prices with it.
func (p *planner) isAhead() bool {
	has := p.actual.At(p.now)
	return len(p.periods) > 1 && has.Equal(p.periods[1].Term) && p.periods[0].Satisfies(has)
}

// awaitFirstRound delays the present configure if it would refuse a price of the previous term.
func (p *planner) awaitFirstRound() {
	present := p.periods[0]
	previous := p.goal.Roster.At(present.From.Add(-time.Second))
	round := p.firstRoundFrom(present.From)
	isRecent := round.After(p.horizon()) && !present.From.After(p.now)
	canWait := present.Satisfies(p.actual.At(p.now))
	if len(p.Calls) > 0 && isRecent && canWait && !previous.Satisfies(present.Term) {
		p.Calls[0].After = round
		p.Calls[0].When = describeWindow(round, time.Time{})
	}
}

// planWindow plans configure for the first of the coming periods.
func (p *planner) planWindow(previous roster.Period, coming []roster.Period) {
	period := coming[0]
	if p.describeRefusal("from "+global.RFC3339(period.From), period.Term) {
		return
	}
	call := Call{Function: "configure", Term: period.Term, MaxAge: p.goal.MaxAge}
	round := p.firstRoundFrom(period.From)
	switch {
	case previous.Satisfies(period.Term):
		call.Before = round
		if begin := p.firstRoundFrom(previous.From); begin.After(p.horizon()) {
			call.After = begin
		}
		call.When = describeWindow(call.After, call.Before)
	case period.Satisfies(previous.Term):
		call.After = round
		if len(coming) > 1 {
			call.Before = p.firstRoundFrom(coming[1].From)
		}
		call.When = describeWindow(call.After, call.Before)
	default:
		call.After = round
		call.When = "at " + global.RFC3339(round) + "; prices around that time may be refused, " +
			"unless the change is split into two dates as docs/onchain.md shows"
	}
	if !call.After.IsZero() && p.goal.losesKeySoon(previous, period, p.now) {
		call.When += ". At once if a key was stolen"
	}
	p.add(call)
}

func (p *planner) firstRoundFrom(date time.Time) time.Time {
	if date.IsZero() {
		return date
	}
	policy := consensus.Policy{Interval: p.goal.Round}
	return policy.FirstRoundFrom(date).Start().UTC()
}

// describeWindow says when to send configure. One of the times may be zero.
func describeWindow(round, before time.Time) string {
	if round.IsZero() {
		return "before " + global.RFC3339(before)
	}
	when := fmt.Sprintf("when the contract has a price of the round of %s or a later one", global.RFC3339(round))
	if before.IsZero() {
		return when
	}
	return when + ", and before " + global.RFC3339(before)
}
