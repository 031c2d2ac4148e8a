package dashboard

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
)

// checks is the health summary shown on the page.
type checks struct {
	Time     time.Time
	State    health.State // worst state of any check
	Headline string
	Problems []problem // the worst first
	Passing  []health.Check
}

// Status returns a check's name and state, and for how long it has had that state.
func (c checks) Status(check health.Check) string {
	text := check.Name + ": " + string(check.State)
	if !check.Since.IsZero() {
		text += " for " + formatDuration(c.Time.Sub(check.Since.Time))
	}
	return text
}

// problem is a check that isn't ok, with the checks that it likely caused.
type problem struct {
	health.Check
	Worst        health.State // of the check and its consequences
	Consequences []health.Check
}

// newChecks groups the checks by their state, and those that aren't ok by their root cause.
func newChecks(list []health.Check, recorded bool, now time.Time) checks {
	summary := checks{Time: now, State: health.OK, Headline: "Healthy"}
	var failing, warnings []health.Check
	for _, c := range list {
		switch {
		case recorded && c.Name == "live_prices": // already shown as the demo mode banner
		case c.State == health.Failing:
			failing = append(failing, c)
		case c.State == health.Warning:
			warnings = append(warnings, c)
		default:
			summary.Passing = append(summary.Passing, c)
		}
	}
	switch {
	case len(failing) > 0:
		summary.State, summary.Headline = health.Failing, "Unhealthy"
	case len(warnings) > 0:
		summary.State, summary.Headline = health.Warning, "Degraded"
	}
	summary.Problems = groupByCause(slices.Concat(failing, warnings))
	return summary
}

// groupByCause returns one problem per root cause. faults must have the worst checks first.
func groupByCause(faults []health.Check) (problems []problem) {
	for _, c := range faults {
		root := rootCause(c, faults)
		i := slices.IndexFunc(problems, func(p problem) bool { return p.Name == root.Name })
		if i < 0 {
			i, problems = len(problems), append(problems, problem{Check: root, Worst: c.State})
		}
		if c.Name != root.Name {
			problems[i].Consequences = append(problems[i].Consequences, c)
		}
	}
	return problems
}

// rootCause follows likelyCauses through the faults, and returns c if none of them explains it.
func rootCause(c health.Check, faults []health.Check) health.Check {
	for _, name := range likelyCauses(c.Name) {
		if i := slices.IndexFunc(faults, func(cause health.Check) bool { return cause.Name == name }); i >= 0 {
			return rootCause(faults[i], faults)
		}
	}
	return c
}

// likelyCauses returns the checks that can explain a check, the most direct first. They must form no cycle. A fault
// may only coincide with its likely cause, so the page shows each consequence with its own finding and remedy.
func likelyCauses(check string) []string {
	return map[string][]string{
		"peers":           {"membership"},
		"members_heard":   {"peers"},
		"quorum_possible": {"peers", "members_heard"},
		"quorum_reached":  {"quorum_possible", "signer", "price", "own_prices", "safety_margin"},
		"own_prices":      {"settings_agree"},
		"price":           {"sources"},
		"backlog":         {"store", "outbox", "roster"},
	}[check]
}

// reportsLostQuorum reports whether a check says that prices have no quorum.
func reportsLostQuorum(c health.Check) bool {
	return c.State != health.OK && (c.Name == "quorum_possible" || c.Name == "quorum_reached")
}
