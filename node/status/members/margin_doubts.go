package members

import (
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// A price in the last round shows what a member did. This file searches status heartbeats and connections for reasons
// why it may not take part in the coming rounds. standingOf in node/internal/margin decides whether the member counts.

// horizon is how far ahead a roster change affects the safety margin. It covers a default round. Looking further
// ahead would take the margin away for the days that operators may need to accept a change.
const horizon = 10 * time.Minute

// signingSettings decide which messages a node sends and accepts. The tolerances aren't listed, because whether they
// matter depends on the prices: see Member.AgreementLimit.
var signingSettings = []string{signersSetting, quorumSetting, "GP_PAIRS", "GP_FETCHPRICEINTERVAL", "GP_CLOCKSKEW"}

// doubt is a reason why a member may not take part in the coming rounds. outlook.describe puts it into words.
type doubt int

const (
	noDoubt doubt = iota
	runningTwice
	clockIsWrong
	noRecentHeartbeat
	justDisconnected
	justReconnected
	failedOwnCheck // it reports that one of its own checks keeps it from signing
	differentRoster
	differentSettings
	peersRunningTwice
)

// outlook is the evidence about the coming rounds.
type outlook struct {
	*Members
	found     findings
	rosters   *vote
	soon      time.Time   // the horizon
	ownRoster *rosterView // at the horizon
}

// addDoubts sets each member's Doubt, n.Mismatched, and the Cost of a roster change within the horizon.
func (m *Members) addDoubts(n *Network, found findings, rosters *vote) {
	soon := n.Time.Add(horizon)
	o := outlook{Members: m, found: found, rosters: rosters, soon: soon, ownRoster: m.ownView(soon, m.policy.At(soon))}
	for i := range n.Members {
		member := &n.Members[i]
		d := o.doubtAboutMember(n, i)
		member.Doubt, member.JustDisconnected = o.describe(d, member.Address), d == justDisconnected
		if h := m.heard[member.Address]; h != nil && member.Alive && o.doubtAboutSetup(member.Address, h) != noDoubt {
			n.Mismatched++
		}
	}
	if next := n.Roster.Next; next != nil && !next.Round.After(soon) {
		next.Cost = o.costOf(next, n)
	}
}

// doubtAboutMember is doubtAbout for the current member i, whose connections are evidence too.
func (o *outlook) doubtAboutMember(n *Network, i int) doubt {
	member := &n.Members[i]
	if member.Address != o.self && !member.Connected && hasLostPeer(n, i) {
		return justDisconnected
	}
	if d := o.doubtAbout(member.Address, n.Time.Time); d != noDoubt {
		return d
	}
	if o.dependsOnDuplicate(n, member) {
		return peersRunningTwice
	}
	return noDoubt
}

// doubtAbout returns the first doubt that applies to a current or future member. The member must be running exactly
// once, find itself able to sign, and have the same clock, roster and settings as this node.
func (o *outlook) doubtAbout(a signing.Address, now time.Time) doubt {
	h := o.lastHeartbeat(a)
	switch {
	case o.found.has(DuplicateKey, a):
		return runningTwice
	case o.found.has(WrongClock, a):
		return clockIsWrong
	case h == nil || !o.alive(now, h):
		return noRecentHeartbeat
	case h.disconnected && !h.connectedSince.IsZero():
		return justReconnected
	case h.disconnected:
		return justDisconnected
	case h.Status.GetBlockedBy() != "":
		return failedOwnCheck
	}
	return o.doubtAboutSetup(a, h)
}

// doubtAboutSetup looks for a roster or setting that may keep a member from signing with this node.
func (o *outlook) doubtAboutSetup(a signing.Address, h *heartbeat) doubt {
	switch {
	case !o.sharesRoster(a, h):
		return differentRoster
	case len(o.differingSigningSettings(h)) > 0:
		return differentSettings
	}
	return noDoubt
}

func (o *outlook) differingSigningSettings(h *heartbeat) []string {
	return slices.DeleteFunc(o.differingSettings(h), func(name string) bool {
		return !slices.Contains(signingSettings, name)
	})
}

// sharesRoster reports whether a member counts the same signatures as this node, both now and at the horizon.
func (o *outlook) sharesRoster(a signing.Address, h *heartbeat) bool {
	current := o.rosters.others[a]
	if current == nil { // this node, or an open network
		return true
	}
	return o.rosters.own.agreesSoFar(current) && o.ownRoster.agreesSoFar(new(viewOf(h.Status, o.soon)))
}

// hasLostPeer reports whether a connection in the last heartbeat of member i has closed since, according to its other
// end. That is the first sign that a member has stopped, for a node that had no connection to it.
func hasLostPeer(n *Network, i int) bool {
	member := &n.Members[i]
	return slices.ContainsFunc(member.ConnectedTo, func(k int) bool {
		peer := &n.Members[k]
		isNewer := peer.LastHeard.After(member.LastHeard.Time)
		return isNewer && len(peer.ConnectedTo) > 0 && !slices.Contains(peer.ConnectedTo, i)
	})
}

// dependsOnDuplicate reports whether all of a member's peers are running twice. Two copies disrupt each other's
// connections, so they lose some of the messages that they should forward.
func (o *outlook) dependsOnDuplicate(n *Network, member *Member) bool {
	runsOnce := func(peer int) bool { return !o.found.has(DuplicateKey, n.Members[peer].Address) }
	return len(member.ConnectedTo) > 0 && !slices.ContainsFunc(member.ConnectedTo, runsOnce)
}

// costOf returns how many spare members a change takes away.
func (o *outlook) costOf(change *Change, n *Network) int {
	dependable := func(addresses []signing.Address) (count int) {
		for _, a := range addresses {
			if o.doubtAbout(a, n.Time.Time) == noDoubt {
				count++
			}
		}
		return count
	}
	return max(0, change.Quorum-n.Roster.Quorum+dependable(change.Leaving)-dependable(change.Joining))
}

// describe returns the words that follow a member's name, as in "is running twice". They are empty for noDoubt.
func (o *outlook) describe(d doubt, a signing.Address) string {
	switch d {
	case runningTwice:
		return "is running twice"
	case clockIsWrong:
		return "has a wrong clock"
	case noRecentHeartbeat:
		return "has sent no recent status heartbeat"
	case justDisconnected:
		return "has just disconnected"
	case justReconnected:
		return "has only just reconnected"
	case failedOwnCheck:
		return "hasn't passed its " + printable(o.lastHeartbeat(a).Status.GetBlockedBy()) + " check"
	case differentRoster:
		return "has a different roster"
	case differentSettings:
		return "has a different " + strings.Join(o.differingSigningSettings(o.lastHeartbeat(a)), " and ")
	case peersRunningTwice:
		return "depends on a peer that is running twice"
	default:
		return ""
	}
}
