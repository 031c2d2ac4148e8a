package operate

import (
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node"
)

// KeygenCommand returns the command keygen.
func KeygenCommand(env *cli.Env) *cobra.Command {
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
			return json.NewEncoder(env.Stdout).Encode(shown)
		}
		return showKey(env, shown)
	}
	return c
}

// shownKey is the output of keygen. signing.LoadKey reads both of its forms.
type shownKey struct {
	PrivateKey string          `json:"private_key,omitempty"` // empty if the key is in a file
	Address    signing.Address `json:"address"`
	PeerID     string          `json:"peer_id"`
}

func showKey(env *cli.Env, key shownKey) error {
	if key.PrivateKey != "" {
		fmt.Fprintf(env.Stdout, "private key  %s\n", key.PrivateKey)
	}
	_, err := fmt.Fprintf(env.Stdout, "address      %s\npeer ID      %s\n", key.Address, key.PeerID)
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
	path, err := parsePathFlag("--from", from)
	if err != nil {
		return signing.Key{}, err
	}
	return signing.LoadKey(path)
}

func writeNewKey(out string) (signing.Key, error) {
	path, err := parsePathFlag("--out", out)
	if err != nil {
		return signing.Key{}, err
	}
	key, created, err := signing.LoadOrCreateKey(path)
	if err == nil && !created {
		return signing.Key{}, fmt.Errorf("write key: %w: %s", os.ErrExist, path)
	}
	return key, err
}
