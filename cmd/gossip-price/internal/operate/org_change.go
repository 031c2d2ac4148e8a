package operate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/org"
)

func orgChangeCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "change DIR",
		Short: "Change members, keys or the quorum at a date, without a restart",
		Long: `Write a change into roster.txt of a folder that 'org new' has made, make the files of new nodes, and
say what to copy where, and until when. All nodes switch in the first round from the date on.

Without --quorum, the same number of members keeps its quorum, and another number gets two thirds plus one.
A new key is a new member with a new name. '--at now' is the next round that is at least 30 s away.`,
		Example: `  gossip-price org change acme --add node5 --remove node1 --at 2026-12-24T12:00Z
  gossip-price org change acme --add partner=0x.. --quorum 4 --at +48h --plan
  gossip-price org change acme --remove node2 --add node2b --at now     # a stolen key
  gossip-price org change acme --cancel 2026-12-24T12:00Z`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	add := f.StringSlice("add", nil, "a new member: `NAME` gets a key, NAME=0xADDRESS keeps its own; repeatable")
	remove := f.StringSlice("remove", nil, "`NAME` or address of a member that leaves; repeatable")
	var quorum int
	cli.IntFlag(f, &quorum, "quorum", 0, "`N` members must sign from the date on")
	at := f.String("at", "", "`TIME` of the change: 2026-12-24T12:00Z, +2h or now")
	cancel := f.String("cancel", "", "take back all changes of a `TIME` that has not come")
	plan := f.Bool("plan", false, "show the change and write nothing")
	asJSON := f.Bool("json", false, "one JSON object of the change, without secrets")
	c.MarkFlagsMutuallyExclusive("at", "cancel")
	c.RunE = func(_ *cobra.Command, args []string) error {
		if f.Changed("quorum") && quorum == 0 { // 0 would choose the default
			return fmt.Errorf("%w: --quorum 0, want at least 1", global.ErrUsage)
		}
		now := time.Now()
		date, err := parseChangeDate(cmp.Or(*at, *cancel), now)
		if err != nil {
			return err
		}
		options := org.ChangeOptions{
			Dir:      args[0],
			Add:      *add,
			Remove:   *remove,
			Quorum:   quorum,
			At:       date,
			Cancel:   *cancel != "",
			PlanOnly: *plan,
		}
		outcome, err := org.Change(options, now)
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(env.Stdout).Encode(outcome)
		}
		_, err = io.WriteString(env.Stdout, explainChange(options, outcome, now))
		return err
	}
	return c
}

// parseChangeDate returns the zero time for "now", as org.ChangeOptions wants it.
func parseChangeDate(text string, now time.Time) (time.Time, error) {
	switch strings.ToLower(input.Trim(text)) {
	case "":
		return time.Time{}, fmt.Errorf("%w: want --at and a time, such as 2026-12-24T12:00Z, +2h or now",
			global.ErrUsage)
	case "now":
		return time.Time{}, nil
	}
	date, err := input.TimeAfter(text, now)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: time %.80q: %w", global.ErrUsage, text, err)
	}
	if date.IsZero() { // it would stand for "now"
		return time.Time{}, fmt.Errorf("%w: time %q has passed", global.ErrUsage, text)
	}
	return date, nil
}

// explainChange says what a change does, and what its operator must do next. Nothing of it is secret.
func explainChange(options org.ChangeOptions, outcome org.Outcome, now time.Time) string {
	s := &changeSteps{Outcome: outcome, options: options}
	s.writeSummary()
	s.writeCopyStep(now)
	if s.RestartMachines || s.RestartLocal {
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

// changeSteps collects the text of explainChange.
type changeSteps struct {
	org.Outcome
	options org.ChangeOptions
	text    strings.Builder
	steps   int // written so far
}

func (s *changeSteps) writeSummary() {
	s.linef("%s: %d members, quorum %d, from the round of %s on",
		s.Name, len(s.Members), s.Quorum, global.RFC3339(s.FirstRound))
	added := "joins"
	removed := "leaves"
	switch {
	case s.options.Cancel:
		s.linef("That is without the change of %s.", global.RFC3339(s.At))
		added = "stays"
		removed = "does not join"
	case s.options.Quorum == 0:
		s.linef("Without --quorum, the same number of members keeps its quorum; another gets two thirds plus one.")
	}
	s.writeMembers(s.Added, added)
	s.writeMembers(s.Removed, removed)
	if s.Applied {
		s.linef("Written in %s: %s", s.Dir, strings.Join(s.Files, ", "))
	} else {
		s.linef("Nothing is written. Without --plan: %s", strings.Join(s.Files, ", "))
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
			address = "(a new key)"
		}
		s.linef("  %-9s  %-42s  %s", m.Name, address, verb)
	}
}

func (s *changeSteps) writeCopyStep(now time.Time) {
	s.stepf("By %s (in %s), copy roster.txt to the bootstrap node first, then to all nodes,",
		global.RFC3339(s.CopyBy), s.CopyBy.Sub(now).Truncate(time.Second))
	s.linef("   relays and people who verify prices. On each machine:")
	s.linef("       install -m 0644 roster.txt /etc/gossip-price/")
	s.linef("   'gossip-price status' names the members that lack it. It does not check bootstrap nodes.")
	if !s.RestartLocal {
		s.linef("   Nodes of this folder's docker-compose.yaml and local.sh need no copy and no restart.")
	}
}

func (s *changeSteps) writeRestartStep() {
	s.stepf("Once, by the same time: upgrade nodes, relays and 'verify' of the first release.")
	if s.RestartMachines {
		s.linef("   A machine whose GP_SIGNERS is a list needs the new network.env too, and one restart.")
		s.linef("   If the list or the quorum was ever edited, first write the former members and quorums into")
		s.linef("   roster.txt (docs/operations.md), or true rows fail. Then restart this folder's nodes too.")
	}
	if s.RestartLocal {
		s.linef("   This folder's nodes run by a list: restart each 'sh local.sh', or run 'docker-compose up -d'.")
	}
}

func (s *changeSteps) writeStartStep(m org.Member) {
	s.stepf("Start %s before %s.", m.Name, global.RFC3339(s.FirstRound))
	if m.File == "" {
		s.linef("   Its operator needs network.env, roster.txt, the secret GP_NETWORKKEY and, to write to your")
		s.linef("   database, a role that 'migrate' makes.")
		return
	}
	if m.DatabaseRole != "" {
		s.linef("   First make its role %s, with GP_DATABASEURL of the database's owner:", m.DatabaseRole)
		s.linef(`       GP_NODEDATABASEURL=$(. %s/%s; echo "$GP_DATABASEURL") gossip-price migrate`,
			s.shellDir(), m.File)
		s.linef("   If its URL names a file as sslrootcert, this machine needs that file too.")
	}
	s.linef("   Its machine takes network.env, roster.txt, and the secret %s as node.env. Or here:", m.File)
	s.linef("       (cd %s && docker-compose up -d --no-deps %s)     # or: sh %[1]s/local.sh %[2]s",
		s.shellDir(), m.Name)
}

func (s *changeSteps) writeStopStep(m org.Member) {
	name := cmp.Or(m.Name, m.Address.String())
	if s.options.Cancel {
		s.stepf("Stop %s if it runs, unless it is still a member. Its files stay, for a later --add.", name)
		return
	}
	s.stepf("After %s, stop %s and delete each copy of its key.", global.RFC3339(s.StopAfter), name)
	if m.File != "" {
		s.linef("       (cd %s && docker-compose rm --stop --force %s)     # if it runs here",
			s.shellDir(), devnet.ShellWord(name))
		s.linef("   Then delete %s, and its service in docker-compose.yaml. Keep its line in roster.txt.", m.File)
	}
	if m.DatabaseRole != "" {
		s.linef("   Remove its role: DROP OWNED BY %q; DROP ROLE %[1]q", m.DatabaseRole)
	}
}

func (s *changeSteps) writeContract() {
	switch {
	case !s.suitsContract():
		s.linef("\nWith a contract: no call helps, it needs a quorum of two thirds of the members or more.")
	case s.options.Cancel:
		s.linef("\nWith a contract that has the change: its owner takes it back before %s.", global.RFC3339(s.At))
	default:
		s.linef("\nWith a contract: its owner sends schedule before %s, and no price is lost.", global.RFC3339(s.At))
	}
	s.linef("    gossip-price contract check %s     # prints what to send", s.shellDir())
	if s.mayBeTheft() {
		s.linef("If keys were stolen, send at once what this prints instead:")
		s.linef("    gossip-price contract revoke %s --stolen %s", s.shellDir(), s.removedKeys())
	}
	s.writeFirstRelease()
}

func (s *changeSteps) suitsContract() bool { return 3*s.Quorum >= 2*len(s.Members) }

func (s *changeSteps) mayBeTheft() bool { return s.options.At.IsZero() && len(s.Removed) > 0 }

// removedKeys lists addresses, because several keys may have one name.
func (s *changeSteps) removedKeys() string {
	var keys []string
	for _, m := range s.Removed {
		keys = append(keys, m.Address.String())
	}
	return strings.Join(keys, ",")
}

// writeFirstRelease says when to send configure to a contract that lacks schedule.
func (s *changeSteps) writeFirstRelease() {
	c := s.Contract
	switch {
	case c.Obstacle != "":
		s.linef("\nWith a contract of the first release: %s.", c.Obstacle)
	case s.options.Cancel:
		s.linef("\nWith a contract of the first release that has the change: send configure again")
	default:
		s.linef("\nWith a contract of the first release that has the former members: send configure")
	}
	s.writeConfigure(c)
	switch {
	case s.mayBeTheft(): // a second date would keep a stolen key in force
		s.linef("If a key was stolen, send configure at once, even if the contract refuses a price.")
	case len(c.TwoDates) > 0:
		s.writeTwoDates()
	}
	for _, later := range c.Later {
		s.linef("For the change of %s, in place of what was printed before: %s",
			global.RFC3339(later.Round), cmp.Or(later.Obstacle, "send configure"))
		s.writeConfigure(later)
	}
}

func (s *changeSteps) writeConfigure(c org.Contract) {
	if !c.After.IsZero() {
		s.linef("    when it has a price of the round of %s or a later one", global.RFC3339(c.After))
	}
	if !c.Before.IsZero() {
		s.linef("    before %s", global.RFC3339(c.Before))
	}
	var signers []string
	for _, signer := range c.Signers {
		signers = append(signers, signer.String())
	}
	s.linef("    QUORUM=%d SIGNERS=%s", c.Quorum, cmp.Or(strings.Join(signers, ","), "(known without --plan)"))
}

func (s *changeSteps) writeTwoDates() {
	s.linef("For that contract only, two dates lose no price. Send that configure between them:")
	calls := s.Contract.TwoDates
	if s.Applied {
		calls = append([][]string{{"--cancel", global.RFC3339(s.At)}}, calls...)
	}
	for _, flags := range calls {
		var words []string
		for _, flag := range flags {
			words = append(words, devnet.ShellWord(flag))
		}
		s.linef("    gossip-price org change %s %s", s.shellDir(), strings.Join(words, " "))
	}
}

func (s *changeSteps) shellDir() string { return devnet.ShellWord(s.Dir) }

func (s *changeSteps) stepf(format string, args ...any) {
	s.steps++
	s.linef("%d. %s", s.steps, fmt.Sprintf(format, args...))
}

func (s *changeSteps) linef(format string, args ...any) { fmt.Fprintf(&s.text, format+"\n", args...) }
