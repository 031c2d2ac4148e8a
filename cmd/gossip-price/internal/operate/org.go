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

// OrgCommand returns the command org.
func OrgCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "org",
		Short: "Make a network of your own, or change its members",
		// The general error would name the first command of the alphabet, which is not the one to begin with.
		PreRunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("%w: want a command, such as: org new NAME", global.ErrUsage)
		},
	}
	c.AddCommand(orgNewCommand(env), orgChangeCommand(env))
	return c
}

func orgNewCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "new NAME",
		Short: "Make a folder with keys, roster, settings of each node, and a compose file that runs them",
		Example: `  gossip-price org new acme
  gossip-price org new acme --nodes 7 --dir /srv/acme`,
		Args: cobra.ExactArgs(1),
	}
	var nodes int
	cli.IntFlag(c.Flags(), &nodes, "nodes", 4,
		fmt.Sprintf("`N` gossip nodes, %d to %d; the quorum is two thirds plus one", org.MinNodes, org.MaxNodes))
	dir := c.Flags().String("dir", "", "new folder `DIR` for all of it; default ./NAME")
	asJSON := c.Flags().Bool("json", false, "one JSON object of what was made, without secrets")
	c.RunE = func(_ *cobra.Command, args []string) error {
		made, err := newOrg(args[0], nodes, *dir)
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(env.Stdout).Encode(made)
		}
		return showOrg(env, made)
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

// showOrg says what was made and how to go on. Nothing of it is secret.
func showOrg(env *cli.Env, o org.Organisation) error {
	fmt.Fprintf(env.Stdout, "%s: %d nodes, quorum %d, in %s\n\n", o.Name, len(o.Signers), o.Quorum, o.Dir)
	fmt.Fprintf(env.Stdout, "bootstrap  %s\n", o.Bootstrap)
	for i, a := range o.Signers {
		fmt.Fprintf(env.Stdout, "%-9s  %s\n", fmt.Sprintf("node%d", i+1), a)
	}
	compose := "docker-compose -f " + devnet.ShellWord(filepath.Join(o.Dir, "docker-compose.yaml"))
	signers := devnet.ShellWord(filepath.Join(o.Dir, "roster.txt"))
	verify := fmt.Sprintf("%s verify --signers %s --quorum %d", cli.CalledAs(), signers, o.Quorum)
	_, err := fmt.Fprintf(env.Stdout, `
Start it:         %s up -d
See its prices:   %[1]s exec node1 /gossip-price prices
Verify them:      %[1]s exec -T node1 /gossip-price prices --all --json | %s

The keys and passwords are in the .env files there, and nowhere else. README.txt says which to guard.
`, compose, verify)
	return err
}
