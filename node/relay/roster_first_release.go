package relay

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// firstReleaseSettings are those of a contract of the first release, which knows no dates.
type firstReleaseSettings struct {
	roster.Term
	maxAge uint32 // seconds
}

// check warns of the first period whose prices the contract may refuse. periods begins with the present one.
func (s firstReleaseSettings) check(periods []roster.Period) health.Check {
	i := slices.IndexFunc(periods, func(p roster.Period) bool { return !p.Satisfies(s.Term) })
	if i < 0 {
		return contractIsRight()
	}
	period := periods[i]
	when := "at present"
	if i > 0 {
		when = "from " + global.RFC3339(period.From)
	}
	return health.Check{
		Name:  "contract",
		State: health.Warning,
		Detail: fmt.Sprintf("%s the network's quorum is %d; the contract lacks %d of its members and needs %d",
			when, period.Quorum, len(period.Without(s.Term)), s.Quorum),
		Meaning: "The contract refuses some or all prices of those rounds.",
		Remedy:  s.advise(periods[:i], period),
	}
}

// advise says what to configure for a period, and when. earlier are the periods from the present to that one.
func (s firstReleaseSettings) advise(earlier []roster.Period, period roster.Period) string {
	if !isConfigurable(period.Term) {
		return "Raise the quorum in the roster: the contract needs a quorum of two thirds of its signers."
	}
	if len(earlier) == 0 {
		return fmt.Sprintf("The contract's owner sends %s at once.", s.describeCall(period.Term))
	}
	date := global.RFC3339(period.From)
	// No transaction is mined exactly between two rounds, so the settings must suit the previous period too.
	previous := earlier[len(earlier)-1]
	staying := previous.Quorum - len(previous.Without(period.Term))
	bridge := roster.Term{Members: period.Members, Quorum: min(period.Quorum, staying)}
	if !isConfigurable(bridge) {
		return fmt.Sprintf("Split the change into two dates, as docs/onchain.md shows. "+
			"Or the contract's owner sends %s at %s, and prices around that time may be refused.",
			s.describeCall(period.Term), date)
	}
	first := len(earlier) - 1
	for first > 0 && earlier[first-1].Satisfies(bridge) {
		first--
	}
	window := "before " + date
	if first > 0 {
		date := global.RFC3339(earlier[first].From)
		window = fmt.Sprintf("after the first round from %s and %s", date, window)
	}
	return fmt.Sprintf("The contract's owner sends %s %s.", s.describeCall(bridge), window)
}

// isConfigurable reports whether the quorum is high enough for the contract: two thirds of the signers.
func isConfigurable(term roster.Term) bool { return 3*term.Quorum >= 2*len(term.Members) }

func (s firstReleaseSettings) describeCall(term roster.Term) string {
	signers := strings.ReplaceAll(fmt.Sprint(term.Members), " ", ",")
	return fmt.Sprintf("configure(%s, %d, %d)", signers, term.Quorum, s.maxAge)
}
