package consortium

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
	"github.com/gossip-price/gossip-price/node/org/internal/textfile"
)

const (
	rosterHeader   = "# Members of network %s. Public: anyone who verifies prices needs this file.\n"
	settingsHeader = "# Settings that all members share. Public. To run a node, use 'gossip-price org join'.\n"
)

// Found creates the public directory of a new network from its member lines. set overrides the default
// settings with NAME=VALUE items, and feedsPath names a feeds file to share, if any. The directory must not exist.
func Found(dir, name string, memberLines, set []string, feedsPath string) (*Network, error) {
	members, endpoints, err := parseMembers(memberLines)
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
	first, err := org.NewRoster(fmt.Sprintf(rosterHeader, name), roster.SafeQuorum(len(members)), members)
	if err != nil {
		return nil, err
	}
	settings["GP_BOOTSTRAPADDR"] = addEndpoints(input.List(settings["GP_BOOTSTRAPADDR"]), endpoints)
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
	n, err := parseNetwork(first.Text, formatSettings(settings), 0)
	if err == nil && feedsPath != "" {
		n.feedsText, err = textfile.Read(feedsPath)
	}
	if err == nil {
		err = n.checkFeeds()
	}
	if err == nil {
		files := []textfile.File{
			{Mode: textfile.PublicDir},
			textfile.Public(rosterFile, n.Roster.Text),
			textfile.Public(settingsFile, settingsHeader+formatSettings(n.settings)),
		}
		err = textfile.Write(dir, append(files, n.feedsFiles("")...)...)
	}
	if err != nil {
		return nil, fmt.Errorf("create network: %w", err)
	}
	return n, nil
}

// addEndpoints returns a value for GP_BOOTSTRAPADDR. It skips the empty endpoints of members without a host.
func addEndpoints(endpoints, added []string) string {
	for _, endpoint := range added {
		if endpoint != "" && !slices.Contains(endpoints, endpoint) {
			endpoints = append(endpoints, endpoint)
		}
	}
	return strings.Join(endpoints, ",")
}
