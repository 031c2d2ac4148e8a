package dashboard

import (
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
	"github.com/gossip-price/gossip-price/node/internal/margin"
	"github.com/gossip-price/gossip-price/node/members"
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

// problem is a check that isn't ok, with the checks that it caused.
type problem struct {
	health.Check
	Worst        health.State // of the check and its consequences
	Consequences []health.Check
}

// newChecks groups the checks by their state, and those that aren't ok by their root cause.
func newChecks(list []health.Check, d *diagnosis, recorded bool, now time.Time) checks {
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
	summary.Problems = d.group(slices.Concat(failing, warnings))
	return summary
}

// diagnosis holds the evidence for whether one check caused another. A bootstrap node's is empty.
type diagnosis struct {
	network *members.Network
	stalled []*agreement.Verdict // the current verdicts that have no quorum
}

func newDiagnosis(n *members.Network) *diagnosis {
	d := &diagnosis{network: n}
	if n.Margin != nil && n.Margin.Failures < 0 {
		d.stalled = slices.DeleteFunc(margin.Current(n), func(v *agreement.Verdict) bool {
			return margin.Weakest(n, []*agreement.Verdict{v}).Failures >= 0
		})
	}
	return d
}

// group returns one problem per root cause. faults must have the worst checks first.
func (d *diagnosis) group(faults []health.Check) (problems []problem) {
	for _, c := range faults {
		root := d.rootCause(c, faults)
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

func (d *diagnosis) rootCause(c health.Check, faults []health.Check) health.Check {
	if i := slices.IndexFunc(faults, func(cause health.Check) bool { return d.causes(cause, c) }); i >= 0 {
		return d.rootCause(faults[i], faults)
	}
	return c
}

// causes reports whether one fault accounts for another. Merely occurring together isn't enough, because that
// would hide an independent problem. The relation must have no cycles.
func (d *diagnosis) causes(cause, effect health.Check) bool {
	switch effect.Name {
	case "members_heard":
		return cause.Name == "peers"
	case "quorum_possible":
		return cause.Name == "peers" || cause.Name == "members_heard"
	case "quorum_reached":
		return d.costsQuorum(cause)
	case "price": // the failing source may serve only other pairs
		source, _, _ := strings.Cut(cause.Detail, " has been ")
		return cause.Name == "sources" && strings.Contains(effect.Detail, source)
	case "backlog":
		return cause.Name == "store" || cause.Name == "outbox"
	}
	return false
}

// costsQuorum reports whether a fault has a part in every pair that has no quorum.
func (d *diagnosis) costsQuorum(cause health.Check) bool {
	unaffected := func(v *agreement.Verdict) bool { return !d.costsVote(cause, v) }
	return cause.Name == "quorum_possible" || len(d.stalled) > 0 && !slices.ContainsFunc(d.stalled, unaffected)
}

// costsVote reports whether a verdict shows the fault that a check reports.
func (d *diagnosis) costsVote(cause health.Check, v *agreement.Verdict) bool {
	switch cause.Name {
	case "price", "signer":
		return v.Of(d.network.Self).IsMissing()
	case "own_prices":
		return v.Of(d.network.Self).Stance == agreement.Outlier
	case "safety_margin":
		return slices.ContainsFunc(d.network.Problems, func(p members.Problem) bool {
			return p.Kind == members.Outlier && v.Of(p.Members[0]).Stance == agreement.Outlier ||
				p.Kind == members.Absent && v.Of(p.Members[0]).IsMissing()
		})
	}
	return false
}

// explainsLostQuorum reports whether one of the checks already says why the stalled pairs have no quorum.
func (d *diagnosis) explainsLostQuorum(list []health.Check) bool {
	// quorum_reached explains one pair as an example, which covers the others only if they fared alike.
	differ := slices.ContainsFunc(d.stalled, func(v *agreement.Verdict) bool {
		return v.Attempt != d.stalled[0].Attempt || !v.HasSameStances(d.stalled[0])
	})
	return slices.ContainsFunc(list, func(c health.Check) bool {
		return c.State != health.OK && (d.costsQuorum(c) || c.Name == "quorum_reached" && !differ)
	})
}
