package contracts

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Goal is what a contract should have.
type Goal struct {
	// Roster has the members and the quorum of each round.
	Roster *roster.Roster
	// Round is the length of a round. Zero stands for 10 minutes.
	Round time.Duration
	// MaxAge is how old a price may be when it comes. With zero the contract keeps its own.
	MaxAge time.Duration
}

// Periods returns the period to configure now, and all later ones. It starts with the present period. If a
// key leaves with the next round, it starts after that change: the key may be stolen, because that is how
// `org change --at now` removes one.
func (g Goal) Periods(now time.Time) []roster.Period {
	periods := g.Roster.PeriodsFrom(now)
	first := 0
	for i := 1; i < len(periods); i++ {
		if g.losesKeySoon(periods[i-1], periods[i], now) {
			first = i
		}
	}
	return periods[first:]
}

// losesKeySoon reports whether a change looks like the answer to a theft.
func (g Goal) losesKeySoon(previous, next roster.Period, now time.Time) bool {
	return g.isNear(next.From, now) && len(previous.Without(next.Term)) > 0
}

// isNear reports whether a date is no later than that of `org change --at now`.
func (g Goal) isNear(date, now time.Time) bool {
	return date.Sub(now) <= cmp.Or(g.Round, usualRound)+shortestNotice
}

// Plan says how a contract differs from a Goal, and what its owner sends to end that.
type Plan struct {
	// Differences are sentences for people, without a full stop. There is none if nothing differs.
	Differences []string
	// Calls must be sent in this order. A difference without a call names its own way out.
	Calls []Call
}

const (
	// maxTerms is the most terms that a contract holds.
	maxTerms = 8
	// maxNotice is how long before its date a contract takes a change.
	maxNotice = 366 * 24 * time.Hour
	// shortestNotice is the least time from `org change --at now` to the round of its date.
	shortestNotice = 30 * time.Second
	// usualRound is the default of GP_FETCHPRICEINTERVAL.
	usualRound = 10 * time.Minute
)

// Plan compares a contract that has the function schedule with a goal. The settings must have a term.
// No call brings back a key that has left the roster, or that leaves with the next round: it may be stolen.
func (s Settings) Plan(goal Goal, now time.Time) Plan {
	p := newPlanner(s, goal, now)
	p.planPresent()
	for _, date := range p.comingDates() {
		p.planDate(date)
	}
	return p.Plan
}

// planner collects a Plan.
type planner struct {
	Plan
	goal    Goal
	now     time.Time
	actual  Settings        // as the contract has them
	planned Settings        // after the calls so far
	periods []roster.Period // the first one is wanted from now on
}

func newPlanner(s Settings, goal Goal, now time.Time) *planner {
	goal.Round = cmp.Or(goal.Round, usualRound)
	goal.MaxAge = cmp.Or(goal.MaxAge, s.MaxAge)
	return &planner{goal: goal, now: now, actual: s, planned: s, periods: goal.Roster.PeriodsFrom(now)}
}

// planPresent deals with the rounds up to now, and with maxAge.
func (p *planner) planPresent() {
	present := p.periods[0]
	isRight := p.actual.At(p.now).Equal(present.Term)
	if !isRight {
		p.describePresent()
		p.skipLeavingKeys()
	}
	hasUnknownPastTerm := p.describePastTerms()
	hasOtherAge := p.describeMaxAge()
	switch {
	case hasUnknownPastTerm:
		p.skipLeavingKeys()
		p.configure()
	case !p.actual.At(p.now).Equal(p.periods[0].Term):
		p.correctPresent()
	case hasOtherAge:
		p.correctMaxAge()
	}
}

// skipLeavingKeys wants the members of the next round already, if a key leaves with it.
func (p *planner) skipLeavingKeys() {
	remaining := p.goal.Periods(p.now)
	if len(remaining) < len(p.periods) {
		p.periods = remaining
		p.addDifference("a key leaves at %s and may be stolen, so no call names it: earlier prices may be refused",
			global.RFC3339(remaining[0].From))
	}
}

// correctPresent prefers a late schedule, which keeps the previous term for the prices that are on their way.
func (p *planner) correctPresent() {
	present := p.periods[0]
	before := present.From.Add(-time.Second)
	isRecent := present.From.Add(p.previousTermLasts()).After(p.now) && !present.From.After(p.now)
	hasPrevious := p.actual.At(before).Equal(p.goal.Roster.At(before))
	hasRoom := !p.planned.earliestSchedule(present.From).After(p.now)
	if !isRecent || !hasPrevious || !hasRoom {
		p.configure()
		return
	}
	p.schedule(present.From, present.Term)
	if p.actual.MaxAge != p.goal.MaxAge {
		p.correctMaxAge()
	}
}

// correctMaxAge waits while a date is near, because configure drops the terms on one side of it.
func (p *planner) correctMaxAge() {
	for _, period := range slices.Backward(p.periods) {
		over := period.From.Add(p.previousTermLasts())
		if over.After(p.now) && p.goal.isNear(period.From, p.now) {
			p.addDifference("configure would lose prices around the change of %s: correct maxAge after %s",
				global.RFC3339(period.From), global.RFC3339(over))
			return
		}
	}
	p.configure()
}

// configure plans the call that gives all rounds the term that is wanted now.
func (p *planner) configure() {
	term := p.periods[0].Term
	if p.describeRefusal("at present", term) {
		return
	}
	p.add(Call{Function: "configure", Term: term, MaxAge: p.goal.MaxAge, When: "at once"})
	p.planned = Settings{Terms: []Term{{Term: term}}, MaxAge: p.goal.MaxAge}
}

// comingDates returns the dates of the roster and of the contract, ascending.
func (p *planner) comingDates() []time.Time {
	var dates []time.Time
	for _, period := range p.periods[1:] {
		dates = append(dates, period.From)
	}
	for _, term := range p.actual.Terms {
		if term.From.After(p.now) {
			dates = append(dates, term.From)
		}
	}
	slices.SortFunc(dates, time.Time.Compare)
	return slices.CompactFunc(dates, time.Time.Equal)
}

func (p *planner) planDate(date time.Time) {
	wanted := p.wantedAt(date)
	p.describeDate(date, wanted)
	if !p.planned.At(date).Equal(wanted) {
		p.schedule(date, wanted)
	}
}

func (p *planner) wantedAt(date time.Time) roster.Term {
	if date.Before(p.periods[0].From) {
		return p.periods[0].Term
	}
	return p.goal.Roster.At(date)
}

// schedule plans the call that gives a term to the rounds from a date on.
func (p *planner) schedule(date time.Time, term roster.Term) {
	if p.describeRefusal("from "+global.RFC3339(date), term) {
		return
	}
	call := Call{Function: "schedule", Term: term, From: date, When: "at once"}
	if date.After(p.now) {
		call.Before = date
		call.When = "before " + global.RFC3339(date)
	}
	if earliest := p.planned.earliestSchedule(date); earliest.After(p.now) {
		call.After = earliest
		call.When = describeWait(earliest, date)
	}
	p.add(call)
	earlier := p.planned.termsBefore(date)
	p.planned.Terms = slices.Concat(earlier, []Term{{From: date, Term: term}})
}

// add plans a call. It warns if the call brings back a key that the owner may have taken out on purpose.
func (p *planner) add(call Call) {
	has := p.actual.At(p.now)
	present := p.periods[0]
	last := p.periods[len(p.periods)-1]
	var leaving []signing.Address
	for _, member := range call.Term.Without(has) {
		if present.Has(member) && !last.Has(member) {
			leaving = append(leaving, member)
		}
	}
	if len(leaving) > 0 {
		call.Warning = fmt.Sprintf("this call adds %s, which the roster removes later: "+
			"never send it for a stolen key", p.names(leaving))
	}
	p.Calls = append(p.Calls, call)
}

// previousTermLasts returns for how long after a date the prices of the previous term are of use.
func (p *planner) previousTermLasts() time.Duration { return min(p.actual.MaxAge, p.goal.MaxAge) }

// horizon is the time up to which the contract has forgotten its terms.
func (p *planner) horizon() time.Time { return p.now.Add(-p.actual.MaxAge) }

// earliestSchedule returns when the contract takes a change of a date: it is near enough, and has room.
func (s Settings) earliestSchedule(date time.Time) time.Time {
	nearEnough := date.Add(-maxNotice)
	earlier := s.termsBefore(date)
	tooMany := len(earlier) + 1 - maxTerms
	if tooMany <= 0 {
		return nearEnough
	}
	hasRoom := earlier[tooMany].From.Add(s.MaxAge) // the terms before this one are forgotten then
	return slices.MaxFunc([]time.Time{nearEnough, hasRoom}, time.Time.Compare)
}

// termsBefore returns the terms that begin before a date. The first one always does.
func (s Settings) termsBefore(date time.Time) []Term {
	count := 1
	for count < len(s.Terms) && s.Terms[count].From.Before(date) {
		count++
	}
	return s.Terms[:count]
}

func (p *planner) addDifference(format string, args ...any) {
	p.Differences = append(p.Differences, fmt.Sprintf(format, args...))
}

func (p *planner) describePresent() {
	p.addDifference("at present the contract %s", p.compare(p.actual.At(p.now), p.periods[0].Term))
}

// describePastTerms reports whether an ended term, which still counts for its rounds, was never the roster's.
func (p *planner) describePastTerms() (found bool) {
	known := p.goal.Roster.PeriodsFrom(p.horizon())
	for i, next := range p.actual.Terms[1:] {
		past := p.actual.Terms[i].Term
		stillCounts := next.From.After(p.horizon()) && !next.From.After(p.now)
		isKnown := slices.ContainsFunc(known, func(period roster.Period) bool { return period.Equal(past) })
		if stillCounts && !isKnown {
			found = true
			p.addDifference("for rounds before %s the contract %s",
				global.RFC3339(next.From), p.compare(past, p.goal.Roster.At(next.From.Add(-time.Second))))
		}
	}
	return found
}

// describeMaxAge reports whether maxAge differs.
func (p *planner) describeMaxAge() bool {
	has := p.actual.MaxAge / time.Second
	wanted := p.goal.MaxAge / time.Second
	switch {
	case has < wanted:
		p.addDifference("maxAge is %d s, want %d s: the contract may refuse the newest price as too old",
			has, wanted)
	case has > wanted:
		p.addDifference("maxAge is %d s, want %d s: the contract takes older prices than it needs to", has, wanted)
	}
	return has != wanted
}

func (p *planner) describeDate(date time.Time, wanted roster.Term) {
	before := date.Add(-time.Second)
	has := p.actual.At(date)
	switch {
	case has.Equal(wanted):
	case !wanted.Equal(p.wantedAt(before)):
		p.addDifference("from %s the contract %s", global.RFC3339(date), p.compare(has, wanted))
	case !has.Equal(p.actual.At(before)):
		p.addDifference("the contract plans a change for %s that the roster does not have: from then on it %s",
			global.RFC3339(date), p.compare(has, wanted))
	}
}

// describeRefusal reports whether the contract refuses a term.
func (p *planner) describeRefusal(when string, term roster.Term) bool {
	err := CheckTerm(term)
	if err != nil {
		p.addDifference("%s no call helps, because %v", when, err)
	}
	return err != nil
}

// compare returns the rest of a sentence that begins with "the contract". The terms must differ.
func (p *planner) compare(has, wanted roster.Term) string {
	var parts []string
	if lacking := wanted.Without(has); len(lacking) > 0 {
		parts = append(parts, "lacks "+p.names(lacking))
	}
	if surplus := has.Without(wanted); len(surplus) > 0 {
		parts = append(parts, "has "+p.names(surplus)+" left over")
	}
	if has.Quorum != wanted.Quorum {
		parts = append(parts, fmt.Sprintf("has a quorum of %d instead of %d", has.Quorum, wanted.Quorum))
	}
	return strings.Join(parts, "; it ")
}

// names lists addresses, with their names if the roster has some.
func (p *planner) names(addresses []signing.Address) string {
	names := make([]string, len(addresses))
	for i, address := range addresses {
		names[i] = address.String()
		if name := p.goal.Roster.NameOf(address); name != "" {
			names[i] = fmt.Sprintf("%.40s (%s)", name, address)
		}
	}
	return strings.Join(names, ", ")
}

// describeWait says when to send a schedule that the contract does not take yet.
func describeWait(earliest, date time.Time) string {
	const reason = "a contract holds 8 terms, and takes a date a year ahead at most"
	if earliest.Before(date) {
		return fmt.Sprintf("after %s and before %s (%s)", global.RFC3339(earliest), global.RFC3339(date), reason)
	}
	return fmt.Sprintf("at %s, so prices from %s until then may be refused (%s)",
		global.RFC3339(earliest), global.RFC3339(date), reason)
}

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
