package dashboard

import (
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/checkname"
)

// checks is the health summary shown on the page.
type checks struct {
	Time     time.Time
	State    health.State // worst state of any check
	Headline string
	Problems []problem // the worst first
	Passing  []health.Check

	DevelopmentKey bool // shown as a banner, because it says nothing about how the network is running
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

// particulars returns what follows the heading in a check's detail.
func particulars(c health.Check) string {
	return strings.TrimPrefix(c.Detail[len(c.Heading()):], ": ")
}

// newChecks groups the checks by their state, and those that aren't ok by their root cause.
func newChecks(list []health.Check, recorded bool, now time.Time) checks {
	summary := checks{Time: now, State: health.OK, Headline: "Healthy"}
	var failing, warnings []health.Check
	for _, c := range list {
		switch {
		case recorded && c.Name == "live_prices": // already shown as the demo mode banner
		case c.Name == "development_key" && c.State != health.OK:
			summary.DevelopmentKey = true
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
	for _, group := range health.GroupByCause(slices.Concat(failing, warnings)) {
		p := problem{Check: group[0], Worst: health.Warning, Consequences: group[1:]}
		if slices.ContainsFunc(group, func(c health.Check) bool { return c.State == health.Failing }) {
			p.Worst = health.Failing
		}
		summary.Problems = append(summary.Problems, p)
	}
	return summary
}

// reportsLostQuorum reports whether a check says that prices have no quorum.
func reportsLostQuorum(c health.Check) bool {
	return c.State != health.OK && checkname.In(c.Name, checkname.QuorumPossible, checkname.QuorumReached)
}
