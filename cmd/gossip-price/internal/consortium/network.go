// Package consortium sets up a network whose members don't trust each other.
//
// The parties exchange only a public directory with roster.txt, network.env and optionally feeds.yaml. [Found]
// creates it and [Change] edits it. Because the directory comes from another party, a node never reads it.
// Instead, [Join] and [Update] validate it and install a copy in the node's own directory.
package consortium

import (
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
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	rosterFile   = "roster.txt"
	settingsFile = "network.env"
	feedsFile    = "feeds.yaml"
	maxFileBytes = 1 << 20
)

// sharedSettings are the only variables allowed in network.env. The file becomes a node's environment, so its
// author could otherwise choose every member's price source, proxy or database.
var sharedSettings = config.Tagged("public")

// plainValue matches the values that a shell, systemd and Compose all read literally.
var plainValue = regexp.MustCompile(`^[\w,./:%+@=-]*$`)

// Network is the validated content of a public directory.
type Network struct {
	Roster     *roster.Roster
	rosterText string // normalized
	settings   map[string]string
	config     config.Config // the parsed settings

	feedsText    string              // empty unless the settings share a feeds file
	hosts        map[string][]string // the hosts in the feeds file, and the secrets that each receives
	ignoresFeeds bool                // the directory has a feeds file that the settings don't share
}

var setsSigners = regexp.MustCompile(`(?m)^\s*(export\s+)?GP_SIGNERS\s*=`)

// IsPublic reports whether to treat dir as a public directory, rather than as one created by org.New. In a
// node's directory it always does, so that another party can't avoid validation by imitating org.New.
func IsPublic(dir string) bool {
	settings, err := ReadFile(filepath.Join(dir, settingsFile))
	return HasJoined() || err == nil && !setsSigners.MatchString(settings)
}

// Read reads and validates a public directory.
func Read(dir string) (*Network, error) {
	n, err := parseNetwork(func(name string) (string, error) {
		path := filepath.Join(dir, name)
		info, err := os.Lstat(path)
		if err != nil || !info.Mode().IsRegular() { // a link could point to one of this party's own files
			return "", fmt.Errorf("%s is missing or not a regular file; want the public directory that "+
				"'org new --members' created", path)
		}
		return ReadFile(path)
	})
	if err != nil {
		return nil, fmt.Errorf("read network in %s: %w", dir, err)
	}
	_, err = os.Lstat(filepath.Join(dir, feedsFile))
	n.ignoresFeeds = err == nil && !n.config.SharedFeeds
	return n, nil
}

// ReadFile returns a text file as UTF-8 with LF line endings.
func ReadFile(path string) (string, error) {
	file, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	text, err := global.ReadText(file, maxFileBytes)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

// parseNetwork parses the files that read returns by name.
func parseNetwork(read func(name string) (string, error)) (*Network, error) {
	n := &Network{}
	for _, part := range []struct {
		name  string
		parse func(text string) error
	}{{rosterFile, n.parseRoster}, {settingsFile, n.parseShared}, {feedsFile, n.parseFeeds}} {
		// The file counts only if a setting says so. Releases that can't install it reject that setting.
		if part.name == feedsFile && !n.config.SharedFeeds {
			break
		}
		text, err := read(part.name)
		if err != nil {
			return nil, err
		}
		if err := part.parse(text); err != nil {
			return nil, fmt.Errorf("%s: %w", part.name, err)
		}
	}
	return n, nil
}

func (n *Network) parseRoster(text string) (err error) {
	if n.rosterText, err = roster.Normalize(strings.NewReader(text)); err != nil {
		return err
	}
	if n.Roster, err = roster.Parse(strings.NewReader(n.rosterText), config.Default().MinimumSignerCount); err != nil {
		return err
	}
	return n.Roster.Check(time.Now())
}

func (n *Network) parseShared(text string) (err error) {
	if n.settings, err = parseSettings(strings.Split(text, "\n")); err != nil {
		return err
	}
	n.config, err = checkShared(n.settings)
	return err
}

var (
	// invisible matches the characters that could make a reviewer see different lines than the parser does.
	invisible = regexp.MustCompile(`[^\t\n\pL\pM\pN\pP\pS\p{Zs}]`)
	// disguised matches a user name, a placeholder or a lookalike letter, which could hide a URL's real host.
	disguised = regexp.MustCompile(`@|[^$]\{|[^[:graph:]]`)
)

func (n *Network) parseFeeds(text string) (err error) {
	if at := invisible.FindStringIndex(text); at != nil {
		return fmt.Errorf("line %d: remove the invisible character %+q", 1+strings.Count(text[:at[0]], "\n"),
			text[at[0]:at[1]])
	}
	n.feedsText = strings.TrimRight(text, "\n") + "\n"
	n.hosts, err = n.config.FeedsHosts(feedsFile, n.feedsText)
	for host := range n.hosts {
		if disguised.MatchString(host) {
			return fmt.Errorf("%+.80q: members must see which host gets their secrets, so write it in ASCII, "+
				"and put credentials in a header and placeholders in the path", host)
		}
	}
	return err
}

var assignment = regexp.MustCompile(`^(\w+)=(.*)$`)

// parseSettings parses NAME=VALUE lines. The last value wins. Errors quote no value, which may be a secret.
func parseSettings(lines []string) (map[string]string, error) {
	settings := map[string]string{}
	for _, line := range withoutComments(lines) {
		match := assignment.FindStringSubmatch(line)
		if match == nil {
			return nil, fmt.Errorf("the setting that starts with %.12q is not in the form NAME=VALUE", line)
		}
		settings[match[1]] = match[2]
	}
	return settings, nil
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

const howToShareFeeds = "to share a feeds file, use 'org new --feeds', or put feeds.yaml in the public directory " +
	"and add GP_SHAREDFEEDS=true to network.env"

func withoutComments(lines []string) (content []string) {
	for _, line := range lines {
		if line = input.Trim(line); line != "" && !strings.HasPrefix(line, "#") {
			content = append(content, line)
		}
	}
	return content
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

// files returns the content of a public directory.
func (n *Network) files() []file {
	return append(n.feedsFiles(""),
		public(rosterFile, n.rosterText), public(settingsFile, settingsHeader+formatSettings(n.settings)))
}

// feedsFiles returns the feeds file in dir, if there is one.
func (n *Network) feedsFiles(dir string) []file {
	if !n.config.SharedFeeds {
		return nil
	}
	return []file{public(filepath.Join(dir, feedsFile), n.feedsText)}
}

// plainRoster returns the roster without blank lines or comment lines, which copying by hand may change.
func (n *Network) plainRoster() string {
	return strings.Join(withoutComments(strings.Split(n.rosterText, "\n")), "\n") + "\n"
}

// Active returns the current and future members.
func (n *Network) Active(now time.Time) []signing.Address {
	return n.Roster.PeriodsFrom(now)[0].PresentAndComing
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

func usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", global.ErrUsage, fmt.Sprintf(format, args...))
}
