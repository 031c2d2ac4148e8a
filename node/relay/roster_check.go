package relay

import (
	"fmt"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/health"
)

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
