package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/node/members"
)

// upgradeTime is how long versions may differ without a warning, to allow for a rolling upgrade.
const upgradeTime = time.Hour

const protocolMeaning = "Nodes with different protocol versions can't communicate."

// networkRules report the problems that package members finds in the status heartbeats.
func networkRules() []Rule {
	return []Rule{{
		Name:        "settings_agree",
		Worst:       Warning,
		evaluate:    checkProblems(members.Settings),
		onBootstrap: true,
		Meaning:     "Nodes with different settings may not sign or store the same prices.",
		Remedy:      "Use the same values on all nodes. 'gossip-price config' prints a node's settings.",
	}, {
		Name:        "versions_agree",
		Worst:       Warning,
		evaluate:    checkVersions,
		onBootstrap: true,
		Meaning:     "An upgrade is incomplete.",
		Remedy:      "Upgrade all nodes to the same version.",
	}, {
		Name:     "members_heard",
		Worst:    Warning,
		evaluate: checkProblems(members.Silent),
		Meaning:  "Offline members don't sign, so the network tolerates fewer failures.",
		Remedy:   "Start the member. If it is running, run 'gossip-price status' on it.",
	}, {
		Name:     "reception",
		Worst:    Warning,
		evaluate: checkProblems(members.Disconnected, members.Receives),
		Meaning:  "Messages between two members may be delayed or lost.",
		Remedy:   "Check the firewall, NAT and GP_EXTERNALADDR of both members.",
	}, {
		Name:     "stores_agree",
		Worst:    Warning,
		evaluate: checkProblems(members.Store),
		Meaning:  "Prices go to more than one database, and each may be incomplete.",
		Remedy:   "Use the same GP_DATABASEURL on all members, unless separate databases are intended.",
	}, {
		Name:     "others",
		Worst:    Warning,
		evaluate: checkOtherClocks,
		Meaning:  "Another member's clock is wrong, so its observations are ignored.",
		Remedy:   "Synchronize that member's clock with NTP.",
	}}
}

// checkProblems returns a check that warns about problems of the given kinds.
func checkProblems(kinds ...members.Kind) func(*Snapshot) result {
	return func(s *Snapshot) result {
		return warnAbout(s, func(p *members.Problem) bool { return slices.Contains(kinds, p.Kind) })
	}
}

// checkVersions warns about a protocol mismatch immediately, and about a version mismatch after upgradeTime.
func checkVersions(s *Snapshot) result {
	v := warnAbout(s, func(p *members.Problem) bool {
		unfinished := p.Kind == members.Version && s.Now.Sub(p.Since.Time) >= upgradeTime
		return unfinished || p.Kind == members.Protocol
	})
	if checkProblems(members.Protocol)(s).state != OK {
		return v.withAdvice(protocolMeaning, "")
	}
	return v
}

// checkOtherClocks warns about other members' clocks. checkClock covers this node's clock.
func checkOtherClocks(s *Snapshot) result {
	return warnAbout(s, func(p *members.Problem) bool {
		return p.Kind == members.WrongClock && !slices.Contains(p.Members, s.Self)
	})
}

// warnAbout returns a warning that lists the network problems matching wanted, or ok if there are none.
func warnAbout(s *Snapshot, wanted func(*members.Problem) bool) result {
	var texts []string
	for i := range s.Network.Problems {
		if p := &s.Network.Problems[i]; wanted(p) {
			texts = append(texts, p.Text)
		}
	}
	if len(texts) > 0 {
		return warning("%s", Named(texts, "; "))
	}
	return ok("no problems found")
}

// rosterGrace is how long an operator has to update an outdated roster or to stop a former member. After
// that, the node's other checks fail, because its prices may be stale.
const rosterGrace = time.Hour

// rosterRules check that all nodes use the same roster.
func rosterRules() []Rule {
	return []Rule{{
		Name:        "roster",
		Worst:       Warning,
		evaluate:    checkRoster,
		onBootstrap: true,
		Meaning:     "A node that misses a roster change stops storing prices and may serve stale ones.",
		Remedy:      "Install the latest roster file on every node. No restart is needed.",
	}}
}

func checkRoster(s *Snapshot) result {
	if s.RosterErr != nil {
		return warning("can't apply the roster file: %s", s.RosterErr).withAdvice(
			"The node keeps using the last valid roster, but may not restart with this file.",
			"Fix the roster file, or copy it again.")
	}
	const ifCanceled = " No restart is needed. If the change was canceled, update the nodes that still have it."
	v := checkProblems(members.OtherRoster)(s)
	isOutdated := slices.ContainsFunc(s.Network.Problems, func(p members.Problem) bool {
		return p.Kind == members.OtherRoster && slices.Contains(p.Members, s.Self)
	})
	if isOutdated {
		return v.withAdvice(
			"Once the change takes effect, this node stops storing prices and may serve stale ones.",
			"Install the latest roster file on this node."+ifCanceled)
	}
	return v.withRemedy("Install the latest roster file on the listed members." + ifCanceled)
}

// unlessInGrace suppresses a check during the roster grace period, so that a roster change raises at most one
// warning.
func unlessInGrace(check func(*Snapshot) result) func(*Snapshot) result {
	return func(s *Snapshot) result {
		v := check(s)
		if v.state != OK && inGrace(s) {
			return ok("expected after a roster change: %s", v.detail)
		}
		return v
	}
}

// inGrace reports whether the node left the network, or was outvoted, within the last rosterGrace.
func inGrace(s *Snapshot) bool {
	since := cmp.Or(s.Network.Roster.Left.Time, s.run.outvotedSince)
	return !since.IsZero() && s.Now.Sub(since).Abs() < rosterGrace
}

func (r *run) recordOutvoted(s *Snapshot) {
	if s.Network.Roster.Outvoted {
		r.outvotedSince = cmp.Or(r.outvotedSince, s.Now)
	} else {
		r.outvotedSince = time.Time{}
	}
}
