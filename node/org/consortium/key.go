package consortium

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// keyLocation says where a node finds its key.
type keyLocation struct {
	RemoteKey string // such as awskms://ALIAS; empty for a key file
	KeyFile   string // the key, or the program of a command:// key; otherwise empty
}

func (o JoinOptions) locateKey() (keyLocation, error) {
	if !nodekey.IsRemote(o.Key) {
		return keyLocation{KeyFile: o.Key}, nil
	}
	at := keyLocation{RemoteKey: input.Trim(o.Key)}
	scheme, program, err := input.RemoteKey(at.RemoteKey)
	switch {
	case err != nil:
	case o.PasswordFile != "":
		return at, global.Usagef("a remote key has no password; remove --password-file")
	case scheme == "command" && !o.Systemd:
		return at, global.Usagef("command:// needs --systemd, because the container image has no shell")
	case scheme == "command":
		at.KeyFile, err = exec.LookPath(program)
	}
	if err != nil {
		return at, fmt.Errorf("--key: %w", err)
	}
	return at, nil
}

// openKey opens the key as the node will. For a remote key, it replaces the process's environment until it returns.
func (o JoinOptions) openKey(ctx context.Context, at keyLocation) (key signing.Key, err error) {
	for _, path := range []string{at.KeyFile, o.PasswordFile} {
		if info, err := os.Stat(path); path != "" && (err != nil || !info.Mode().IsRegular()) { // read at every start
			return key, fmt.Errorf("%s is missing or not a regular file; run this command in the directory where you ran "+
				"keygen, or check --key and --password-file. For a KMS or HSM, use --key LOCATION", roster.HideKeys(path))
		}
		if isInside(o.PublicDir, path) || isInside(o.PublicDir, ".") {
			return key, fmt.Errorf("%s is public, so it must not contain your key or your node's files; "+
				"run this command in your key's directory, with the public files in a subdirectory", o.PublicDir)
		}
	}
	if at.RemoteKey == "" {
		return signing.OpenKey(ctx, at.KeyFile, o.PasswordFile)
	}
	// Test the key as the node will see it: without this shell's variables or the credentials in its home directory.
	defer setEnviron(os.Environ())
	setEnviron(append([]string{
		"PATH=" + os.Getenv("PATH"), "HOME=/nonexistent",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, // the SDK has already read HOME
	}, o.Set...))
	if key, err = nodekey.Examine(ctx, at.RemoteKey, config.Default().FetchPriceInterval); err != nil {
		hint := "The node doesn't inherit your shell's variables, so pass them with --set NAME=VALUE"
		if strings.HasPrefix(at.RemoteKey, "awskms:") {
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
		_ = os.Setenv(name, value) // newService rejects a malformed setting
	}
}

func isInside(dir, path string) bool {
	dir, _ = filepath.Abs(dir) // fails only without a working directory, and then nothing can be written
	path, _ = filepath.Abs(path)
	relative, err := filepath.Rel(dir, path)
	return err == nil && filepath.IsLocal(relative)
}
