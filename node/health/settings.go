package health

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// largeReports is how many bytes the reports of a quorum may have together without a warning.
const largeReports = 4 << 20

// settingsRules read only Now, Policy and Self of a snapshot, so FromSettings can run them.
func settingsRules() []Rule {
	return []Rule{{
		Name:        "development_key",
		Worst:       Warning,
		evaluate:    checkDevelopmentKey,
		onBootstrap: true,
		Meaning:     "Anybody can sign as this node and take its place in the network.",
		Remedy:      "Make a key with 'gossip-price keygen', and put its address into GP_SIGNERS of every node.",
	}, {
		Name:        "open_network",
		Worst:       Warning,
		evaluate:    checkOpenNetwork,
		onBootstrap: true,
		Meaning:     "Everybody may join, and one person with enough keys is a quorum.",
		Remedy:      "List the members' addresses in GP_SIGNERS of every node.",
	}, {
		Name:     "membership",
		Worst:    Warning,
		evaluate: unlessInGrace(checkMembership),
		Meaning:  "The node passes prices on and stores them, but its signature does not count.",
		Remedy:   "Put its address into GP_SIGNERS of every node, or give it the key of a member.",
	}, {
		Name:     "quorum_size",
		Worst:    Warning,
		evaluate: checkQuorumSize,
		Meaning:  "With a small quorum fewer dishonest members are enough to bend a price.",
		Remedy: "Raise the quorum to more than two thirds of the members; 21 is always enough. It stands in " +
			"the file of GP_SIGNERS, or in GP_MINIMUMSIGNERCOUNT.",
	}, {
		Name:     "report_size",
		Worst:    Warning,
		evaluate: checkReportSize,
		Meaning:  "In a bad attempt several large reports are sent: on a slow line prices come late.",
		Remedy:   "Price fewer pairs in this network, and the others in a second one.",
	}}
}

func checkDevelopmentKey(s *Snapshot) verdict {
	if DevelopmentKey(s.Self) {
		return warning("the key of %s is a development key that everybody knows", s.Self)
	}
	return ok("the key of %s is not one of the known development keys", s.Self)
}

var developmentAddresses = []string{
	"0xf39Fd6e51aad88F6F4ce6aB8827279cffFb92266", "0x70997970C51812dc3A010C7d01b50e0d17dc79C8",
	"0x3C44CdDdB6a900fa2b585dd299e03d12FA4293BC", "0x90F79bf6EB2c4f870365E785982E1f101E93b906",
	"0x15d34AAf54267DB7D7c367839AAf71A00a2C6A65", "0x9965507D1a55bcC2695C58ba16FB37d819B0A4dc",
	"0x976EA74026E726554dB657fA54763abd0C3a0aa9", "0x14dC79964da2C08b23698B3D3cc7Ca32193d9955",
	"0x23618e81E3f5cdF7f54C3d65f7FBc0aBf5B21E8f", "0xa0Ee7A142d267C1f36714E4a8F75612F20a79720",
}

// DevelopmentKey reports whether an address is one of the first ten accounts of Anvil and Hardhat.
// Everybody knows their keys.
func DevelopmentKey(a signing.Address) bool {
	return slices.Contains(developmentAddresses, a.String())
}

func checkOpenNetwork(s *Snapshot) verdict {
	if s.Policy.Open() {
		return warning("GP_SIGNERS is unset")
	}
	return ok("GP_SIGNERS has %d members", len(s.term().Members))
}

func checkMembership(s *Snapshot) verdict {
	if first := s.Policy.JoinRound(s.Self, s.Now); first != 0 {
		return ok("the signature of %s counts from %s", s.Self, global.RFC3339(first.Start()))
	}
	if left := s.Policy.LeaveRound(s.Self, s.Now); left != 0 {
		v := warning("%s, this node, left the network at %s", s.Self, global.RFC3339(left.Start()))
		v.remedy = "Stop the node, and delete its key."
		return v
	}
	if !s.term().Has(s.Self) {
		return warning("GP_SIGNERS does not have this node's address, %s", s.Self)
	}
	return ok("the signature of %s counts", s.Self)
}

func checkQuorumSize(s *Snapshot) verdict {
	observers := min(len(s.term().Members), consensus.MaxSigners)
	safe := 2*observers/3 + 1
	quorum := s.term().Quorum
	if !s.Policy.Open() && quorum < safe {
		return warning("the quorum is %d, for %d members it should be %d", quorum, len(s.term().Members), safe)
	}
	return ok("the quorum is %d", quorum)
}

func checkReportSize(s *Snapshot) verdict {
	const kib = 1 << 10
	size := s.Policy.ReportSize()
	size += kib - 1 // so that the division rounds up
	if s.term().Quorum*size > largeReports {
		return warning("a report with %d pairs has up to %d KiB, and in a bad attempt %d are sent",
			len(s.Policy.Pairs), size/kib, s.term().Quorum)
	}
	return ok("a report has up to %d KiB", size/kib)
}
