package org

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
)

// Outcome describes what [Change] did, or would do. It contains no secrets.
type Outcome struct {
	Name       string    `json:"name"` // network name
	Dir        string    `json:"dir"`
	Applied    bool      `json:"applied"`     // false if PlanOnly was set
	At         time.Time `json:"at"`          // the date in the roster
	FirstRound time.Time `json:"first_round"` // start of the first round at or after At
	CopyBy     time.Time `json:"copy_by"`     // deadline for distributing the roster
	StopAfter  time.Time `json:"stop_after"`  // when removed nodes can be stopped
	Quorum     int       `json:"quorum"`      // quorum in FirstRound
	Members    []Member  `json:"members"`     // members in FirstRound, in roster order
	Added      []Member  `json:"added"`       // when canceling, the members whose removal is canceled
	Removed    []Member  `json:"removed"`     // when canceling, the members whose addition is canceled
	Files      []string  `json:"files"`       // files written (or to be written), relative to Dir
	Warnings   []string  `json:"warnings"`    // human-readable

	// RestartMachines reports that GP_SIGNERS in network.env was an address list. Nodes that use that list
	// need the new network.env and one restart.
	RestartMachines bool `json:"restart_machines"`
	// RestartLocal reports that nodes started by the directory's Compose file or local.sh also need one
	// restart.
	RestartLocal bool `json:"restart_local"`
}

// Member is a member of an organization's roster.
type Member struct {
	Name         string          `json:"name"`                    // empty if its roster line has no name
	Address      signing.Address `json:"address,omitzero"`        // zero in a plan if the key has yet to be generated
	File         string          `json:"file,omitempty"`          // its env file, if the directory has its key
	DatabaseRole string          `json:"database_role,omitempty"` // set only if no other node shares the role
}

// drainTime is how long a removed node should keep running to store the prices from its last round.
const drainTime = 2 * time.Minute

func (c *change) outcome(o ChangeOptions) Outcome {
	d := c.dir
	round := d.firstRoundFrom(c.date)
	term := c.roster.At(round)
	before := d.roster.ActiveFrom(c.date)
	after := c.roster.ActiveFrom(c.date)
	var files []string
	for _, e := range c.edits() {
		files = append(files, e.name)
	}
	compose, hasCompose := d.files[composeFile]
	script, hasScript := d.files[localScript]
	return Outcome{
		Name:            d.network,
		Dir:             filepath.Clean(o.Dir),
		Applied:         !o.PlanOnly,
		At:              c.date,
		FirstRound:      round,
		CopyBy:          round.Add(-reloadTime),
		StopAfter:       round.Add(drainTime),
		Quorum:          term.Quorum,
		Members:         c.describeAll(term.Members, o),
		Added:           c.describeAll(without(after, before), o),
		Removed:         c.describeAll(without(before, after), o),
		Files:           files,
		Warnings:        append(c.quorumWarnings(), c.fileWarnings()...),
		RestartMachines: roster.IsList(d.setting(networkFile, "GP_SIGNERS")),
		RestartLocal:    hasScript && !setsRosterFile(script) || hasCompose && !mountsRoster(compose),
	}
}

func without(all, some []signing.Address) []signing.Address {
	return slices.DeleteFunc(slices.Clone(all), func(a signing.Address) bool { return slices.Contains(some, a) })
}

// describeAll returns the given members in roster order. The result is never nil.
func (c *change) describeAll(addresses []signing.Address, o ChangeOptions) []Member {
	members := []Member{}
	for _, line := range slices.Concat(c.roster.MemberLinesInOrder(), c.dir.roster.MemberLinesInOrder()) {
		if slices.Contains(addresses, line.Address) {
			members = append(members, c.describe(line.Name(), line.Address, o))
			addresses = without(addresses, []signing.Address{line.Address})
		}
	}
	return members
}

func (c *change) describe(name string, address signing.Address, o ChangeOptions) Member {
	settings := ""
	if inFile, found := c.dir.addressOf(name); found && inFile == address {
		settings = c.dir.files[envFile(name)]
	}
	i := slices.IndexFunc(c.newMembers, func(n newMember) bool { return n.keyIsNew && n.address == address })
	if i >= 0 {
		settings = c.newMembers[i].settings
	}
	if i >= 0 && o.PlanOnly { // a plan discards the key, so its address must not be used
		address = signing.Address{}
	}
	if settings == "" {
		return Member{Name: name, Address: address}
	}
	role := c.dir.ownRole(envfile.Parse(settings)["GP_DATABASEURL"])
	return Member{Name: name, Address: address, File: envFile(name), DatabaseRole: role}
}

func (c *change) fileWarnings() []string {
	compose, exists := c.dir.files[composeFile]
	edited, recognized := editCompose(compose, c.newMembers)
	warnings := connectionWarnings(edited)
	if exists && !recognized {
		warnings = append(warnings, fmt.Sprintf("%s has been customized and was not updated. Every node, including "+
			"the bootstrap node, needs a service with the volume %s and the environment variable %s",
			composeFile, rosterMount, rosterSetting))
	}
	script, exists := c.dir.files[localScript]
	if exists && !setsRosterFile(pointScriptToRoster(script)) {
		warnings = append(warnings, fmt.Sprintf("%s has been customized and was not updated. It must export %s",
			localScript, scriptSetting))
	}
	for _, n := range c.newMembers {
		if n.settings != "" && !n.keyIsNew {
			warnings = append(warnings, fmt.Sprintf("%s already exists, so %s reuses its key", envFile(n.name), n.name))
		}
	}
	return warnings
}
