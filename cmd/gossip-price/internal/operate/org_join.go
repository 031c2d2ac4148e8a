package operate

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/devnet"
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
	f.StringVar(&o.KeyFile, "key", "node.key", "your `KEY`: a file, or a location such as awskms://ALIAS")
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
			return join(c.Context(), env, n, args[0], o)
		}
		if slices.ContainsFunc([]string{"key", "password-file", "systemd", "set"}, f.Changed) {
			return fmt.Errorf("%w: the node in this directory is already set up, so only --accept applies; "+
				"to reconfigure it, edit node.env and the Compose file or unit", global.ErrUsage)
		}
		return update(env, n, args[0], f.Changed("accept"))
	}
	return c
}

func join(ctx context.Context, env *cli.Env, n *consortium.Network, dir string, o consortium.JoinOptions) error {
	key, err := openJoinKey(ctx, dir, &o)
	if err != nil {
		return err
	}
	o.Address = key.Address()
	now := time.Now()
	files, err := consortium.Join(n, o, now)
	if err != nil {
		return err
	}
	start := "docker-compose up -d"
	if o.Systemd {
		start = `sudo systemctl enable --now "$PWD/` + consortium.UnitName(n.Name()) + `"`
	}
	_, err = fmt.Fprintf(env.Stdout, `You are %s in network %s:

%s%s
Created %s.
Check that every other member has the same fingerprint. Then start your node:

    %s
`, n.Roster.Names().Label(o.Address), n.Name(), n.Review(nil, now), n.LocalWarning(), strings.Join(files, ", "), start)
	return err
}

// openJoinKey parses the key's flags in place, and opens the key.
func openJoinKey(ctx context.Context, dir string, o *consortium.JoinOptions) (key signing.Key, err error) {
	if isRemoteKey(o.KeyFile) {
		err = parseRemoteKey(o)
	} else {
		err = parsePathFlags(map[string]*string{"--key": &o.KeyFile, "--password-file": &o.PasswordFile})
	}
	if err != nil {
		return key, err
	}
	for _, path := range []string{o.KeyFile, o.PasswordFile} {
		if info, err := os.Stat(path); path != "" && (err != nil || !info.Mode().IsRegular()) { // read at every start
			return key, fmt.Errorf("%s is missing or not a regular file; run this command in the directory where you ran "+
				"keygen, or check --key and --password-file. For a KMS or HSM, use --key LOCATION", roster.HideKeys(path))
		}
		if isInside(dir, path) || isInside(dir, ".") {
			return key, fmt.Errorf("%s is public, so it must not contain your key or your node's files; "+
				"run this command in your key's directory, with the public files in a subdirectory", dir)
		}
	}
	if o.RemoteKey == "" {
		return signing.OpenKey(ctx, o.KeyFile, o.PasswordFile)
	}
	// Test the key as the node will see it: without this shell's variables or the credentials in its home directory.
	defer setEnviron(os.Environ())
	setEnviron(append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=/nonexistent",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, // the SDK has already read HOME
	}, o.Set...))
	if key, err = openNodeKey(ctx, o.RemoteKey); err != nil {
		hint := "The node doesn't inherit your shell's variables, so pass them with --set NAME=VALUE"
		if strings.HasPrefix(o.RemoteKey, "awskms:") {
			hint += ". It can't see ~/.aws either, so a profile needs AWS_SHARED_CREDENTIALS_FILE or AWS_CONFIG_FILE"
		}
		return key, fmt.Errorf("%w\n%s", err, hint)
	}
	return key, nil
}

func setEnviron(variables []string) {
	os.Clearenv()
	for _, variable := range variables {
		name, value, _ := strings.Cut(strings.TrimSpace(variable), "=")
		_ = os.Setenv(name, value) // consortium.Join rejects a malformed setting
	}
}

// parseRemoteKey moves the value of --key to o.RemoteKey.
func parseRemoteKey(o *consortium.JoinOptions) error {
	o.RemoteKey, o.KeyFile = input.Trim(o.KeyFile), ""
	scheme, program, err := input.RemoteKey(o.RemoteKey)
	switch {
	case err != nil:
	case o.PasswordFile != "":
		return fmt.Errorf("%w: a remote key has no password; remove --password-file", global.ErrUsage)
	case scheme == "command" && !o.Systemd:
		return fmt.Errorf("%w: command:// needs --systemd, because the container image has no shell", global.ErrUsage)
	case scheme == "command":
		o.KeyFile, err = exec.LookPath(program)
	}
	if err != nil {
		return fmt.Errorf("--key: %w", err)
	}
	return nil
}

func isInside(dir, path string) bool {
	dir, _ = filepath.Abs(dir) // fails only without a working directory, and then nothing can be written
	path, _ = filepath.Abs(path)
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}

// update shows how n differs from the accepted network. It installs n only if the operator has accepted its
// fingerprint, because the running node follows a new roster within seconds.
func update(env *cli.Env, n *consortium.Network, dir string, accepted bool) error {
	before, err := consortium.ReadAccepted()
	if err != nil {
		return err
	}
	if before.Name() != n.Name() {
		return fmt.Errorf("the node in this directory belongs to network %s; to join %s, use another directory",
			before.Name(), n.Name())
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
			result = "Installed. To apply it, run 'docker-compose up -d --force-recreate node' or restart the systemd unit."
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
