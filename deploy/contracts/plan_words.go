package contracts

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// This file finds the differences of a Plan, and puts them in words.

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
