package consortium

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org"
)

const (
	rosterHeader   = "# Members of network %s. Public: anyone who verifies prices needs this file.\nquorum=%d\n"
	settingsHeader = "# Settings that all members share. Public. To run a node, use 'gossip-price org join'.\n"
)

// Found creates the public directory of a new network from its member lines. set overrides the default
// settings with NAME=VALUE items. The directory must not exist.
func Found(dir, name string, memberLines, set []string) (*Network, error) {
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
	rosterText := fmt.Sprintf(rosterHeader, name, safeQuorum(len(members)))
	for _, m := range members {
		rosterText += fmt.Sprintf("%s # %s\n", m.address, m.name)
	}
	settings["GP_BOOTSTRAPADDR"] = addEndpoints(input.List(settings["GP_BOOTSTRAPADDR"]), members)
	if settings["GP_BOOTSTRAPADDR"] == "" {
		return nil, usagef("no member has a host, so the nodes could not find each other; %s", wantLine)
	}
	if err := checkShared(settings); err != nil {
		return nil, usagef("%v", err)
	}
	settingsText := settingsHeader + formatSettings(settings)
	n, err := parseNetwork(rosterText, settingsText)
	if err == nil {
		err = createFiles(dir, []file{{mode: publicDir}, public(rosterFile, rosterText), public(settingsFile, settingsText)})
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

// Change is like org.Change for a public directory, where o.Add contains member lines. It also updates the
// bootstrap nodes. A departing member remains one until the first change after it has left.
func Change(o org.ChangeOptions, now time.Time) (org.Outcome, error) {
	before, err := Read(o.Dir)
	if err != nil {
		return org.Outcome{}, err
	}
	added, err := parseMembers(o.Add)
	if err != nil {
		return org.Outcome{}, err
	}
	o.Add = nil
	for _, m := range added {
		o.Add = append(o.Add, m.name+"="+m.address.String())
	}
	outcome, err := org.Change(o, now)
	if err != nil {
		return org.Outcome{}, err
	}
	outcome.RestartMachines = false // the nodes always follow a roster file
	isGone := func(endpoint string) bool {
		owner := ownerOf(endpoint)
		isOwner := func(m org.Member) bool { return m.Address == owner }
		hasLeft := before.Roster.NameOf(owner) != "" &&
			!slices.Contains(before.Roster.PeriodsFrom(now)[0].PresentAndComing, owner)
		return hasLeft || o.Cancel && slices.ContainsFunc(outcome.Removed, isOwner)
	}
	endpoints := addEndpoints(slices.DeleteFunc(before.endpoints(), isGone), added)
	if endpoints == before.settings["GP_BOOTSTRAPADDR"] {
		return outcome, nil
	}
	outcome.Files = append(outcome.Files, settingsFile)
	if o.PlanOnly {
		return outcome, nil
	}
	before.settings["GP_BOOTSTRAPADDR"] = endpoints
	if err := replaceFile(o.Dir, public(settingsFile, settingsHeader+formatSettings(before.settings))); err != nil {
		return org.Outcome{}, fmt.Errorf("%s was updated, but GP_BOOTSTRAPADDR was not: %w", rosterFile, err)
	}
	return outcome, nil
}
