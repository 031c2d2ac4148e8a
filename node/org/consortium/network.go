// Package consortium sets up a network whose members don't trust each other. It may use package org, the settings,
// keys and the disk, but no database and no running node.
//
// The parties exchange only a public directory with roster.txt, network.env and optionally feeds.yaml. [Found]
// creates it and [Change] edits it. Because the directory comes from another party, a node never reads it.
// Instead, [Join] and [Update] validate it and install a copy in the node's own directory.
package consortium

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

const (
	rosterFile   = "roster.txt"
	settingsFile = "network.env"
)

// sharedSettings are the only variables allowed in network.env. The file becomes a node's environment, so its
// author could otherwise choose every member's price URL, proxy or database.
var sharedSettings = slices.Concat(config.Tagged("public"), pricingSettings)

// pricingSettings are the shared settings that node.env may override.
var pricingSettings = config.Tagged("pricing")

// plainValue matches the values that a shell, systemd and Compose all read literally.
var plainValue = regexp.MustCompile(`^[\w,./:%+@=-]*$`)

// Network is the validated content of a public directory.
type Network struct {
	Roster org.RosterText

	settingsText string // as written, with any comments
	settings     map[string]string
	config       config.Config // the parsed settings

	feedsText    string              // empty unless the settings share a feeds file
	hosts        map[string][]string // the hosts in the feeds file, and the secrets that each receives
	feedsNotes   []string            // warnings about the feeds file
	ignoresFeeds bool                // the directory has a feeds file that the settings don't share
}

// IsPublic reports whether to treat dir as a public directory, rather than as one created by org.New. In a
// node's directory it always does, so that another party can't avoid validation by imitating org.New.
func IsPublic(dir string) bool {
	settings, err := textfile.Read(filepath.Join(dir, settingsFile))
	_, setsSigners := envfile.Parse(settings)["GP_SIGNERS"]
	return HasJoined() || err == nil && !setsSigners
}

// Read reads and validates a public directory.
func Read(dir string) (*Network, error) {
	n, err := readDir(dir, 0)
	if err == nil {
		err = n.checkFeeds()
	}
	if err != nil {
		return nil, fmt.Errorf("read network in %s: %w", dir, err)
	}
	return n, nil
}

// ReadAccepted reads the copy that the node in the current directory uses. It fails unless the node belongs to the
// named network.
func ReadAccepted(network string) (*Network, error) {
	n, err := readDir(acceptedDir, roster.DefaultQuorum) // if it states none, only an update can fix that
	if err != nil {
		return nil, fmt.Errorf("read network in %s: %w", acceptedDir, err)
	}
	if n.Name() != network {
		return nil, fmt.Errorf("the node in this directory belongs to network %s; to join %s, use another directory",
			n.Name(), network)
	}
	_ = n.checkFeeds() // after an interrupted update, it may not fit the settings, and only an update can fix that
	return n, nil
}

// readDir passes quorum to roster.Parse.
func readDir(dir string, quorum int) (*Network, error) {
	read := func(name string) (string, error) {
		path := filepath.Join(dir, name)
		info, err := os.Lstat(path)
		if err != nil || !info.Mode().IsRegular() { // a link could point to one of this party's own files
			return "", fmt.Errorf("%s is missing or not a regular file; want the public directory that "+
				"'org new --members' created", path)
		}
		return textfile.Read(path)
	}
	rosterText, rosterErr := read(rosterFile)
	settingsText, err := read(settingsFile)
	if err := cmp.Or(rosterErr, err); err != nil {
		return nil, err
	}
	n, err := parseNetwork(rosterText, settingsText, quorum)
	if err != nil {
		return nil, err
	}
	// The feeds file counts only if a setting says so.
	if n.config.SharedFeeds {
		n.feedsText, err = read(feedsFile)
		return n, err
	}
	_, err = os.Lstat(filepath.Join(dir, feedsFile))
	n.ignoresFeeds = err == nil
	return n, nil
}

func parseNetwork(rosterText, settingsText string, quorum int) (n *Network, err error) {
	n = &Network{settingsText: settingsText}
	if n.settings, err = envfile.ParsePlain(strings.Split(settingsText, "\n")); err == nil {
		n.config, err = checkShared(n.settings)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", settingsFile, err)
	}
	if n.Roster, err = org.ParseRoster(rosterText, quorum); err != nil {
		return nil, err
	}
	if err := n.Roster.Check(time.Now()); err != nil {
		return nil, fmt.Errorf("%s: %w", rosterFile, err)
	}
	return n, nil
}

func checkShared(settings map[string]string) (c config.Config, _ error) {
	for name, value := range settings {
		switch {
		case name == "GP_NETWORKKEY":
			return c, errors.New("GP_NETWORKKEY is a secret, so it belongs in each member's node.env; " +
				"if it has been published, generate a new one")
		case name == "GP_FEEDS":
			return c, errors.New("GP_FEEDS is not one of the shared settings; " + howToShareFeeds)
		case !slices.Contains(sharedSettings, name):
			return c, fmt.Errorf("%s is not one of the shared settings (%s); a node's own settings belong in its node.env",
				name, strings.Join(sharedSettings, ", "))
		case !plainValue.MatchString(value):
			return c, fmt.Errorf("%s: want a value without spaces, quotes or other special characters", name)
		}
	}
	if settings["GP_NETWORK"] == "" {
		return c, fmt.Errorf("%w: GP_NETWORK is missing", config.ErrInvalid)
	}
	return config.Parse(settings)
}

// formatSettings returns an env file that is sorted by name.
func formatSettings(settings map[string]string) string {
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		value := settings[name]
		if !plainValue.MatchString(value) {
			value = "'" + value + "'"
		}
		text.WriteString(name + "=" + value + "\n")
	}
	return text.String()
}

// Name returns the name of the network.
func (n *Network) Name() string { return n.settings["GP_NETWORK"] }

// Fingerprint identifies the roster, the settings and the feeds file. It is the first 160 bits of the SHA-256
// hash of those files as Join installs them, which is too long for a founder to find two networks that share it.
// Members compare fingerprints across releases, so the definition must not change.
func (n *Network) Fingerprint() string {
	hash := sha256.Sum256([]byte(n.plainRoster() + formatSettings(n.settings) + n.feedsText))
	var groups []string
	for group := range slices.Chunk(hash[:20], 4) {
		groups = append(groups, hex.EncodeToString(group))
	}
	return strings.Join(groups, "-")
}

// plainRoster returns the roster without blank lines or comment lines, which copying by hand may change.
func (n *Network) plainRoster() string {
	return strings.Join(envfile.WithoutComments(strings.Split(n.Roster.Text, "\n")), "\n") + "\n"
}

// lists reports whether an address is a past, current or future member.
func (n *Network) lists(address signing.Address) bool {
	return slices.ContainsFunc(n.Roster.MemberLines(), func(m roster.MemberLine) bool { return m.Address == address })
}

// endpoints returns the multiaddrs in GP_BOOTSTRAPADDR.
func (n *Network) endpoints() []string { return input.List(n.settings["GP_BOOTSTRAPADDR"]) }

// endpointOf returns the first multiaddr of a member, or "" if it has none.
func (n *Network) endpointOf(address signing.Address) string {
	for _, endpoint := range n.endpoints() {
		if ownerOf(endpoint) == address && validHost.MatchString(endpoint) {
			return endpoint
		}
	}
	return ""
}
