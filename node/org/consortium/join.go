package consortium

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

// acceptedDir contains the copy of the public directory that the node reads. Like all of a node's files, it is
// in the current directory.
const acceptedDir = "accepted"

const (
	fingerprintFile = acceptedDir + "/" + config.FingerprintFile
	localFile       = "node.env"
)

// HasJoined reports whether Join has set up a node in the current directory.
func HasJoined() bool {
	_, err := os.Stat(fingerprintFile)
	return err == nil
}

// NotLoaded returns a warning for commands that read the settings, if they run in a node's directory without
// its env files. Otherwise it returns "".
func NotLoaded() string {
	if !HasJoined() || os.Getenv("GP_NETWORK") != "" {
		return ""
	}
	return `warning: this command reads environment variables, not the files in this directory.
With Compose, use: docker compose exec node gossip-price COMMAND
With systemd, first run: set -a; . accepted/network.env; . ./node.env
`
}

// JoinOptions describes a party's node.
type JoinOptions struct {
	PublicDir    string   // where the network was read from
	Key          string   // the path of a key file, or a location such as awskms://ALIAS
	PasswordFile string   // empty unless the key is encrypted
	Set          []string // local settings, as NAME=VALUE
	Systemd      bool     // write a systemd unit instead of a Compose file
}

// Join writes everything that a member's node needs into the current directory, and returns the member's address and
// the names of the new files. It refers to the key without copying it, and never overwrites a file.
func Join(ctx context.Context, n *Network, o JoinOptions, now time.Time) (signing.Address, []string, error) {
	s, err := newService(ctx, n, o, now)
	if err != nil {
		return signing.Address{}, nil, err
	}
	generate := s.composeFiles
	if o.Systemd {
		generate = s.systemdFiles
	}
	files, err := generate()
	if err != nil {
		return s.Address, nil, err
	}
	const header = "# SECRET. Settings for this node only. See docs/reference/settings.md.\n"
	files = append(files, textfile.Secret(localFile, header+formatSettings(s.settings)),
		textfile.File{Name: "data", Mode: textfile.SecretDir},
		textfile.File{Name: acceptedDir, Mode: textfile.PublicDir})
	if err := textfile.Write(".", slices.Concat(files, n.acceptedFiles())...); err != nil {
		return s.Address, nil, fmt.Errorf("write the node's files: %w; use a directory that contains only the key "+
			"and the public directory", err)
	}
	return s.Address, textfile.Names(files), nil
}

// Update replaces the accepted copy, before, with n. The node reloads the roster by itself. restart reports
// whether anything else changed. New bootstrap nodes don't count, because new members dial the existing ones.
func Update(before, n *Network) (restart bool, err error) {
	feedsPath := filepath.Join(acceptedDir, feedsFile)
	if n.config.SharedFeeds && !before.config.SharedFeeds {
		if own, err := textfile.Read(feedsPath); !errors.Is(err, fs.ErrNotExist) && own != n.feedsText {
			return false, global.Usagef("the shared feeds file would overwrite %s, which 'org join' didn't install; "+
				"move that file, and accept again", feedsPath)
		}
	}
	if err := textfile.Write(".", n.acceptedFiles()...); err != nil {
		return false, fmt.Errorf("install the change: %w", err)
	}
	if before.config.SharedFeeds && !n.config.SharedFeeds {
		_ = os.Remove(feedsPath) // a leftover file is harmless
	}
	differs := func(name string) bool { return name != "GP_BOOTSTRAPADDR" && before.settings[name] != n.settings[name] }
	return before.feedsText != n.feedsText || slices.ContainsFunc(sharedSettings, differs), nil
}

// acceptedFiles drops the comment lines, because env file parsers disagree on where one ends. The settings come
// last, because they may refer to the feeds file.
func (n *Network) acceptedFiles() []textfile.File {
	files := []textfile.File{
		textfile.Replacement(filepath.Join(acceptedDir, rosterFile), n.plainRoster()),
		textfile.Replacement(fingerprintFile, n.Fingerprint()+"\n"),
	}
	files = append(files, n.feedsFiles(acceptedDir)...)
	return append(files, textfile.Replacement(filepath.Join(acceptedDir, settingsFile), formatSettings(n.settings)))
}
