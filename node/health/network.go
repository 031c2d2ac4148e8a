package health

import (
	"cmp"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/node/members"
)

// upgradeTime is how long versions may differ, because nodes are upgraded one after the other.
const upgradeTime = time.Hour

// networkRules report the problems that package members finds in the heartbeats.
func networkRules() []Rule {
	return []Rule{{
		Name:        "settings_agree",
		Worst:       Warning,
		evaluate:    checkProblems(members.Settings),
		onBootstrap: true,
		Meaning:     "Nodes with different settings don't sign or store the same prices.",
		Remedy:      "Give all nodes the same values. 'gossip-price config' shows those of a node.",
	}, {
		Name:        "versions_agree",
		Worst:       Warning,
		evaluate:    checkVersions,
		onBootstrap: true,
		Meaning:     "An upgrade was not finished. Nodes that speak different protocols don't work together.",
		Remedy:      "Bring all nodes to the same version.",
	}, {
		Name:     "members_heard",
		Worst:    Warning,
		evaluate: checkProblems(members.Silent),
		Meaning:  "Silent members don't sign. If more fail, prices may miss their quorum.",
		Remedy:   "Check whether they run, and their clocks, keys and network keys.",
	}, {
		Name:     "reception",
		Worst:    Warning,
		evaluate: checkProblems(members.Disconnected, members.Receives),
		Meaning:  "Prices reach a member late or not at all.",
		Remedy:   "Check the line between the two: firewall, NAT, GP_EXTERNALADDR.",
	}, {
		Name:     "stores_agree",
		Worst:    Warning,
		evaluate: checkProblems(members.Store),
		Meaning:  "Prices are in several databases, and none may have all.",
		Remedy:   "Give all members the same GP_DATABASEURL, unless each is meant to have its own database.",
	}, {
		Name:     "others",
		Worst:    Warning,
		evaluate: checkOtherClocks,
		Meaning:  "The network ignores what a member with a wrong clock observes.",
		Remedy:   "Synchronise that member's clock by NTP.",
	}}
}

// checkProblems returns a check that warns of problems of some kinds.
func checkProblems(kinds ...members.Kind) func(*Snapshot) verdict {
	return func(s *Snapshot) verdict {
		return warnOfProblems(s, func(p *members.Problem) bool { return slices.Contains(kinds, p.Kind) })
	}
}

// checkVersions warns of versions that have differed for longer than an upgrade takes, and at once of
// protocols.
func checkVersions(s *Snapshot) verdict {
	return warnOfProblems(s, func(p *members.Problem) bool {
		unfinished := p.Kind == members.Version && s.Now.Sub(p.Since.Time) >= upgradeTime
		return unfinished || p.Kind == members.Protocol
	})
}

// checkOtherClocks warns of the clocks of others. This node's has a check of its own.
func checkOtherClocks(s *Snapshot) verdict {
	return warnOfProblems(s, func(p *members.Problem) bool {
		return p.Kind == members.WrongClock && !slices.Contains(p.Members, s.Self)
	})
}

// warnOfProblems names the wanted problems of the network, if there are any.
func warnOfProblems(s *Snapshot, wanted func(*members.Problem) bool) verdict {
	var texts []string
	for i := range s.Network.Problems {
		if p := &s.Network.Problems[i]; wanted(p) {
			texts = append(texts, p.Text)
		}
	}
	if len(texts) > 0 {
		return warning("%s", Named(texts, "; "))
	}
	return ok("no problem")
}

// rosterGrace is how long an operator has to copy the roster to a late node, or to stop a former member.
// After it the node's other checks fail, because its prices may be old.
const rosterGrace = time.Hour

// rosterRules check that all nodes run by the same roster.
func rosterRules() []Rule {
	return []Rule{{
		Name:        "roster",
		Worst:       Warning,
		evaluate:    checkRoster,
		onBootstrap: true,
		Meaning: "A node without the newest roster misses a change of members or quorum. From that round on it " +
			"writes no rows, and may show old prices.",
		Remedy: "Copy the newest roster to the file that GP_SIGNERS names on that node. " +
			"It needs no restart. If a change was cancelled, the node that still knows of it needs the file.",
	}}
}

func checkRoster(s *Snapshot) verdict {
	if s.RosterErr != nil {
		v := warning("the last valid roster stays in force: %s", s.RosterErr)
		v.remedy = "Correct the file, or copy it again. The node would not start with it."
		return v
	}
	return checkProblems(members.OtherRoster)(s)
}

// unlessInGrace excuses a check while a change of the roster explains it, so that one cause makes one
// warning at most.
func unlessInGrace(check func(*Snapshot) verdict) func(*Snapshot) verdict {
	return func(s *Snapshot) verdict {
		v := check(s)
		if v.state != OK && inGrace(s) {
			return ok("expected after a change of the roster: %s", v.detail)
		}
		return v
	}
}

// inGrace reports whether the node has lately left the network, or been outvoted.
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
