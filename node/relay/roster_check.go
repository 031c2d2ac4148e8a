package relay

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/node/health"
)

// contractSettings are the arguments of the contract's function configure.
type contractSettings struct {
	roster.Term
	maxAge uint32 // seconds
}

// logMismatch logs each new warning of the check "contract" once.
func (r *Relay) logMismatch(now time.Time) {
	if r.roster == nil {
		return
	}
	check := r.configured.check(r.roster.Current().PeriodsFrom(now))
	if check.State != health.OK && check != r.loggedCheck {
		r.Log.Warn("the contract needs other settings", "reason", check.Detail, "remedy", check.Remedy)
	}
	r.loggedCheck = check
}

// rosterChecks returns the checks "roster" and "contract". A relay without a roster has neither.
func (r *Relay) rosterChecks(now time.Time) []health.Check {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.roster == nil || r.configured.Quorum == 0 { // or the contract has not answered yet
		return nil
	}
	return []health.Check{checkFile(r.roster), r.configured.check(r.roster.Current().PeriodsFrom(now))}
}

func checkFile(file *roster.File) health.Check {
	err := file.Err()
	if err == nil {
		return health.Check{Name: "roster", State: health.OK, Detail: "the file of GP_SIGNERS is in force"}
	}
	return health.Check{
		Name:    "roster",
		State:   health.Warning,
		Detail:  err.Error(),
		Meaning: "The last valid roster stays in force, but the relay can't be restarted.",
		Remedy:  "Copy the roster to this machine again.",
	}
}

// check warns of the first period whose prices the contract may refuse. periods begins with the present one.
func (s contractSettings) check(periods []roster.Period) health.Check {
	i := slices.IndexFunc(periods, func(p roster.Period) bool { return !p.Satisfies(s.Term) })
	if i < 0 {
		return health.Check{Name: "contract", State: health.OK, Detail: "it takes all present and coming prices"}
	}
	period := periods[i]
	when := "at present"
	if i > 0 {
		when = "from " + period.From.Format(time.RFC3339)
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
func (s contractSettings) advise(earlier []roster.Period, period roster.Period) string {
	if !isConfigurable(period.Term) {
		return "Raise the quorum in the roster: the contract needs a quorum of two thirds of its signers."
	}
	if len(earlier) == 0 {
		return fmt.Sprintf("The contract's owner sends %s at once.", s.describeCall(period.Term))
	}
	date := period.From.Format(time.RFC3339)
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
		date := earlier[first].From.Format(time.RFC3339)
		window = fmt.Sprintf("after the first round from %s and %s", date, window)
	}
	return fmt.Sprintf("The contract's owner sends %s %s.", s.describeCall(bridge), window)
}

// isConfigurable reports whether the quorum is high enough for the contract: two thirds of the signers.
func isConfigurable(term roster.Term) bool { return 3*term.Quorum >= 2*len(term.Members) }

func (s contractSettings) describeCall(term roster.Term) string {
	signers := strings.ReplaceAll(fmt.Sprint(term.Members), " ", ",")
	return fmt.Sprintf("configure(%s, %d, %d)", signers, term.Quorum, s.maxAge)
}
