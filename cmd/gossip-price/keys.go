package main

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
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
		key, err := obtainKey(*out, *from)
		if err != nil {
			return err
		}
		id, err := node.PeerID(key)
		if err != nil {
			return err
		}
		shown := shownKey{Address: key.Address(), PeerID: id.String()}
		if *out == "" && *from == "" {
			secret := key.Secret()
			shown.PrivateKey = hex.EncodeToString(secret[:])
		}
		if *asJSON {
			return json.NewEncoder(p.stdout).Encode(shown)
		}
		return p.showKey(shown)
	}
	return c
}

// shownKey is the output of keygen. signing.LoadKey reads both of its forms.
type shownKey struct {
	PrivateKey string          `json:"private_key,omitempty"` // empty if the key is in a file
	Address    signing.Address `json:"address"`
	PeerID     string          `json:"peer_id"`
}

func (p *program) showKey(key shownKey) error {
	if key.PrivateKey != "" {
		fmt.Fprintf(p.stdout, "private key  %s\n", key.PrivateKey)
	}
	_, err := fmt.Fprintf(p.stdout, "address      %s\npeer ID      %s\n", key.Address, key.PeerID)
	return err
}

// obtainKey reads or makes a key.
func obtainKey(out, from string) (signing.Key, error) {
	switch {
	case from != "":
		return readKey(from)
	case out != "":
		return writeNewKey(out)
	default:
		return signing.GenerateKey()
	}
}

func readKey(from string) (signing.Key, error) {
	path, err := keyPath("--from", from)
	if err != nil {
		return signing.Key{}, err
	}
	return signing.LoadKey(path)
}

func writeNewKey(out string) (signing.Key, error) {
	path, err := keyPath("--out", out)
	if err != nil {
		return signing.Key{}, err
	}
	key, created, err := signing.LoadOrCreateKey(path)
	if err == nil && !created {
		return signing.Key{}, fmt.Errorf("write key: %w: %s", os.ErrExist, path)
	}
	return key, err
}

// keyPath reads a flag that says where keys are. An error of pflag would show a key that was given in its
// place.
func keyPath(flag, text string) (string, error) {
	path, err := input.Path(text)
	if err != nil {
		return "", fmt.Errorf("%s %q: %w", flag, roster.HideKeys(text), err)
	}
	return path, nil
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
	c.AddCommand(p.orgNewCommand(), p.orgChangeCommand())
	return c
}

func (p *program) orgNewCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "new NAME",
		Short: "Make a folder with keys, roster, settings of each node, and a compose file that runs them",
		Example: `  gossip-price org new acme
  gossip-price org new acme --nodes 7 --dir /srv/acme`,
		Args: cobra.ExactArgs(1),
	}
	var nodes int
	intFlag(c.Flags(), &nodes, "nodes", 4,
		fmt.Sprintf("`N` gossip nodes, %d to %d; the quorum is two thirds plus one", org.MinNodes, org.MaxNodes))
	dir := c.Flags().String("dir", "", "new folder `DIR` for all of it; default ./NAME")
	asJSON := c.Flags().Bool("json", false, "one JSON object of what was made, without secrets")
	c.RunE = func(_ *cobra.Command, args []string) error {
		made, err := newOrg(args[0], nodes, *dir)
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(p.stdout).Encode(made)
		}
		return p.showOrg(made)
	}
	return c
}

func newOrg(name string, nodes int, dir string) (org.Organisation, error) {
	if dir == "" {
		return org.New(org.Options{Name: name, Nodes: nodes, Dir: name})
	}
	path, err := keyPath("--dir", dir)
	if err != nil {
		return org.Organisation{}, err
	}
	return org.New(org.Options{Name: name, Nodes: nodes, Dir: path})
}

// showOrg says what was made and how to go on. Nothing of it is secret.
func (p *program) showOrg(o org.Organisation) error {
	fmt.Fprintf(p.stdout, "%s: %d nodes, quorum %d, in %s\n\n", o.Name, len(o.Signers), o.Quorum, o.Dir)
	fmt.Fprintf(p.stdout, "bootstrap  %s\n", o.Bootstrap)
	for i, a := range o.Signers {
		fmt.Fprintf(p.stdout, "%-9s  %s\n", fmt.Sprintf("node%d", i+1), a)
	}
	compose := "docker-compose -f " + devnet.ShellWord(filepath.Join(o.Dir, "docker-compose.yaml"))
	signers := devnet.ShellWord(filepath.Join(o.Dir, "roster.txt"))
	verify := fmt.Sprintf("%s verify --signers %s --quorum %d", calledAs(), signers, o.Quorum)
	_, err := fmt.Fprintf(p.stdout, `
Start it:         %s up -d
See its prices:   %[1]s exec node1 /gossip-price prices
Verify them:      %[1]s exec -T node1 /gossip-price prices --all --json | %s

The keys and passwords are in the .env files there, and nowhere else. README.txt says which to guard.
`, compose, verify)
	return err
}
