package health

import (
	"cmp"
	"time"

	"github.com/gossip-price/gossip-price/node/members"
)

// sidelinedTime is how long an operator has to copy the roster to a late node, or to stop a former member.
// After it the node's other checks fail, because its prices may be old.
const sidelinedTime = time.Hour

// rosterRules check that all nodes run by the same roster.
func rosterRules() []Rule {
	return []Rule{{
		Name:        "roster",
		Worst:       Warning,
		evaluate:    checkRoster,
		onBootstrap: true,
		Meaning: "A node without the newest roster misses a change of members or quorum. From that round on it " +
			"writes no rows, and may show old prices.",
		Remedy: "Copy the newest roster to the file that GP_SIGNERS names on that node. It needs no restart.",
	}}
}

func checkRoster(s *Snapshot) verdict {
	if s.RosterFile != nil {
		v := warning("the last valid roster stays in force: %s", s.RosterFile)
		v.remedy = "Correct the file, or copy it again. The node would not start with it."
		return v
	}
	return checkProblems(members.OtherRoster)(s)
}

// unlessSidelined excuses a check while a change of the roster explains it, so that one cause makes one
// warning at most.
func unlessSidelined(check func(*Snapshot) verdict) func(*Snapshot) verdict {
	return func(s *Snapshot) verdict {
		v := check(s)
		if v.state != OK && sidelined(s) {
			return ok("expected after a change of the roster: %s", v.detail)
		}
		return v
	}
}

// sidelined reports whether the node has lately left the network, or been outvoted.
func sidelined(s *Snapshot) bool {
	since := cmp.Or(s.Network.Roster.Left.Time, s.run.outvotedSince)
	return !since.IsZero() && s.Now.Sub(since).Abs() < sidelinedTime
}

func (r *run) recordOutvoted(s *Snapshot) {
	if s.Network.Roster.Outvoted {
		r.outvotedSince = cmp.Or(r.outvotedSince, s.Now)
	} else {
		r.outvotedSince = time.Time{}
	}
}
