package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// rosterGrace is how long an operator has to update an outdated roster or to stop a former member. After
// that, the node's other checks fail, because its prices may be stale.
const rosterGrace = time.Hour

// rosterRules check that all nodes use the same roster.
func rosterRules() []Rule {
	return []Rule{{
		Name:        rosterCheck,
		Worst:       Warning,
		evaluate:    checkRoster,
		onBootstrap: true,
		Meaning:     "A node that misses a roster change stops storing prices, and may stop signing.",
		Remedy:      "Install the latest roster file on every node. No restart is needed.",
	}}
}

func checkRoster(r *Report) result {
	if r.RosterErr != nil {
		return warning("can't apply the roster file: %s", r.RosterErr).withAdvice(
			"The node keeps using the last valid roster, but may not restart with this file.",
			"Fix the roster file, or copy it again.")
	}
	const ifCanceled = " No restart is needed. If the change was canceled, update the nodes that still have it."
	v := checkProblems(OtherRoster)(r)
	if r.Network.hasProblem(r.Self, OtherRoster) {
		return v.withAdvice(
			"Once the change takes effect, this node stops storing prices. It may also stop signing, and serve stale prices.",
			"Install the latest roster file on this node. If you set it up with 'org join', get the new directory "+
				"from another operator and run that again."+ifCanceled)
	}
	return v.withRemedy("Install the latest roster file on the listed members." + ifCanceled)
}

// unlessInGrace suppresses a check during the roster grace period, so that a roster change raises at most one
// alert.
func unlessInGrace(check func(*Report) result) func(*Report) result {
	return func(r *Report) result {
		v := check(r)
		if v.state != OK && r.InRosterGrace {
			return ok("expected after a roster change: %s", v.detail)
		}
		return v
	}
}

// inGrace reports whether the node left the network, or was outvoted, within the last rosterGrace.
func inGrace(r *Report) bool {
	if left := r.Network.Roster.Left; !left.IsZero() {
		return r.Now.Sub(left.Time).Abs() < rosterGrace
	}
	// Once the node has the right roster, it needs a moment to catch up.
	isOutvoted := !r.outvoted.last.IsZero() && r.Now.Sub(r.outvoted.last).Abs() <= normalDelay(r)
	return isOutvoted && r.Now.Sub(r.outvoted.since).Abs() < rosterGrace && r.outage() < rosterGrace
}

// outage returns how long a price has been overdue, either for signing or for storing. It survives restarts.
func (r *Report) outage() time.Duration {
	var newest consensus.Round
	for _, round := range r.LastRounds {
		newest = max(newest, round)
	}
	return max(r.Now.Sub(r.firstMissed(newest).Start()), r.Now.Sub(cmp.Or(r.Backlog.Due, r.Now)))
}

// outvoted records when a node was outvoted. It is zero if the node never was.
type outvoted struct {
	since time.Time // the start of the grace period
	last  time.Time
}

// update starts the grace period. A tie between rosters grants none, because there may be no node left that writes.
// Neither does being outvoted again within rosterGrace of the last time.
func (o outvoted) update(r *Report) outvoted {
	if roster := r.Network.Roster; roster.Outvoted && !roster.Tied {
		if r.Now.Sub(o.last).Abs() > rosterGrace {
			o.since = r.Now
		}
		o.last = r.Now
	}
	return o
}

// departure finds out whether a node has left the network: the roster no longer lists it, and the members have
// disconnected it (rule 9.2). Until they do, it gets their prices, and with GP_ALLOWEDPEERS they never do.
func departure(r *Report) *Check {
	left := r.Network.Roster.Left
	if left.IsZero() || slices.ContainsFunc(r.Network.Members, func(m members.Member) bool { return m.Connected }) {
		return nil
	}
	return &Check{
		Name:    MembershipCheck,
		State:   Failing,
		Detail:  "this node left the network at " + global.RFC3339(left.Time),
		Meaning: "It gets no new prices.",
		Remedy:  "Send clients to a current member. Stop this node two minutes after it left, and delete its key.",
		Since:   left,
	}
}
