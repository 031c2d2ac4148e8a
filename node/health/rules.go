package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/members"
)

// Rule describes a check.
type Rule struct {
	Name    string
	Worst   State                   // the worst state that the check can have
	judge   func(*Snapshot) verdict // nil: only package examine has the check
	Meaning string                  // what follows if the check is not ok
	Remedy  string                  // what to do then
}

// verdict is how a check ended.
type verdict struct {
	state  State
	detail string
	remedy string // replaces that of the rule if the cause is known; empty: it is not
}

func ok(format string, args ...any) verdict {
	return verdict{state: OK, detail: fmt.Sprintf(format, args...)}
}

func warning(format string, args ...any) verdict {
	return verdict{state: Warning, detail: fmt.Sprintf(format, args...)}
}

func failing(format string, args ...any) verdict {
	return verdict{state: Failing, detail: fmt.Sprintf(format, args...)}
}

func rule(name string, worst State, judge func(*Snapshot) verdict, meaning, remedy string) Rule {
	return Rule{name, worst, judge, meaning, remedy}
}

func (r Rule) check(v verdict) Check {
	c := Check{Name: r.Name, State: v.state, Detail: v.detail}
	if v.state != OK {
		c.Meaning, c.Remedy = r.Meaning, cmp.Or(v.remedy, r.Remedy)
	}
	return c
}

// Rules is the closed list of checks, in the order in which they are shown: what keeps prices from their quorum and
// from the store comes first, and those that only package examine has come last.
func Rules() []Rule {
	return slices.Concat(quorumRules(), storeRules(), machineRules(), settingsRules(), networkRules(), examineRules())
}

// New returns a check that was judged elsewhere. The name is one of Rules.
func New(name string, state State, detail string) Check {
	return find(name).check(verdict{state: state, detail: detail})
}

// Judge returns one check of a snapshot: of a node that does not run yet.
func Judge(name string, s Snapshot) Check {
	r := find(name)
	return r.check(r.judge(&s))
}

func find(name string) Rule {
	rules := Rules()
	return rules[slices.IndexFunc(rules, func(r Rule) bool { return r.Name == name })]
}

// FromSettings returns the checks that the settings alone answer. If they are not ok, the node logs them at the start.
func FromSettings(policy consensus.Policy, self signing.Address, bootstrap bool) []Check {
	var checks []Check
	for _, r := range settingsRules() {
		if !bootstrap || r.forBootstrap() {
			checks = append(checks, r.check(r.judge(&Snapshot{Policy: policy, Self: self})))
		}
	}
	return checks
}

// forBootstrap reports whether a bootstrap node has the check. It has no prices, no journal and no database.
func (r Rule) forBootstrap() bool {
	return slices.Contains([]string{
		"peers", "key_file", "development_key", "open_network", "settings_agree", "versions_agree",
	}, r.Name)
}

func quorumRules() []Rule {
	return []Rule{
		rule("peers", Failing, judgePeers,
			"Without the others this node can't do its work.",
			"Check that they run, that GP_BOOTSTRAPADDR is right, and that all have the same GP_NETWORK, GP_NETWORKKEY and "+
				"GP_SIGNERS. 'gossip-price doctor' tries to reach each bootstrap node."),
		rule("quorum_possible", Failing, judgeQuorumPossible,
			"No price can reach its quorum.",
			"Start the missing members. 'gossip-price status' names them."),
		rule("quorum_reached", Failing, judgeQuorumReached,
			"Enough members are there, but prices don't reach their quorum.",
			"'gossip-price why' shows what each node saw and who signed. Look for different sources, clocks and settings."),
		rule("own_prices", Warning, judgeOwnPrices,
			"The network decides without this node's prices, or against them.",
			"'gossip-price why' shows what each source answered. Compare GP_SOURCES and clock with those of the other nodes, and "+
				"check the connection to them."),
		rule("clock", Failing, judgeClock,
			"The others ignore what a node with a wrong clock observes.",
			"Synchronise the clock by NTP (timedatectl, chronyc tracking)."),
		rule("price", Failing, judgePrice,
			"Without prices of its own a node neither proposes nor co-signs.",
			"Check that this machine reaches the exchanges of GP_SOURCES (or GP_PRICEURL), that they have the pairs of GP_PAIRS, "+
				"and that they agree."),
		rule("sources", Warning, judgeSources,
			"Fewer sources than were chosen stand behind this node's prices, or one of them is wrong.",
			"'gossip-price why' shows what each source answered. If that lasts, replace the source in GP_SOURCES."),
		rule("live_prices", Warning, judgeLivePrices,
			"The prices are recorded ones, not those of the market.",
			"That is right for trying things out. A node takes real prices if GP_PRICEURL is unset, "+
				"a devnet if it reaches Coinbase."),
	}
}

func storeRules() []Rule {
	return []Rule{
		rule("journal", Failing, judgeError("the journal can't be written", func(s *Snapshot) error { return s.Journal }),
			"This node can't save signed prices, so it co-signs nothing.",
			"Check that the disk of GP_DATADIR has space, and that the node may write there. "+
				"If the disk hangs, check its device or mount (dmesg)."),
		rule("outbox", Failing, judgeError("the journal can't be read", func(s *Snapshot) error { return s.Outbox }),
			"This node can't read which prices wait to be stored. None is lost.",
			"Check the disk of GP_DATADIR. If the disk hangs, check its device or mount (dmesg)."),
		rule("store", Failing, judgeStore,
			"Signed prices wait on this node's disk until the database takes them. None is lost.",
			"Check that the database of GP_DATABASEURL runs and lets this node in. 'gossip-price migrate' makes tables "+
				"and rights."),
		rule("rows", Warning, judgeRows,
			"Somebody wrote or changed rows that no quorum signed. They never count.",
			"Find out who may write to the database, then delete these rows: a false row can keep the right one out."),
		rule("backlog", Failing, judgeBacklog,
			"Signed prices reach the price store late, or not at all. None is lost.",
			"Check whether the database is slow or refuses rows, and whether all nodes use the same one."),
	}
}

func machineRules() []Rule {
	return []Rule{
		rule("disk", Warning, judgeDisk,
			"When the disk is full, this node can't save signed prices and co-signs nothing.",
			"Make space on the disk of GP_DATADIR."),
		rule("key_file", Warning, judgeKeyFile,
			"Anybody who can read the key can sign as this node. The node will not start again with this file.",
			"Give the file to the node's user, with mode 600. If others may have read it, make a new key."),
		rule("database_role", Failing, judgeDatabaseRole,
			"The node can't store prices, or somebody who breaks into it could change stored ones.",
			"Run 'gossip-price migrate' as the database's owner, with GP_NODEDATABASEURL: it gives a user just these rights."),
	}
}

func settingsRules() []Rule {
	return []Rule{
		rule("development_key", Warning, judgeDevelopmentKey,
			"Anybody can sign as this node and take its place in the network.",
			"Make a key with 'gossip-price keygen', and put its address into GP_SIGNERS of every node."),
		rule("open_network", Warning, judgeOpenNetwork,
			"Everybody may join, and one person with enough keys is a quorum.",
			"List the members' addresses in GP_SIGNERS of every node."),
		rule("membership", Warning, judgeMembership,
			"The node passes prices on and stores them, but its signature does not count.",
			"Put its address into GP_SIGNERS of every node, or give it the key of a member."),
		rule("quorum_size", Warning, judgeQuorumSize,
			"With a small quorum fewer dishonest members are enough to bend a price.",
			"Set GP_MINIMUMSIGNERCOUNT on every node to more than two thirds of the members; 21 is always enough."),
		rule("report_size", Warning, judgeReportSize,
			"In a bad attempt several large reports are sent: on a slow line prices come late.",
			"Price fewer pairs in this network, and the others in a second one."),
	}
}

func networkRules() []Rule {
	return []Rule{
		rule("settings_agree", Warning, judgeProblems(members.Settings),
			"Nodes with different settings don't sign or store the same prices.",
			"Give all nodes the same values. 'gossip-price config' shows those of a node."),
		rule("versions_agree", Warning, judgeVersions,
			"An upgrade was not finished. Nodes that speak different protocols don't work together.",
			"Bring all nodes to the same version."),
		rule("members_heard", Warning, judgeProblems(members.Silent),
			"Silent members don't sign. If more fail, prices may miss their quorum.",
			"Check whether they run, and their clocks, keys and network keys."),
		rule("reception", Warning, judgeProblems(members.Disconnected, members.Receives),
			"Prices reach a member late or not at all.",
			"Check the line between the two: firewall, NAT, GP_EXTERNALADDR."),
		rule("stores_agree", Warning, judgeProblems(members.Store),
			"Prices are in several databases, and none may have all.",
			"Give all members the same GP_DATABASEURL, unless each is meant to have its own database."),
		rule("others", Warning, judgeOthers,
			"The network ignores what a member with a wrong clock observes.",
			"Synchronise that member's clock by NTP."),
	}
}

// examineRules has the checks before the start that a running node does not need.
func examineRules() []Rule {
	return []Rule{
		rule("settings", Failing, nil,
			"A node does not start with these settings. Nothing else was examined.",
			"Correct each setting that is named."),
		rule("key", Failing, nil,
			"Without its key a node does not start; with an unknown one its signature does not count.",
			"Make one with 'gossip-price keygen', name it in GP_KEYFILE, and put its address into GP_SIGNERS of every node."),
		rule("node", Failing, nil,
			"The node that runs here does not do its work.",
			"'gossip-price status' says what to do."),
		rule("data_folder", Failing, nil,
			"A node does not start if it can't write to its data folder.",
			"Give the folder of GP_DATADIR to the node's user."),
		rule("ports", Failing, nil,
			"A node does not start if it can't listen.",
			"Stop the program that listens there, or change GP_CONNECTIONADDR or GP_APIADDR."),
		rule("bootstrap", Failing, nil,
			"A node finds the others through its bootstrap nodes.",
			"Check GP_BOOTSTRAPADDR, GP_NETWORK and GP_NETWORKKEY, and that GP_SIGNERS of the bootstrap nodes has this node."),
		rule("announced", Warning, nil,
			"Others may not reach this node at the address that it announces. It can still reach them.",
			"Set GP_EXTERNALADDR to the address and port at which others reach this node."),
	}
}
