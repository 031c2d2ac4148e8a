package consortium

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

const (
	rosterHeader   = "# Members of network %s. Public: anyone who verifies prices needs this file.\nquorum=%d\n"
	settingsHeader = "# Settings that all members share. Public. To run a node, use 'gossip-price org join'.\n"
)

// Found creates the public directory of a new network from its member lines. set overrides the default
// settings with NAME=VALUE items, and feedsPath names a feeds file to share, if any. The directory must not exist.
func Found(dir, name string, memberLines, set []string, feedsPath string) (*Network, error) {
	members, err := parseMembers(memberLines)
	if err != nil {
		return nil, err
	}
	if len(members) < org.MinNodes || len(members) > org.MaxNodes {
		return nil, global.Usagef("a network needs %d to %d members, got %d", org.MinNodes, org.MaxNodes, len(members))
	}
	settings, err := envfile.ParsePlain(append([]string{
		"GP_PAIRS=ETH-USD", "GP_FETCHPRICEINTERVAL=10m", "GP_MAXDEVIATION=1%", "GP_NETWORK=" + name,
	}, set...))
	if err != nil {
		return nil, global.Usagef("--set: %w", err)
	}
	if settings["GP_NETWORK"] != name {
		return nil, global.Usagef("--set can't change GP_NETWORK, which is the NAME argument")
	}
	rosterText := fmt.Sprintf(rosterHeader, name, roster.SafeQuorum(len(members)))
	for _, m := range members {
		rosterText += fmt.Sprintf("%s # %s\n", m.address, m.name)
	}
	settings["GP_BOOTSTRAPADDR"] = addEndpoints(input.List(settings["GP_BOOTSTRAPADDR"]), members)
	if settings["GP_BOOTSTRAPADDR"] == "" {
		return nil, global.Usagef("no member has a host, so the nodes could not find each other; %s", wantLine)
	}
	if _, isSet := settings["GP_SHAREDFEEDS"]; isSet {
		return nil, global.Usagef("--set can't change GP_SHAREDFEEDS; use --feeds")
	} else if feedsPath != "" {
		settings["GP_SHAREDFEEDS"] = "true"
	}
	if _, err := checkShared(settings); err != nil {
		return nil, global.Usagef("%w", err)
	}
	n, err := parseNetwork(rosterText, formatSettings(settings), 0)
	if err == nil && feedsPath != "" {
		n.feedsText, err = textfile.Read(feedsPath)
	}
	if err == nil {
		err = n.checkFeeds()
	}
	if err == nil {
		files := append([]textfile.File{{Mode: textfile.PublicDir}}, n.feedsFiles("")...)
		files = append(files, textfile.Public(rosterFile, n.Roster.Text),
			textfile.Public(settingsFile, settingsHeader+formatSettings(n.settings)))
		err = textfile.Create(dir, files...)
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
		return Changed{}, global.Usagef("%s is a node's own copy, because it has a %s; change the public directory, "+
			"and then accept that", o.Dir, config.FingerprintFile)
	}
	if !o.PlanOnly { // two changes that start from the same roster would lose one
		lock := filepath.Join(o.Dir, org.LockFile)
		if err := textfile.Create(o.Dir, textfile.Secret(org.LockFile, "")); errors.Is(err, fs.ErrExist) {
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
		return before.lists(owner) && !slices.Contains(after.Roster.ActiveFrom(now), owner)
	}
	after.settings["GP_BOOTSTRAPADDR"] = addEndpoints(slices.DeleteFunc(before.endpoints(), isGone), added)
	files := []textfile.File{textfile.Public(rosterFile, after.Roster.Text)}
	if !maps.Equal(before.settings, after.settings) { // first, so that an interrupted change can be repeated
		text := envfile.Set(before.settingsText, "GP_BOOTSTRAPADDR", after.settings["GP_BOOTSTRAPADDR"])
		files = slices.Insert(files, 0, textfile.Public(settingsFile, text))
	}
	outcome.Files = textfile.Names(files)
	outcome.RestartMachines = false // the nodes always follow a roster file
	outcome.Warnings = append(outcome.Warnings, after.hostWarnings()...)
	if outcome.Applied {
		err = textfile.Replace(o.Dir, files...)
	}
	return Changed{Outcome: outcome, Fingerprint: after.Fingerprint(), Before: before, After: after}, err
}

// changeRoster returns a copy of n with the new roster. It doesn't call org.Change, which would act on any other files
// and links that the directory's sender put there.
func (n *Network) changeRoster(o org.ChangeOptions, added []member, now time.Time) (org.Outcome, *Network, error) {
	o.Add = nil
	for _, m := range added {
		hasName := func(other roster.MemberLine) bool { return other.Name() == m.name && other.Address != m.address }
		if slices.ContainsFunc(n.Roster.MemberLines(), hasName) {
			return org.Outcome{}, nil, global.Usagef("the roster already has a member named %s; "+
				"a new key needs a new name, such as %[1]s2", m.name)
		}
		o.Add = append(o.Add, m.name+"="+m.address.String())
	}
	outcome, edited, err := org.ChangeRoster(n.Roster, n.config, o, now)
	changed := *n
	changed.Roster = edited
	changed.settings = maps.Clone(n.settings)
	return outcome, &changed, err
}
