package health

import (
	"fmt"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/devkeys"
)

// largeReports is the combined size, in bytes, of a quorum's reports above which report_size warns.
const largeReports = 4 << 20

// settingsRules use only a snapshot's Now, Policy and Self, so FromSettingsAt can evaluate them.
func settingsRules() []Rule {
	return []Rule{{
		Name:        DevelopmentKeyCheck,
		Worst:       Warning,
		evaluate:    checkDevelopmentKey,
		onBootstrap: true,
		Meaning:     "The key is publicly known, so anyone can sign as this node.",
		Remedy: "Give this node a key from 'gossip-price keygen'. On every node, replace its old address in " +
			"GP_SIGNERS, or a bootstrap node's peer ID in GP_BOOTSTRAPADDR.",
	}, {
		Name:        "open_network",
		Worst:       Warning,
		evaluate:    checkOpenNetwork,
		onBootstrap: true,
		Meaning:     "Any peer that may connect can sign, and one person with enough keys can form a quorum.",
		Remedy:      "List the members' addresses in GP_SIGNERS on every node.",
	}, {
		Name:     MembershipCheck,
		Worst:    Warning,
		evaluate: unlessInGrace(checkMembership),
		Meaning:  "This node's signatures don't count toward a quorum.",
		Remedy:   "If it should sign, add its address to GP_SIGNERS on every node, or give it a member's key.",
	}, {
		Name:     "quorum_size",
		Worst:    Warning,
		evaluate: checkQuorumSize,
		Meaning:  "With a small quorum, fewer faulty members can manipulate a price.",
		Remedy:   "Raise the quorum above two thirds of the members. 21 is always enough.",
	}, {
		Name:     "report_size",
		Worst:    Warning,
		evaluate: checkReportSize,
		Meaning:  "Large reports can delay prices on slow connections.",
		Remedy:   "Reduce GP_PAIRS, or split the pairs across two networks.",
	}}
}

func checkDevelopmentKey(r *Report) result {
	if DevelopmentKey(r.Self) {
		return warning("%s uses a public development key", r.Self)
	}
	return ok("%s is not a known development account", r.Self)
}

// DevelopmentKey reports whether a is one of the first ten Anvil and Hardhat accounts, whose private keys are
// public.
func DevelopmentKey(a signing.Address) bool { return devkeys.Has(a) }

func checkOpenNetwork(r *Report) result {
	if r.Policy.Open() {
		return warning("open network: GP_SIGNERS is unset")
	}
	return ok("GP_SIGNERS lists %s", global.Plural(len(r.term().Members), "member"))
}

func checkMembership(r *Report) result {
	if first := r.Policy.JoinRound(r.Self, r.Now); first != 0 {
		return ok("%s becomes a member at %s", r.Self, global.RFC3339(first.Start()))
	}
	if left := r.Policy.LeaveRound(r.Self, r.Now); left != 0 {
		return warning("this node (%s) left the network at %s", r.Self, global.RFC3339(left.Start())).
			withRemedy("Stop the node and delete its key.")
	}
	if !r.term().Has(r.Self) && r.Peers > 0 { // members accept a non-member only if they were told to
		return ok("%s is not a member: it follows the network without signing", r.Self)
	}
	if !r.term().Has(r.Self) {
		return warning("this node is not a member: %s is not in GP_SIGNERS", r.Self)
	}
	return ok("%s is a member", r.Self)
}

func checkQuorumSize(r *Report) result {
	observers := min(len(r.term().Members), consensus.MaxSigners)
	safe := roster.SafeQuorum(observers)
	quorum := r.term().Quorum
	if !r.Policy.Open() && quorum < safe {
		remedy := fmt.Sprintf("Set GP_MINIMUMSIGNERCOUNT=%d on every node.", safe)
		if r.Policy.Members().Dated() {
			remedy = fmt.Sprintf("Add the line quorum=%d from=TIME, with a future time, to the roster file (docs/guides/members.md).", safe)
		}
		return warning("the quorum is too small: %d of %d members, %d recommended",
			quorum, len(r.term().Members), safe).withRemedy(remedy)
	}
	return ok("the quorum is %d", quorum)
}

func checkReportSize(r *Report) result {
	const kib = 1 << 10
	size := r.Policy.ReportSize()
	size += kib - 1 // so that the division rounds up
	if r.term().Quorum*size > largeReports {
		return warning("reports are large: %d pairs take up to %d KiB, and one attempt can send %d reports",
			len(r.Policy.Pairs), size/kib, r.term().Quorum)
	}
	return ok("reports are at most %d KiB", size/kib)
}
