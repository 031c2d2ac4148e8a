package operate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/consortium"
)

// OrgCommand returns the org command.
func OrgCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "org",
		Short: "Create or join a network, or change its members",
		Long: `Create a network with 'org new', set up a member's node with 'org join', and
change the members with 'org change'.`,
		// The default error would suggest "change", which sorts first but is not where users start.
		PreRunE: func(*cobra.Command, []string) error {
			return global.Usagef("missing subcommand, for example 'org new NAME'")
		},
	}
	c.AddCommand(orgNewCommand(env), orgJoinCommand(env), orgChangeCommand(env), orgKubernetesCommand(env))
	return c
}

func orgNewCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "new NAME",
		Short: "Create a network",
		Long: `Create a directory for a network called NAME. The quorum is two thirds of the
members, rounded down, plus one.

With --member or --members, the members are independent operators. Each one
sends you the member line that 'keygen --name' prints. The directory contains no
secrets: send it to the operators, who set up their nodes with 'org join'.

Otherwise you operate every node. The directory contains all of their keys and
a Docker Compose file. See its README.txt for the next steps.

If contracts will depend on the prices, add --preset onchain. The network then
signs the median of seven exchanges every 15 seconds, and keeps doing so in a
crash. In return, two colluding members of four can move a price by up to 20%.
The preset only writes settings to network.env, where you can edit them.`,
		Example: `  # Independent operators
  gossip-price org new acme --members members.txt --preset onchain
  gossip-price org new acme --members members.txt --set GP_PAIRS=ETH-USD,BTC-USD
  gossip-price org new acme --members members.txt --set GP_PAIRS=ACME-USD \
    --feeds feeds.yaml
  gossip-price org new acme --member LINE1 --member LINE2 --member LINE3

  # One operator
  gossip-price org new acme --preset onchain
  gossip-price org new acme --nodes 7 --dir /srv/acme`,
		Args: cli.OneArg,
	}
	f := c.Flags()
	var shared foundFlags
	f.StringArrayVar(&shared.members, "member", nil, "add the operator with this member `LINE` (repeatable)")
	f.StringVar(&shared.membersFile, "members", "", "read member lines from `FILE`")
	f.StringArrayVar(&shared.set, "set", nil, "with independent operators, share the setting `NAME=VALUE` (repeatable)")
	cli.TextFlag(f, &shared.feeds, "feeds", "with independent operators, share this feeds `FILE`")
	var preset string
	cli.TextFlag(f, &preset, "preset", "start from the settings of preset `NAME`: onchain")
	var nodes int
	cli.IntFlag(f, &nodes, "nodes", 4,
		fmt.Sprintf("generate keys for `N` nodes, from %d to %d", org.MinNodes, org.MaxNodes))
	dirFlag := f.String("dir", "", "write the files to `DIR`, which must not exist (default: ./NAME)")
	asJSON := f.Bool("json", false, "print a JSON summary, without secrets")
	c.RunE = func(_ *cobra.Command, args []string) error {
		paths := map[string]*string{"--dir": dirFlag, "--members": &shared.membersFile, "--feeds": &shared.feeds}
		if err := parsePathFlags(paths); err != nil {
			return err
		}
		name, dir := args[0], cmp.Or(*dirFlag, args[0])
		if slices.ContainsFunc([]string{"member", "members", "set", "feeds"}, f.Changed) {
			if !f.Changed("member") && !f.Changed("members") {
				return global.Usagef("--set and --feeds need --member or --members; as a single operator, omit them " +
					"and edit the new network.env")
			}
			if f.Changed("nodes") {
				return global.Usagef("--nodes can't be combined with --member or --members")
			}
			settings, err := config.Preset(preset)
			if err != nil {
				return global.Usagef("%w", err)
			}
			shared.set = append(settings, shared.set...) // the last value wins
			return found(env, name, dir, shared, *asJSON)
		}
		created, err := org.New(org.Options{Name: name, Nodes: nodes, Dir: dir, Preset: preset})
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(env.Stdout).Encode(created)
		}
		return printOrg(env, created)
	}
	return c
}

// foundFlags holds the flags for a network of independent parties.
type foundFlags struct {
	members, set       []string
	membersFile, feeds string
}

// found creates a network of independent parties.
func found(env *cli.Env, name, dir string, f foundFlags, asJSON bool) error {
	if f.membersFile != "" {
		text, err := global.ReadFile(f.membersFile, roster.MaxFileBytes)
		if err != nil {
			return fmt.Errorf("read member lines: %w", err)
		}
		f.members = append(f.members, text)
	}
	n, err := consortium.Found(dir, name, f.members, f.set, f.feeds)
	if err != nil {
		return err
	}
	now := time.Now()
	if asJSON {
		term := n.Roster.At(now)
		return json.NewEncoder(env.Stdout).Encode(map[string]any{
			"name": n.Name(), "dir": dir, "quorum": term.Quorum, "signers": term.Members, "fingerprint": n.Fingerprint(),
		})
	}
	_, err = fmt.Fprintf(env.Stdout, `Created network %s in the directory %s:

%s
The directory contains no secrets. Send it to every member. Each of them puts it
next to their key and runs:

    gossip-price org join %s
`, n.Name(), dir, n.Review(nil, now), devnet.ShellWord(filepath.Base(dir)))
	return err
}

// printOrg prints a summary of a new organization and the next steps. It prints no secrets.
func printOrg(env *cli.Env, o org.Organisation) error {
	fmt.Fprintf(env.Stdout, "Created network %s in %s: %d nodes, quorum %d\n\n",
		o.Name, o.Dir, len(o.Signers), o.Quorum)
	fmt.Fprintf(env.Stdout, "bootstrap  %s\n", o.Bootstrap)
	for i, a := range o.Signers {
		fmt.Fprintf(env.Stdout, "%-9s  %s\n", fmt.Sprintf("node%d", i+1), a)
	}
	compose := "docker compose -f " + devnet.ShellWord(filepath.Join(o.Dir, "docker-compose.yaml"))
	signers := devnet.ShellWord(filepath.Join(o.Dir, "roster.txt"))
	verify := fmt.Sprintf("%s verify --signers %s --quorum %d", cli.CalledAs(), signers, o.Quorum)
	_, err := fmt.Fprintf(env.Stdout, `
Start the nodes:  %s up -d
List prices:      %[1]s exec node1 gossip-price prices
Verify prices:    %[1]s exec -T node1 gossip-price prices --all --json | %s

Back up the .env files: they contain the only copy of the keys and passwords.
See README.txt for which files are secret, and how to run on separate machines.
`, compose, verify)
	return err
}
