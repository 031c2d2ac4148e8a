package operate

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/org"
)

// OrgCommand returns the org command.
func OrgCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "org",
		Short: "Create a network, or change its members",
		Long: `Manage an organization: a directory containing the keys, roster and settings for
a network that you operate.`,
		// The default error would suggest "change", which sorts first but is not where users start.
		PreRunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("%w: missing subcommand, for example 'org new NAME'", global.ErrUsage)
		},
	}
	c.AddCommand(orgNewCommand(env), orgChangeCommand(env))
	return c
}

func orgNewCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "new NAME",
		Short: "Generate the keys, roster and settings for a new network",
		Long: `Create a directory with everything needed to run a network called NAME: keys,
a roster, an env file for each node, and a Docker Compose file. The quorum is
two thirds of the nodes, plus one. See README.txt in the new directory for the
next steps.`,
		Example: `  gossip-price org new acme
  gossip-price org new acme --nodes 7 --dir /srv/acme`,
		Args: cli.OneArg,
	}
	var nodes int
	cli.IntFlag(c.Flags(), &nodes, "nodes", 4,
		fmt.Sprintf("create `N` gossip nodes, from %d to %d", org.MinNodes, org.MaxNodes))
	dir := c.Flags().String("dir", "", "write the files to `DIR`, which must not exist (default: ./NAME)")
	asJSON := c.Flags().Bool("json", false, "print a JSON summary, without secrets")
	c.RunE = func(_ *cobra.Command, args []string) error {
		created, err := newOrg(args[0], nodes, *dir)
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

func newOrg(name string, nodes int, dir string) (org.Organisation, error) {
	if dir == "" {
		return org.New(org.Options{Name: name, Nodes: nodes, Dir: name})
	}
	path, err := parsePathFlag("--dir", dir)
	if err != nil {
		return org.Organisation{}, err
	}
	return org.New(org.Options{Name: name, Nodes: nodes, Dir: path})
}

// printOrg prints a summary of a new organization and the next steps. It prints no secrets.
func printOrg(env *cli.Env, o org.Organisation) error {
	fmt.Fprintf(env.Stdout, "Created network %s in %s: %d nodes, quorum %d\n\n",
		o.Name, o.Dir, len(o.Signers), o.Quorum)
	fmt.Fprintf(env.Stdout, "bootstrap  %s\n", o.Bootstrap)
	for i, a := range o.Signers {
		fmt.Fprintf(env.Stdout, "%-9s  %s\n", fmt.Sprintf("node%d", i+1), a)
	}
	compose := "docker-compose -f " + devnet.ShellWord(filepath.Join(o.Dir, "docker-compose.yaml"))
	signers := devnet.ShellWord(filepath.Join(o.Dir, "roster.txt"))
	verify := fmt.Sprintf("%s verify --signers %s --quorum %d", cli.CalledAs(), signers, o.Quorum)
	_, err := fmt.Fprintf(env.Stdout, `
Start the nodes:  %s up -d
List prices:      %[1]s exec node1 /gossip-price prices
Verify prices:    %[1]s exec -T node1 /gossip-price prices --all --json | %s

Back up the .env files: they contain the only copy of the keys and passwords.
See README.txt for which files are secret, and how to run on separate machines.
`, compose, verify)
	return err
}
