package operate

import (
	"context"
	"encoding/json"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/org/consortium"
)

// KeygenCommand returns the keygen command.
func KeygenCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "keygen",
		Short: "Generate a node key, or show a key's address and peer ID",
		Long: `Generate a node key and print its address and peer ID. The private key is also
printed, unless you save it to a file with --out.

With --name, keygen also prints your member line. It is public: send it to the
operator who runs 'org new' or 'org change'.

With --password-file, the key file is an encrypted Ethereum V3 keystore. To
encrypt an existing plaintext key, use --from, --out and --password-file.

For a key in a KMS or HSM, pass its location to --from: awskms://ALIAS,
gcpkms://projects/.../cryptoKeyVersions/N or command://PATH. keygen tests that
the key signs fast enough for a node.`,
		Example: `  gossip-price keygen --out node.key
  gossip-price keygen --out node.key --name alpha --host alpha.example
  gossip-price keygen --from node.key --json
  gossip-price keygen --from awskms://ALIAS --name alpha --host alpha.example
  gossip-price keygen --out node.key --password-file password.txt`,
		Args: cobra.NoArgs,
	}
	var f keygenFlags
	c.Flags().StringVar(&f.out, "out", "", "write the key to a new `FILE` with mode 0600 instead of printing it")
	c.Flags().StringVar(&f.from, "from", "", "show the address and peer ID of an existing `KEY`, in a file or remote")
	c.Flags().StringVar(&f.passwordFile, "password-file", "",
		"read the keystore's password from the first line of `FILE`")
	c.Flags().StringVar(&f.name, "name", "", "print a member line for the member called `NAME`")
	c.Flags().StringVar(&f.host, "host", "",
		"with --name, the `HOST[:PORT]` at which other members can reach your node")
	c.Flags().BoolVar(&f.asJSON, "json", false, "print as JSON")
	c.RunE = func(c *cobra.Command, _ []string) error {
		if err := f.check(c.Flags().Changed); err != nil {
			return err
		}
		return keygen(c.Context(), env, f)
	}
	return c
}

type keygenFlags struct {
	out, from, passwordFile string
	name, host              string
	asJSON                  bool
}

// check rejects flags that don't go together. isSet is true even if the flag's value is empty.
func (f *keygenFlags) check(isSet func(flag string) bool) error {
	// An unset shell variable must not result in a printed key, or in a new key instead of an existing one.
	if isSet("out") && f.out == "" || isSet("from") && f.from == "" {
		return global.Usagef("--out or --from is empty; want a path")
	}

	needsLocalKey := f.out != "" || f.passwordFile != ""
	exportsRemoteKey := nodekey.IsRemote(f.from) && needsLocalKey
	if nodekey.IsRemote(f.out) || exportsRemoteKey {
		return global.Usagef("a remote key never leaves its KMS or HSM; create it there, and use --from " +
			"without --out or --password-file")
	}

	// An unset shell variable must not result in a plaintext key.
	printsPrivateKey := f.out == "" && f.from == ""
	usesPassword := f.passwordFile != "" && !printsPrivateKey
	if isSet("password-file") && !usesPassword {
		return global.Usagef("--password-file needs a path, and --out or --from")
	}

	copiesKey := f.out != "" && f.from != ""
	if copiesKey && !usesPassword {
		return global.Usagef("--from with --out encrypts a key, so it needs --password-file")
	}

	// Never print a private key beside a public line.
	wantsMemberLine := f.name != "" || f.host != ""
	canPrintMemberLine := f.name != "" && !printsPrivateKey
	if wantsMemberLine && !canPrintMemberLine {
		return global.Usagef("a member line needs --name, and --out or --from")
	}
	return nil
}

// keygen opens or generates a key, saves it if the flags say so, and prints its details.
func keygen(ctx context.Context, env *cli.Env, f keygenFlags) error {
	key, err := f.obtainKey(ctx)
	if err != nil {
		return err
	}
	id, err := nodekey.PeerID(key)
	if err != nil {
		return err
	}
	info := keyInfo{Address: key.Address(), PeerID: id.String()}
	if f.name != "" {
		if info.MemberLine, err = consortium.MemberLine(f.name, key, f.host); err != nil {
			return err
		}
	}
	if f.out != "" {
		if err := signing.SaveKey(ctx, key, f.out, f.passwordFile); err != nil {
			return err
		}
	} else if f.from == "" {
		info.PrivateKey = fmt.Sprintf("%x", key.Secret())
	}
	if f.name != "" && f.host == "" {
		fmt.Fprintln(env.Stderr, "Without --host, other members can't connect to your node, which is fine behind NAT.\n"+
			"To add a host, run keygen again with --from instead of --out.")
	}
	if f.asJSON {
		return json.NewEncoder(env.Stdout).Encode(info)
	}
	return printKey(env, info)
}

// keyInfo is the output of keygen. signing.LoadKey can read it back in both text and JSON form.
type keyInfo struct {
	PrivateKey string          `json:"private_key,omitempty"` // empty if the key is in a file
	Address    signing.Address `json:"address"`
	PeerID     string          `json:"peer_id"`
	MemberLine string          `json:"member_line,omitempty"`
}

func printKey(env *cli.Env, key keyInfo) error {
	if key.PrivateKey != "" {
		fmt.Fprintf(env.Stdout, "private key  %s\n", key.PrivateKey)
	}
	_, err := fmt.Fprintf(env.Stdout, "address      %s\npeer ID      %s\n", key.Address, key.PeerID)
	if err == nil && key.MemberLine != "" {
		_, err = fmt.Fprintf(env.Stdout, "member line  %s\n", key.MemberLine)
	}
	return err
}

// obtainKey parses the flags in place. It opens the key in from, or else generates one. If out is set, the password
// applies to that file only.
func (f *keygenFlags) obtainKey(ctx context.Context) (signing.Key, error) {
	if nodekey.IsRemote(f.from) {
		return nodekey.Examine(ctx, f.from, config.Default().FetchPriceInterval)
	}
	err := parsePathFlags(map[string]*string{"--out": &f.out, "--from": &f.from, "--password-file": &f.passwordFile})
	switch {
	case err != nil:
		return signing.Key{}, err
	case f.from == "":
		return signing.GenerateKey()
	case f.out == "":
		key, err := signing.OpenKey(ctx, f.from, f.passwordFile)
		if _, statErr := os.Stat(f.from); statErr != nil {
			err = fmt.Errorf("%w\nThe location of a key in a KMS or HSM starts with awskms://, gcpkms:// or command://", err)
		}
		return key, err
	}
	key, err := signing.OpenKey(ctx, f.from, "")
	if err != nil {
		return key, fmt.Errorf("with --out, --from must be a plaintext key: %w", err)
	}
	return key, nil
}
