package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// Rule describes a check.
type Rule struct {
	Name    string
	Worst   State  // the worst state that the check can have
	Meaning string // what follows if the check is not ok
	Remedy  string // what to do then

	evaluate    func(*Snapshot) verdict // nil: only package examine has the check
	onBootstrap bool                    // a bootstrap node has the check too
}

// Rules returns all checks in the order in which they are shown. The causes of missing or unstored prices
// come first. The checks that only package examine has come last.
func Rules() []Rule {
	return slices.Concat(
		speedRules(),
		quorumRules(),
		storeRules(),
		machineRules(),
		settingsRules(),
		rosterRules(),
		networkRules(),
		examineRules(),
	)
}

// New returns a check that the caller has evaluated. It panics if the name is not one of Rules.
func New(name string, state State, detail string) Check {
	return ruleNamed(name).describe(verdict{state: state, detail: detail})
}

// Judge evaluates one check on a snapshot, for a node that does not run yet. It panics if the name is not
// that of a check of a running node.
func Judge(name string, s Snapshot) Check {
	r := ruleNamed(name)
	return r.describe(r.evaluate(&s))
}

// FromSettings is FromSettingsAt for the present.
func FromSettings(policy consensus.Policy, self signing.Address, bootstrap bool) []Check {
	return FromSettingsAt(time.Now(), policy, self, bootstrap)
}

// FromSettingsAt returns the checks that depend only on the settings and the time. At its start a node logs
// those that are not ok.
func FromSettingsAt(now time.Time, policy consensus.Policy, self signing.Address, bootstrap bool) []Check {
	s := &Snapshot{Now: now, Policy: policy, Self: self}
	var checks []Check
	for _, r := range settingsRules() {
		if r.runsOn(bootstrap) {
			checks = append(checks, r.describe(r.evaluate(s)))
		}
	}
	return checks
}

func ruleNamed(name string) Rule {
	rules := Rules()
	return rules[slices.IndexFunc(rules, func(r Rule) bool { return r.Name == name })]
}

// runsOn reports whether a running node of this kind has the check.
func (r Rule) runsOn(bootstrap bool) bool {
	if bootstrap {
		return r.onBootstrap
	}
	return r.evaluate != nil
}

// describe returns a verdict as a Check, with the rule's advice if it is not ok.
func (r Rule) describe(v verdict) Check {
	c := Check{Name: r.Name, State: v.state, Detail: v.detail}
	if v.state != OK {
		c.Meaning = r.Meaning
		c.Remedy = cmp.Or(v.remedy, r.Remedy)
	}
	return c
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

// maxNamed bounds the things that one detail names.
const maxNamed = 3

// Named joins the first three texts, and says how many more there are.
func Named[T ~string](texts []T, separator string) string {
	var first []string
	for _, text := range texts[:min(len(texts), maxNamed)] {
		first = append(first, string(text))
	}
	joined := strings.Join(first, separator)
	if more := len(texts) - maxNamed; more > 0 {
		joined += fmt.Sprintf("%sand %d more", separator, more)
	}
	return joined
}

// examineRules are the checks before the start. Package examine evaluates them.
func examineRules() []Rule {
	return []Rule{{
		Name:    "settings",
		Worst:   Failing,
		Meaning: "A node does not start with these settings. Nothing else was examined.",
		Remedy:  "Correct each setting that is named.",
	}, {
		Name:    "key",
		Worst:   Failing,
		Meaning: "Without its key a node does not start; with an unknown one its signature does not count.",
		Remedy: "Make one with 'gossip-price keygen', name it in GP_KEYFILE, and put its address into " +
			"GP_SIGNERS of every node.",
	}, {
		Name:    "node",
		Worst:   Failing,
		Meaning: "The node that runs here does not do its work.",
		Remedy:  "'gossip-price status' says what to do.",
	}, {
		Name:    "data_folder",
		Worst:   Failing,
		Meaning: "A node does not start if it can't write to its data folder.",
		Remedy:  "Give the folder of GP_DATADIR to the node's user.",
	}, {
		Name:    "ports",
		Worst:   Failing,
		Meaning: "A node does not start if it can't listen.",
		Remedy:  "Stop the program that listens there, or change the setting that is named.",
	}, {
		Name:    "bootstrap",
		Worst:   Failing,
		Meaning: "A node finds the others through its bootstrap nodes.",
		Remedy: "Check GP_BOOTSTRAPADDR, GP_NETWORK and GP_NETWORKKEY, and that GP_SIGNERS of the " +
			"bootstrap nodes has this node.",
	}, {
		Name:    "announced",
		Worst:   Warning,
		Meaning: "Others may not reach this node at the address that it announces. It can still reach them.",
		Remedy: "Set GP_EXTERNALADDR to the address and port at which others reach this node. " +
			"GP_CONNECTIONADDR must listen there: /ip6/::/tcp/8000 does for IPv6.",
	}, {
		Name:    "secret_files",
		Worst:   Warning,
		Meaning: "Other users of this machine, or of this container, can read a secret.",
		Remedy:  "Give the file to the node's user, and mode 400. In a container with one user it does no harm.",
	}}
}
