package consortium

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org"
)

const (
	rosterHeader   = "# Members of network %s. Public: anyone who verifies prices needs this file.\nquorum=%d\n"
	settingsHeader = "# Settings that all members share. Public. To run a node, use 'gossip-price org join'.\n"
	lockFile       = ".change.lock"
)

// Found creates the public directory of a new network from its member lines. set overrides the default
// settings with NAME=VALUE items, and feedsPath names a feeds file to share, if any. The directory must not exist.
func Found(dir, name string, memberLines, set []string, feedsPath string) (*Network, error) {
	members, err := parseMembers(memberLines)
	if err != nil {
		return nil, err
	}
	if len(members) < org.MinNodes || len(members) > org.MaxNodes {
		return nil, usagef("a network needs %d to %d members, got %d", org.MinNodes, org.MaxNodes, len(members))
	}
	settings, err := parseSettings(append([]string{
		"GP_PAIRS=ETH-USD", "GP_FETCHPRICEINTERVAL=10m", "GP_MAXDEVIATION=1%", "GP_NETWORK=" + name,
	}, set...))
	if err != nil {
		return nil, usagef("--set: %v", err)
	}
	if settings["GP_NETWORK"] != name {
		return nil, usagef("--set can't change GP_NETWORK, which is the NAME argument")
	}
	rosterText := fmt.Sprintf(rosterHeader, name, roster.SafeQuorum(len(members)))
	for _, m := range members {
		rosterText += fmt.Sprintf("%s # %s\n", m.address, m.name)
	}
	settings["GP_BOOTSTRAPADDR"] = addEndpoints(input.List(settings["GP_BOOTSTRAPADDR"]), members)
	if settings["GP_BOOTSTRAPADDR"] == "" {
		return nil, usagef("no member has a host, so the nodes could not find each other; %s", wantLine)
	}
	if _, isSet := settings["GP_SHAREDFEEDS"]; isSet {
		return nil, usagef("--set can't change GP_SHAREDFEEDS; use --feeds")
	} else if feedsPath != "" {
		settings["GP_SHAREDFEEDS"] = "true"
	}
	if _, err := checkShared(settings); err != nil {
		return nil, usagef("%v", err)
	}
	n, err := parseNetwork(rosterText, formatSettings(settings), 0)
	if err == nil && feedsPath != "" {
		n.feedsText, err = ReadFile(feedsPath)
	}
	if err == nil {
		err = n.checkFeeds()
	}
	if err == nil {
		err = createFiles(dir, append([]file{{mode: publicDir}}, n.files()...))
	}
	if err != nil {
		return nil, fmt.Errorf("create network: %w", err)
	}
	return n, nil
}

// addEndpoints returns a value for GP_BOOTSTRAPADDR.
func addEndpoints(endpoints []string, members []member) string {
	for _, m := range members {
		if m.endpoint != "" && !slices.Contains(endpoints, m.endpoint) {
			endpoints = append(endpoints, m.endpoint)
		}
	}
	return strings.Join(endpoints, ",")
}

var bootstrapLine = regexp.MustCompile(`(?m)^[ \t]*GP_BOOTSTRAPADDR=.*`)

// withBootstrap sets GP_BOOTSTRAPADDR in an env file, and leaves its other lines as they are.
func withBootstrap(settingsText, endpoints string) string {
	line := "GP_BOOTSTRAPADDR=" + endpoints
	if !bootstrapLine.MatchString(settingsText) {
		return strings.TrimRight(settingsText, "\n") + "\n" + line + "\n"
	}
	return bootstrapLine.ReplaceAllLiteralString(settingsText, line)
}

// Changed is the result of [Change].
type Changed struct {
	org.Outcome
	Fingerprint   string   `json:"fingerprint"`
	Before, After *Network `json:"-"`
}

// Change is like org.Change for a public directory, where o.Add contains member lines. It also updates the
// bootstrap nodes. A departing member remains one until the first change after it has left.
func Change(o org.ChangeOptions, now time.Time) (Changed, error) {
	if _, err := os.Stat(filepath.Join(o.Dir, config.FingerprintFile)); err == nil {
		return Changed{}, usagef("%s is a node's own copy, because it has a %s; change the public directory, "+
			"and then accept that", o.Dir, config.FingerprintFile)
	}
	if !o.PlanOnly { // two changes that start from the same roster would lose one
		lock := filepath.Join(o.Dir, lockFile)
		if err := secret(lockFile, "").create(o.Dir); errors.Is(err, fs.ErrExist) {
			return Changed{}, fmt.Errorf("another change is in progress; if not, delete %s", lock)
		} else if err != nil && !errors.Is(err, fs.ErrNotExist) { // Read reports a missing directory
			return Changed{}, fmt.Errorf("lock the public directory: %w", err)
		}
		defer func() { _ = os.Remove(lock) }()
	}
	before, err := Read(o.Dir)
	if err != nil {
		return Changed{}, err
	}
	added, err := parseMembers(o.Add)
	if err != nil {
		return Changed{}, err
	}
	outcome, after, err := before.changeRoster(o, added, now)
	if err != nil {
		return Changed{}, err
	}
	isGone := func(endpoint string) bool {
		owner := ownerOf(endpoint)
		return before.lists(owner) && !slices.Contains(after.Active(now), owner)
	}
	after.settings["GP_BOOTSTRAPADDR"] = addEndpoints(slices.DeleteFunc(before.endpoints(), isGone), added)
	files := []file{public(rosterFile, after.rosterText)}
	if !maps.Equal(before.settings, after.settings) { // first, so that an interrupted change can be repeated
		text := withBootstrap(before.settingsText, after.settings["GP_BOOTSTRAPADDR"])
		files = slices.Insert(files, 0, public(settingsFile, text))
	}
	outcome.Dir, outcome.Applied, outcome.Files = filepath.Clean(o.Dir), !o.PlanOnly, namesOf(files)
	outcome.RestartMachines = false // the nodes always follow a roster file
	outcome.Warnings = append(outcome.Warnings, after.hostWarnings()...)
	if outcome.Applied {
		err = replaceFiles(o.Dir, files)
	}
	return Changed{Outcome: outcome, Fingerprint: after.Fingerprint(), Before: before, After: after}, err
}

// changeRoster runs org.Change on a temporary copy of n. In the directory itself, org.Change would act on any
// other files and links that its sender put there.
func (n *Network) changeRoster(o org.ChangeOptions, added []member, now time.Time) (org.Outcome, *Network, error) {
	o.Add, o.PlanOnly = nil, false
	for _, m := range added {
		hasName := func(other roster.MemberLine) bool { return other.Name() == m.name && other.Address != m.address }
		if slices.ContainsFunc(n.Roster.MemberLines(), hasName) {
			return org.Outcome{}, nil, usagef("the roster already has a member named %s; a new key needs a new name, "+
				"such as %[1]s2", m.name)
		}
		o.Add = append(o.Add, m.name+"="+m.address.String())
	}
	var err error
	if o.Dir, err = os.MkdirTemp("", "gossip-price-"); err != nil {
		return org.Outcome{}, nil, fmt.Errorf("copy network: %w", err)
	}
	defer func() { _ = os.RemoveAll(o.Dir) }()
	if err := createFiles(o.Dir, n.files()); err != nil {
		return org.Outcome{}, nil, fmt.Errorf("copy network: %w", err)
	}
	outcome, err := org.Change(o, now)
	if err != nil {
		return org.Outcome{}, nil, err
	}
	changed, err := Read(o.Dir)
	return outcome, changed, err
}
