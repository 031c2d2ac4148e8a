// Package steps tells operators what to do after a change of members or quorum, and by when. It may use the results of
// packages org and consortium, but no network or disk.
package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/shell"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/consortium"
)

// Explain describes a change and the steps the operator must take next. It includes no secrets.
func Explain(options org.ChangeOptions, outcome org.Outcome, now time.Time) string {
	s := &changeSteps{Outcome: outcome, options: options}
	s.writeSummary()
	s.writeCopyStep(now)
	if s.RestartMachines {
		s.writeRestartStep()
	}
	if !options.Cancel {
		for _, m := range s.Added {
			s.writeStartStep(m)
		}
	}
	for _, m := range s.Removed {
		s.writeStopStep(m)
	}
	s.writeContract()
	return s.text.String()
}

// ExplainPublic is like Explain for a network of independent parties. It tells each of them what to do.
func ExplainPublic(options org.ChangeOptions, changed consortium.Changed, now time.Time) string {
	s := &changeSteps{Outcome: changed.Outcome, options: options}
	s.writeSummary()
	s.writeOperatorSteps(changed, now)
	s.writeContract()
	return s.text.String()
}

// writeOperatorSteps addresses all current and future members, including those of other pending changes.
func (s *changeSteps) writeOperatorSteps(c consortium.Changed, now time.Time) {
	var accepting, joining, leaving, dropped []string
	before, after := c.Before.Roster.ActiveFrom(now), c.After.Roster.ActiveFrom(now)
	for _, a := range after {
		name := c.After.Roster.Names().Label(a)
		if !slices.Contains(before, a) {
			joining = append(joining, name)
			continue
		}
		accepting = append(accepting, name)
		if !s.options.Cancel && slices.ContainsFunc(s.Removed, func(m org.Member) bool { return m.Address == a }) {
			leaving = append(leaving, name)
		}
	}
	for _, a := range before {
		if !slices.Contains(after, a) {
			dropped = append(dropped, c.Before.Roster.Names().Label(a))
		}
	}
	step := func(names []string, format string, args ...any) {
		if slices.Sort(names); len(names) > 0 {
			s.stepf("%s: %s", strings.Join(names, ", "), fmt.Sprintf(format, args...))
		}
	}
	join := "\n       gossip-price org join " + s.Name
	accept := join + " --accept " + c.Fingerprint
	s.stepf("You: send %s to every member, every relay and mirror, and anyone who verifies prices.", s.Dir)
	step(accepting, "by %s (in %s), replace your copy of %s, review the change and accept it:%s%s",
		global.RFC3339(s.CopyBy), s.CopyBy.Sub(now).Truncate(time.Second), s.Name, join, accept)
	s.linef("   'gossip-price status' lists the members that haven't accepted it yet.")
	step(joining, "before %s, run this next to your new key, and start your node:%s", global.RFC3339(s.FirstRound), accept)
	step(leaving, "after %s, stop your node and delete every copy of your key.", global.RFC3339(s.StopAfter))
	step(dropped, "stop your node if you have started it.")
}

// changeSteps builds the output of Explain and ExplainPublic.
type changeSteps struct {
	org.Outcome
	options org.ChangeOptions
	text    strings.Builder
	steps   int // written so far
}

func (s *changeSteps) writeSummary() {
	s.linef("%s: %d members, quorum %d, starting with round %s",
		s.Name, len(s.Members), s.Quorum, global.RFC3339(s.FirstRound))
	if !s.options.Cancel && !s.At.Equal(s.FirstRound) {
		s.linef("That is the first round after %s, the time of the change in the roster and on a contract.",
			global.RFC3339(s.At))
	}
	added := "joins"
	removed := "leaves"
	switch {
	case s.options.Cancel:
		s.linef("This cancels the change scheduled for %s.", global.RFC3339(s.At))
		added = "stays"
		removed = "does not join"
	case s.options.Quorum == 0:
		s.linef("The quorum was chosen automatically. Use --quorum to override it.")
	}
	s.writeMembers(s.Added, added)
	s.writeMembers(s.Removed, removed)
	if s.Applied {
		s.linef("Updated in %s: %s", s.Dir, strings.Join(s.Files, ", "))
	} else {
		s.linef("Dry run. Without --plan, these files would be written: %s", strings.Join(s.Files, ", "))
	}
	for _, warning := range s.Warnings {
		s.linef("WARNING: %s.", warning)
	}
	s.linef("")
}

func (s *changeSteps) writeMembers(members []org.Member, verb string) {
	for _, m := range members {
		address := m.Address.String()
		if m.Address == (signing.Address{}) {
			address = "(new key)"
		}
		s.linef("  %-9s  %-42s  %s", m.Name, address, verb)
	}
}

func (s *changeSteps) writeCopyStep(now time.Time) {
	s.stepf("By %s (in %s), copy roster.txt to the bootstrap node first, then to every node,",
		global.RFC3339(s.CopyBy), s.CopyBy.Sub(now).Truncate(time.Second))
	s.linef("   every relay, and anyone who verifies prices. On each machine:")
	s.linef("       install -m 0644 roster.txt /etc/gossip-price/")
	s.linef("   On Kubernetes, apply the output of 'gossip-price org kubernetes %s' instead.", s.shellDir())
	s.linef("   'gossip-price status' lists members that don't have it yet. It doesn't check bootstrap nodes.")
	s.linef("   Nodes started with this directory's docker-compose.yaml or local.sh reload it automatically.")
}

func (s *changeSteps) writeRestartStep() {
	s.stepf("By the same deadline, on machines where GP_SIGNERS is an address list, install the new")
	s.linef("   network.env and restart once.")
	s.linef("   If that list or the quorum was ever edited, first add the former members and quorums to")
	s.linef("   roster.txt (see docs/guides/members.md), or valid rows will fail verification.")
	s.linef("   In that case, also restart the nodes that run from this directory.")
}

func (s *changeSteps) writeStartStep(m org.Member) {
	s.stepf("Start %s before %s.", m.Name, global.RFC3339(s.FirstRound))
	if m.File == "" {
		s.linef("   Send its operator network.env, roster.txt and the secret GP_NETWORKKEY. To write to your")
		s.linef("   database, it also needs a role, which 'migrate' creates.")
		return
	}
	if m.DatabaseRole != "" {
		s.linef("   First create its database role %s, with GP_DATABASEURL set to the owner's URL:", m.DatabaseRole)
		s.linef(`       GP_NODEDATABASEURL=$(. %s/%s; echo "$GP_DATABASEURL") gossip-price migrate`,
			s.shellDir(), m.File)
		s.linef("   If the node's URL sets sslrootcert, that file must also exist on this machine.")
	}
	s.linef("   Copy network.env, roster.txt and the secret %s (as node.env) to its machine.", m.File)
	s.linef("   Or start it on this machine:")
	s.linef("       (cd %s && docker compose up -d --no-deps %s)     # or: sh %[1]s/local.sh %[2]s",
		s.shellDir(), m.Name)
}

func (s *changeSteps) writeStopStep(m org.Member) {
	name := cmp.Or(m.Name, m.Address.String())
	if s.options.Cancel {
		s.stepf("Stop %s if it is running, unless it is still a member. Its files are kept for a later --add.", name)
		return
	}
	s.stepf("After %s, stop %s and delete every copy of its key.", global.RFC3339(s.StopAfter), name)
	if m.File != "" {
		s.linef("       (cd %s && docker compose rm --stop --force %s)     # if it runs here",
			s.shellDir(), shell.Quote(name))
		s.linef("   Then delete %s and its service in docker-compose.yaml. Keep its line in roster.txt.", m.File)
	}
	if m.DatabaseRole != "" {
		s.linef("   Drop its database role: DROP OWNED BY %q; DROP ROLE %[1]q", m.DatabaseRole)
	}
}

func (s *changeSteps) writeContract() {
	switch {
	case !s.quorumFitsContract():
		s.linef("\nIf you use a contract: it cannot accept this change, because the quorum is below two thirds.")
	case s.options.Cancel:
		s.linef("\nIf the change is scheduled on a contract, the owner must cancel it before %s.", global.RFC3339(s.At))
	default:
		s.linef("\nIf you use a contract, the owner must call schedule before %s to avoid missing prices.",
			global.RFC3339(s.At))
	}
	s.linef("    gossip-price contract check %s     # prints the transactions to send", s.shellDir())
	if len(s.Removed) > 0 && !s.options.Cancel {
		s.linef("If a key was stolen, stop its node now, unless the quorum needs it (see docs/guides/members.md).")
		s.linef("If a quorum of keys may be stolen, immediately send the transaction that this command prints instead:")
		s.linef("    gossip-price contract revoke %s --stolen %s", s.shellDir(), s.removedKeys())
	}
}

func (s *changeSteps) quorumFitsContract() bool { return 3*s.Quorum >= 2*len(s.Members) }

// removedKeys lists the removed members by address, because several keys can share a name.
func (s *changeSteps) removedKeys() string {
	var keys []string
	for _, m := range s.Removed {
		keys = append(keys, m.Address.String())
	}
	return strings.Join(keys, ",")
}

func (s *changeSteps) shellDir() string { return shell.Quote(s.Dir) }

func (s *changeSteps) stepf(format string, args ...any) {
	s.steps++
	s.linef("%d. %s", s.steps, fmt.Sprintf(format, args...))
}

func (s *changeSteps) linef(format string, args ...any) { fmt.Fprintf(&s.text, format+"\n", args...) }
