package health

import (
	"cmp"
	"time"

	"github.com/gossip-price/gossip-price/node/members"
)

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
