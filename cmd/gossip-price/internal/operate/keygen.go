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

// KeygenCommand returns the keygen command.
func KeygenCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "keygen",
		Short: "Generate a node key, or show a key's address and peer ID",
		Long: `Generate a node key and print its address and peer ID. The private key is also
printed, unless you save it to a file with --out.`,
		Example: `  gossip-price keygen --out node.key
  gossip-price keygen --from node.key --json`,
		Args: cobra.NoArgs,
	}
	out := c.Flags().String("out", "", "write the key to a new `FILE` with mode 0600 instead of printing it")
	from := c.Flags().String("from", "", "show the address and peer ID of the existing key in `FILE`")
	asJSON := c.Flags().Bool("json", false, "print as JSON")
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
		info := keyInfo{Address: key.Address(), PeerID: id.String()}
		if *out == "" && *from == "" {
			secret := key.Secret()
			info.PrivateKey = hex.EncodeToString(secret[:])
		}
		if *asJSON {
			return json.NewEncoder(env.Stdout).Encode(info)
		}
		return printKey(env, info)
	}
	return c
}

// keyInfo is the output of keygen. signing.LoadKey can read it back in both text and JSON form.
type keyInfo struct {
	PrivateKey string          `json:"private_key,omitempty"` // empty if the key is in a file
	Address    signing.Address `json:"address"`
	PeerID     string          `json:"peer_id"`
}

func printKey(env *cli.Env, key keyInfo) error {
	if key.PrivateKey != "" {
		fmt.Fprintf(env.Stdout, "private key  %s\n", key.PrivateKey)
	}
	_, err := fmt.Fprintf(env.Stdout, "address      %s\npeer ID      %s\n", key.Address, key.PeerID)
	return err
}

// obtainKey loads the key in the file from, or else generates one and, if out is set, saves it there.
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
