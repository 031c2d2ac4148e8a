package health

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/node/status/members"
)

// upgradeTime is how long versions may differ without a warning, to allow for a rolling upgrade.
const upgradeTime = time.Hour

const protocolMeaning = "Nodes with different protocol versions can't communicate."

// networkRules report the problems in Network.Problems.
func networkRules() []Rule {
	return []Rule{{
		Name:        settingsAgreeCheck,
		Worst:       Warning,
		evaluate:    checkSettingsAgree,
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
		Name:        MembersHeardCheck,
		Worst:       Warning,
		evaluate:    checkMembersHeard,
		isImmediate: true,
		Meaning:     "Offline members don't sign, so the network tolerates fewer failures.",
		Remedy:      "Start the member. If it is running, run 'gossip-price status' on it.",
	}, {
		Name:     "reception",
		Worst:    Warning,
		evaluate: checkReception,
		Meaning:  "One member's observations aren't reaching another, or the members reach each other only through one.",
		Remedy:   "Check the firewall, NAT and GP_EXTERNALADDR of both members.",
	}, {
		Name:     "stores_agree",
		Worst:    Warning,
		evaluate: checkProblems(Store),
		Meaning:  "A member has its own database, and that database is falling behind.",
		Remedy:   "Run 'gossip-price status' on that member. Its prices stay in its journal until they are stored.",
	}, {
		Name:     "others",
		Worst:    Warning,
		evaluate: checkOtherClocks,
		Meaning:  "Another member's clock is wrong, so its observations are ignored.",
		Remedy:   "Synchronize that member's clock with NTP.",
	}}
}

// checkProblems returns a check that warns about problems of the given kinds.
func checkProblems(kinds ...Kind) func(*Report) result {
	return func(r *Report) result {
		return warnAbout(r, func(p *Problem) bool { return slices.Contains(kinds, p.Kind) })
	}
}

// checkMembersHeard warns about members that have been silent for a while. Until there is one, it names those that
// have only just gone, so that the page never calls a network healthy while it shows a member as missing.
func checkMembersHeard(r *Report) result {
	n := &r.Network
	v := checkProblems(Silent)(r)
	if v.state != OK || r.Policy.Open() || n.Roster.Outvoted || !n.Roster.Left.IsZero() {
		return v // members are free to leave, or this node's roster is not the network's
	}
	var texts []string
	for i := range n.Members {
		switch m := &n.Members[i]; {
		case m.LastHeard.IsZero(): // it hasn't gone: this node may have just started, or just admitted it
		case n.hasProblem(m.Address, Protocol, Settings, DuplicateKey): // that explains its absence
		case m.State() == members.Offline:
			texts = append(texts, n.Names.Label(m.Address)+" is offline")
		case m.State() == members.JustDisconnected:
			texts = append(texts, n.Names.Label(m.Address)+" has just disconnected")
		}
	}
	if len(texts) == 0 {
		return v
	}
	// It may be running, and reachable only through others.
	return warning("%s", Named(texts, "; ")).withRemedy(
		"If the member is stopped, start it. Otherwise check again in a minute: its next status heartbeat clears this.")
}

// checkSettingsAgree warns about members with different settings. A feeds file gets its own remedy, because
// the config command prints only its path.
func checkSettingsAgree(r *Report) result {
	v := checkProblems(Settings)(r)
	differingMembers := 0
	var settings []string
	for _, p := range r.Network.Problems {
		if len(p.Settings) > 0 {
			differingMembers++
			settings = append(settings, p.Settings...)
		}
	}
	if differingMembers > 1 { // otherwise the heading would blame the first member
		v.detail = "this node's settings differ from those of several others: " + v.detail
	}
	if slices.Contains(settings, "GP_SHAREDFEEDS") {
		return v.withAdvice("The nodes started with different feeds files, so their prices may disagree.",
			"Have every member accept the latest feeds file and settings with 'org join', and then restart its node.")
	}
	if slices.Contains(settings, "GP_FEEDS") {
		return v.withAdvice("A pair may stop while its price is beyond one member's limit.",
			"Use the same settings on all nodes, and the same limits in their feeds files.")
	}
	return v
}

// checkReception warns about observations that are being lost, and about those that would be without a hub.
func checkReception(r *Report) result {
	v := checkProblems(Disconnected, Receives, Hub)(r)
	if checkProblems(Hub)(r).state != OK {
		return v.withAdvice("Prices stop if that member fails or restarts, whatever the safety margin is.",
			"Have a second member accept connections from all the others: check its firewall, NAT and GP_EXTERNALADDR.")
	}
	return v.withAdvice("One member's observations aren't reaching another.", "")
}

// checkVersions warns about a protocol mismatch immediately, and about a version mismatch after upgradeTime.
func checkVersions(r *Report) result {
	v := warnAbout(r, func(p *Problem) bool {
		unfinished := p.Kind == Version && r.Now.Sub(p.Since.Time) >= upgradeTime
		return unfinished || p.Kind == Protocol
	})
	if checkProblems(Protocol)(r).state != OK {
		return v.withAdvice(protocolMeaning, "")
	}
	return v
}

// checkOtherClocks warns about other members' clocks. checkClock covers this node's clock.
func checkOtherClocks(r *Report) result {
	return warnAbout(r, func(p *Problem) bool {
		return p.Kind == WrongClock && !slices.Contains(p.Members, r.Self)
	})
}

// warnAbout returns a warning that lists the network problems matching wanted, or ok if there are none.
func warnAbout(r *Report, wanted func(*Problem) bool) result {
	var texts []string
	for i := range r.Network.Problems {
		if p := &r.Network.Problems[i]; wanted(p) {
			texts = append(texts, p.Text)
		}
	}
	if len(texts) > 0 {
		return warning("%s", Named(texts, "; "))
	}
	return ok("no problems found")
}
