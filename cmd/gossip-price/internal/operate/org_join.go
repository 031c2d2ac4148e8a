package operate

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/devnet"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/org/consortium"
)

func orgJoinCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "join DIR",
		Short: "Set up your node in a network, or accept a change to it",
		Long: `Set up your node in the current directory. DIR is the public directory that
'org new --member' created. The command prints the members, the shared settings,
any feeds file with the hosts that it sends your secrets to, and a fingerprint
to compare with the other members. It writes your settings to node.env, and a
Compose file that runs the node with its own Postgres database.

In a consortium, ${NAME} in a feeds file reads only FEED_NAME, or the file that
FEED_NAME_FILE names. Your other variables are out of its reach.

For a key in a KMS or HSM, pass its location to --key. The node doesn't inherit
your shell's credentials, so attach a cloud role to the host, or use --set.

When you receive a changed DIR, run the command again in the same directory. It
shows what changed, and installs the change only if you pass --accept.`,
		Example: `  gossip-price org join acme
  gossip-price org join acme --systemd --set GP_PRICERULE=median
  gossip-price org join acme --set GP_DATABASEURL=postgres://USER@HOST/DB
  gossip-price org join acme --set FEED_FUND_TOKEN_FILE=token.txt
  gossip-price org join acme --key awskms://ALIAS --set AWS_REGION=eu-west-1
  gossip-price org join acme --accept FINGERPRINT`,
		Args: cli.OneArg,
	}
	var o consortium.JoinOptions
	f := c.Flags()
	f.StringVar(&o.Key, "key", "node.key", "your `KEY`: a file, or a location such as awskms://ALIAS")
	f.StringVar(&o.PasswordFile, "password-file", "", "the `FILE` that contains the password of an encrypted key")
	f.BoolVar(&o.Systemd, "systemd", false, "write a systemd unit instead of a Compose file; it uses SQLite by default")
	f.StringArrayVar(&o.Set, "set", nil, "add `NAME=VALUE` to your settings, such as GP_APIADDR (repeatable)")
	accept := f.String("accept", "", "continue only if DIR has this `FINGERPRINT`")
	c.RunE = func(c *cobra.Command, args []string) error {
		n, err := consortium.Read(args[0])
		if err != nil {
			return err
		}
		if f.Changed("accept") && !strings.EqualFold(input.Trim(*accept), n.Fingerprint()) {
			return fmt.Errorf("--accept %.50q is not the fingerprint of %s, so nothing was installed; check that you "+
				"copied all of it, or review the directory without --accept", *accept, args[0])
		}
		if !consortium.HasJoined() {
			if now := time.Now(); n.HasUnsafeQuorum(now) && !f.Changed("accept") { // another member chose it
				fmt.Fprintln(env.Stdout, n.Review(nil, now))
				return fmt.Errorf("the quorum is unsafe, so nothing was installed. Ask for a higher one or, to join "+
					"anyway, add --accept %s", n.Fingerprint())
			}
			o.PublicDir = args[0]
			return join(c.Context(), env, n, o)
		}
		if slices.ContainsFunc([]string{"key", "password-file", "systemd", "set"}, f.Changed) {
			return global.Usagef("the node in this directory is already set up, so only --accept applies; " +
				"to reconfigure it, edit node.env and the Compose file or unit")
		}
		return update(env, n, args[0], f.Changed("accept"))
	}
	return c
}

func join(ctx context.Context, env *cli.Env, n *consortium.Network, o consortium.JoinOptions) error {
	if !nodekey.IsRemote(o.Key) {
		if err := parsePathFlags(map[string]*string{"--key": &o.Key, "--password-file": &o.PasswordFile}); err != nil {
			return err
		}
	}
	now := time.Now()
	address, files, err := consortium.Join(ctx, n, o, now)
	if err != nil {
		return err
	}
	start := "docker compose up -d"
	if o.Systemd {
		start = `sudo systemctl enable --now "$PWD/` + consortium.UnitName(n.Name()) + `"`
	}
	_, err = fmt.Fprintf(env.Stdout, `You are %s in network %s:

%s%s
Created %s.
Check that every other member has the same fingerprint. Then start your node:

    %s
`, n.Roster.Names().Label(address), n.Name(), n.Review(nil, now), n.LocalWarning(), strings.Join(files, ", "), start)
	return err
}

// update shows how n differs from the accepted network. It installs n only if the operator has accepted its
// fingerprint, because the running node follows a new roster within seconds.
func update(env *cli.Env, n *consortium.Network, dir string, accepted bool) error {
	before, err := consortium.ReadAccepted(n.Name())
	if err != nil {
		return err
	}
	fmt.Fprintln(env.Stdout, n.Review(before, time.Now())+n.LocalWarning())
	result := "Installed. A running node loads the roster within 10 seconds, without a restart."
	switch {
	case accepted:
		restart, err := consortium.Update(before, n)
		if err != nil {
			return err
		}
		if restart {
			result = "Installed. To apply it, run 'docker compose up -d --force-recreate node' or restart the systemd unit."
		} else if before.Fingerprint() == n.Fingerprint() {
			result = "Already installed. If the settings or the feeds file changed since your node started, restart it."
		}
	case before.Fingerprint() == n.Fingerprint():
		result = "Nothing has changed."
	default:
		return fmt.Errorf("this change has not been accepted yet. If you agree, and the other members see the "+
			"same fingerprint, run:\n"+
			"    %s org join %s --accept %s", cli.CalledAs(), devnet.ShellWord(dir), n.Fingerprint())
	}
	_, err = fmt.Fprintln(env.Stdout, result)
	return err
}
