package relay

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// openRoster reads the file, if the settings name one. The contract's owner may need days to remove a key.
// With the roster, the relay stops counting a key when the network does.
func (r *Relay) openRoster() error {
	if r.SignersFile == "" || r.snapshot().roster != nil {
		return nil
	}
	file, err := roster.Open(r.SignersFile, r.MinimumSignerCount, time.Now())
	if err != nil {
		return err
	}
	r.update(func(s *status) { s.roster = file })
	return nil
}

// watchRoster follows the file until ctx ends.
func (r *Relay) watchRoster(ctx context.Context) {
	file := r.snapshot().roster
	if file == nil {
		return
	}
	file.Watch(ctx, time.Now, r.Log, func() {
		if r.changingRules.Acquire(ctx, 1) != nil {
			return
		}
		defer r.changingRules.Release(1)
		r.applyRules()
		global.Notify(r.wake)
	})
}

// rosterChecks returns the checks "roster" and "contract". A relay without a roster has neither.
func (r *Relay) rosterChecks() []health.Check {
	s := r.snapshot()
	if s.roster == nil || len(s.settings.Terms) == 0 { // or the contract has not answered yet
		return nil
	}
	return []health.Check{checkFile(s.roster), s.checkContract(time.Now())}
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

// checkContract compares the contract's signers with the roster's, at present and at each coming date.
func (s *status) checkContract(now time.Time) health.Check {
	if s.firstRelease {
		old := firstReleaseSettings{Term: s.settings.At(now), maxAge: uint32(s.settings.MaxAge / time.Second)}
		return old.check(s.roster.Current().PeriodsFrom(now))
	}
	plan := s.settings.Plan(contracts.Goal{Roster: s.roster.Current()}, now)
	if len(plan.Differences) == 0 {
		return contractIsRight()
	}
	return health.Check{
		Name:    "contract",
		State:   health.Warning,
		Detail:  strings.Join(plan.Differences, "; "),
		Meaning: "The contract may refuse prices of those rounds, or count a key that the network does not.",
		Remedy:  describeCalls(plan.Calls),
	}
}

func contractIsRight() health.Check {
	return health.Check{Name: "contract", State: health.OK, Detail: "it takes all present and coming prices"}
}

func describeCalls(calls []contracts.Call) string {
	var text strings.Builder
	for _, call := range calls {
		fmt.Fprintf(&text, "The contract's owner sends %s %s", call, call.When)
		if call.Warning != "" {
			fmt.Fprintf(&text, " (%s)", call.Warning)
		}
		text.WriteString(". ")
	}
	return text.String() + "`gossip-price contract` has the details."
}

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
