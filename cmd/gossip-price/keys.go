package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/org"
)

func (p *program) keygenCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "keygen",
		Short: "Make a key, or show address and peer ID of one",
		Example: `  gossip-price keygen --out node.key
  gossip-price keygen --from node.key --json`,
		Args: cobra.NoArgs,
	}
	out := c.Flags().String("out", "", "write the key to a new `FILE` of mode 0600 instead of showing it")
	from := c.Flags().String("from", "", "show address and peer ID of the key in `FILE` instead of making one")
	asJSON := c.Flags().Bool("json", false, "one JSON object")
	c.MarkFlagsMutuallyExclusive("out", "from")
	c.RunE = func(*cobra.Command, []string) error {
		key, secret, err := obtainKey(*out, *from)
		if err != nil {
			return err
		}
		id, err := node.PeerID(key)
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(p.stdout).Encode(struct {
				PrivateKey string          `json:"private_key,omitempty"`
				Address    signing.Address `json:"address"`
				PeerID     string          `json:"peer_id"`
			}{secret, key.Address(), id.String()})
		}
		if secret != "" {
			fmt.Fprintf(p.stdout, "private key  %s\n", secret)
		}
		_, err = fmt.Fprintf(p.stdout, "address      %s\npeer ID      %s\n", key.Address(), id)
		return err
	}
	return c
}

// obtainKey reads or makes a key. secret is empty if the key is in a file.
func obtainKey(out, from string) (key signing.Key, secret string, err error) {
	switch {
	case from != "":
		key, err = signing.LoadKey(from)
	case out != "":
		var created bool
		key, created, err = signing.LoadOrCreateKey(out)
		if err == nil && !created {
			err = fmt.Errorf("write key: %w: %s", os.ErrExist, out)
		}
	default:
		if key, err = signing.GenerateKey(); err == nil {
			bytes := key.Secret()
			secret = hex.EncodeToString(bytes[:])
		}
	}
	return key, secret, err
}

func (p *program) orgCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "org",
		Short: "Make a network of your own, or change its members",
		// The general error would name the first command of the alphabet, which is not the one to begin with.
		PreRunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("%w: want a command, such as: org new NAME", global.ErrUsage)
		},
	}
	create := &cobra.Command{
		Use:   "new NAME",
		Short: "Make a folder with keys, roster, settings of each node, and a compose file that runs them",
		Example: `  gossip-price org new acme
  gossip-price org new acme --nodes 7 --dir /srv/acme`,
		Args: cobra.ExactArgs(1),
	}
	nodes := create.Flags().Int("nodes", 4,
		fmt.Sprintf("`N` gossip nodes, %d to %d; the quorum is two thirds plus one", org.MinNodes, org.MaxNodes))
	dir := create.Flags().String("dir", "", "new folder `DIR` for all of it; default ./NAME")
	asJSON := create.Flags().Bool("json", false, "one JSON object of what was made, without secrets")
	create.RunE = func(_ *cobra.Command, args []string) error {
		if *dir == "" {
			*dir = args[0]
		}
		made, err := org.New(org.Options{Name: args[0], Nodes: *nodes, Dir: *dir})
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(p.stdout).Encode(made)
		}
		return p.showOrg(made)
	}
	c.AddCommand(create, p.orgChangeCommand())
	return c
}

// showOrg says what was made and how to go on. Nothing of it is secret.
func (p *program) showOrg(o org.Organisation) error {
	fmt.Fprintf(p.stdout, "%s: %d nodes, quorum %d, in %s\n\n", o.Name, len(o.Signers), o.Quorum, o.Dir)
	fmt.Fprintf(p.stdout, "bootstrap  %s\n", o.Bootstrap)
	for i, a := range o.Signers {
		fmt.Fprintf(p.stdout, "%-9s  %s\n", fmt.Sprintf("node%d", i+1), a)
	}
	compose := "docker-compose -f " + devnet.ShellWord(filepath.Join(o.Dir, "docker-compose.yaml"))
	_, err := fmt.Fprintf(p.stdout, `
Start it:         %s up -d
See its prices:   %[1]s exec node1 /gossip-price prices
Verify them:      %[1]s exec -T node1 /gossip-price prices --all --json | %s verify --signers %s --quorum %d

The keys and passwords are in the .env files there, and nowhere else. README.txt says which to guard.
`, compose, calledAs(), devnet.ShellWord(filepath.Join(o.Dir, "roster.txt")), o.Quorum)
	return err
}
