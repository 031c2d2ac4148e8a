package consortium

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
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
With Compose, use: docker-compose exec node gossip-price COMMAND
With systemd, first run: set -a; . accepted/network.env; . ./node.env
`
}

// JoinOptions describes a party's node.
type JoinOptions struct {
	Address      signing.Address
	RemoteKey    string   // such as awskms://ALIAS; empty for a key file
	KeyFile      string   // the key, or the program of a command:// key; otherwise empty
	PasswordFile string   // empty unless the key is encrypted
	Set          []string // local settings, as NAME=VALUE
	Systemd      bool     // write a systemd unit instead of a Compose file
}

// Join writes everything that a member's node needs into the current directory, and returns the names of the
// new files. It refers to the key without copying it, and never overwrites a file.
func Join(n *Network, o JoinOptions, now time.Time) ([]string, error) {
	if !slices.Contains(n.Active(now), o.Address) {
		return nil, fmt.Errorf("the key in %s (%s) is not a member of %s: send your member line to the founder or "+
			"to any member, and ask for a new copy of the public directory", cmp.Or(o.RemoteKey, o.KeyFile), o.Address, n.Name())
	}
	s, err := newService(n, o)
	if err != nil {
		return nil, err
	}
	generate := s.composeFiles
	if o.Systemd {
		generate = s.systemdFiles
	}
	files, err := generate()
	if err != nil {
		return nil, err
	}
	const header = "# SECRET. Settings for this node only. See docs/reference/settings.md.\n"
	files = append(files, secret(localFile, header+formatSettings(s.settings)),
		file{name: "data", mode: secretDir}, file{name: acceptedDir, mode: publicDir})
	if err := createFiles(".", slices.Concat(files, n.acceptedFiles())); err != nil {
		return nil, fmt.Errorf("write the node's files: %w; use a directory that contains only the key and the "+
			"public directory", err)
	}
	return namesOf(files), nil
}

// Update replaces the accepted copy, before, with n. The node reloads the roster by itself. restart reports
// whether anything else changed. New bootstrap nodes don't count, because new members dial the existing ones.
func Update(before, n *Network) (restart bool, err error) {
	feedsPath := filepath.Join(acceptedDir, feedsFile)
	if n.config.SharedFeeds && !before.config.SharedFeeds {
		if own, err := ReadFile(feedsPath); !errors.Is(err, fs.ErrNotExist) && own != n.feedsText {
			return false, usagef("the shared feeds file would overwrite %s, which 'org join' didn't install; "+
				"move that file, and accept again", feedsPath)
		}
	}
	if err := replaceFiles(".", n.acceptedFiles()); err != nil {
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
func (n *Network) acceptedFiles() []file {
	files := []file{
		public(filepath.Join(acceptedDir, rosterFile), n.plainRoster()),
		public(fingerprintFile, n.Fingerprint()+"\n"),
	}
	files = append(files, n.feedsFiles(acceptedDir)...)
	return append(files, public(filepath.Join(acceptedDir, settingsFile), formatSettings(n.settings)))
}
