package health

import "time"

// debounceTime is how long a check must stay in a new state before that state is reported.
const debounceTime = 3 * time.Second

// Report is the judgment of a Snapshot. It is immutable, so its readers can share it.
type Report struct {
	Snapshot
	Network Network // the snapshot's, with its problems and its margin
	Checks  []Check // always in the same order
	// InRosterGrace is true if the node left the network, or was outvoted by a majority, less than an hour ago. Missing
	// peers and prices are expected during that time and raise no alerts.
	InRosterGrace bool
	// Departure says why a former member is not ready, and is nil on other nodes. It isn't one of Checks, because a
	// failing check would also raise alerts, and the operator has an hour to stop the node.
	Departure *Check

	// The next report reads the fields below.
	outvoted outvoted
	trends   []trend // parallel to Checks
	wasReady bool    // the node has been ready at least once
}

// trend is a check's latest state, which may not have lasted long enough to be reported.
type trend struct {
	state State
	since time.Time
}

// Judge is the only place where a running node's health is decided. It is pure: to tell how long a fault has lasted, it
// takes the previous report, which is nil at first. Call it at least every Period.
func Judge(s Snapshot, previous *Report) *Report {
	if previous == nil {
		previous = new(Report)
	}
	r := &Report{Snapshot: s, Network: judgeNetwork(&s, &previous.Network)}
	r.addChecks(previous)
	return r
}

func (r *Report) addChecks(previous *Report) {
	r.outvoted = previous.outvoted.update(r)
	r.InRosterGrace, r.Departure = inGrace(r), departure(r)
	for _, rule := range rules {
		if rule.runsOn(r.Bootstrap) {
			r.add(rule, previous)
		}
	}
	r.wasReady = previous.wasReady || Worst(r.Checks) != Failing
}

// add evaluates a rule, and reports a new state once it has been stable for debounceTime. Debouncing starts only after
// the node has first been ready, so that startup progress shows immediately.
func (r *Report) add(rule Rule, previous *Report) {
	check := rule.describe(rule.evaluate(r))
	latest := trend{state: check.State, since: r.Taken}
	if i := len(r.Checks); i < len(previous.Checks) {
		if previous.trends[i].state == latest.state {
			latest = previous.trends[i]
		}
		isStable := r.Taken.Sub(latest.since) >= debounceTime-minGap // a snapshot may come a little early
		switch reported := previous.Checks[i]; {
		case check.State == reported.State:
			check.Since = reported.Since
		case isStable || rule.isImmediate || !previous.wasReady:
			check.Since.Time = r.Now
		default:
			check = reported
		}
	}
	r.Checks, r.trends = append(r.Checks, check), append(r.trends, latest)
}

// Failing returns the failing checks. The node is ready if there are none, unless it has left the network.
func (r *Report) Failing() []Check { return inState(r.Checks, Failing) }
