package org

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// Outcome is what Change has done, or would do. It has no secrets.
type Outcome struct {
	Name       string    `json:"name"` // of the network
	Dir        string    `json:"dir"`
	Applied    bool      `json:"applied"`     // false for a plan
	At         time.Time `json:"at"`          // the date in the roster
	FirstRound time.Time `json:"first_round"` // the start of the first round from that date on
	CopyBy     time.Time `json:"copy_by"`     // when each node must have the roster
	StopAfter  time.Time `json:"stop_after"`  // when removed nodes may stop
	Quorum     int       `json:"quorum"`      // in the first round
	Members    []Member  `json:"members"`     // in the first round, in the order of the roster's lines
	Added      []Member  `json:"added"`       // for a cancelled change: the members that stay after all
	Removed    []Member  `json:"removed"`     // for a cancelled change: the members that do not come
	Files      []string  `json:"files"`       // in Dir, written or to be written
	Warnings   []string  `json:"warnings"`    // for people
	Contract   Contract  `json:"contract"`

	// RestartMachines says that network.env had a list of members. A node that runs by that list needs the new
	// network.env and one restart.
	RestartMachines bool `json:"restart_machines"`
	// RestartLocal says that the nodes of the folder's compose file and local.sh need one restart too.
	RestartLocal bool `json:"restart_local"`
}

// Member is a member of an organisation.
type Member struct {
	Name         string          `json:"name"`                    // empty if its line has no name
	Address      signing.Address `json:"address,omitzero"`        // zero in a plan, for a key that is not made
	File         string          `json:"file,omitempty"`          // in the folder, if its key is there
	DatabaseRole string          `json:"database_role,omitempty"` // if no other node has it
}

// stoppingTime is how long a node runs on after its last round, to store that round's prices.
const stoppingTime = 2 * time.Minute

func (c *change) outcome(o ChangeOptions) Outcome {
	f := c.folder
	round := f.firstRoundFrom(c.date)
	term := c.roster.At(round)
	before := f.roster.presentAndComing(c.date)
	after := c.roster.presentAndComing(c.date)
	var files []string
	for _, e := range c.edits() {
		files = append(files, e.name)
	}
	compose, hasCompose := f.files[composeFile]
	script, hasScript := f.files[localScript]
	return Outcome{
		Name:            f.network,
		Dir:             filepath.Clean(o.Dir),
		Applied:         !o.PlanOnly,
		At:              c.date,
		FirstRound:      round,
		CopyBy:          round.Add(-readingTime),
		StopAfter:       round.Add(stoppingTime),
		Quorum:          term.Quorum,
		Members:         c.describeAll(term.Members, o),
		Added:           c.describeAll(without(after, before), o),
		Removed:         c.describeAll(without(before, after), o),
		Files:           files,
		Warnings:        append(c.quorumWarnings(), c.fileWarnings()...),
		Contract:        c.planContract(o),
		RestartMachines: roster.IsList(f.setting(networkFile, "GP_SIGNERS")),
		RestartLocal:    hasScript && !namesRoster(script) || hasCompose && !mountsRoster(compose),
	}
}

func without(all, some []signing.Address) []signing.Address {
	return slices.DeleteFunc(slices.Clone(all), func(a signing.Address) bool { return slices.Contains(some, a) })
}

// describeAll returns members in the order of their lines, never nil.
func (c *change) describeAll(addresses []signing.Address, o ChangeOptions) []Member {
	members := []Member{}
	for _, line := range slices.Concat(c.roster.memberLinesInOrder(), c.folder.roster.memberLinesInOrder()) {
		if slices.Contains(addresses, line.Address) {
			members = append(members, c.describe(line.Name(), line.Address, o))
			addresses = without(addresses, []signing.Address{line.Address})
		}
	}
	return members
}

func (c *change) describe(name string, address signing.Address, o ChangeOptions) Member {
	settings := ""
	if inFile, found := c.folder.addressOf(name); found && inFile == address {
		settings = c.folder.files[envFile(name)]
	}
	i := slices.IndexFunc(c.newcomers, func(n newcomer) bool { return n.keyIsNew && n.address == address })
	if i >= 0 {
		settings = c.newcomers[i].settings
	}
	if i >= 0 && o.PlanOnly { // the key is thrown away, so nobody may rely on its address
		address = signing.Address{}
	}
	if settings == "" {
		return Member{Name: name, Address: address}
	}
	role := c.folder.ownRole(parseEnv(settings)["GP_DATABASEURL"])
	return Member{Name: name, Address: address, File: envFile(name), DatabaseRole: role}
}

// quorumWarnings covers later periods too: their quorums were chosen without this change. It is never nil.
func (c *change) quorumWarnings() []string {
	warnings := []string{}
	for i, period := range c.roster.PeriodsFrom(c.date) {
		from := period.From
		if i == 0 {
			from = c.date
		}
		members := len(period.Members)
		fact := fmt.Sprintf("from %s the quorum is %d of %d", global.RFC3339(from), period.Quorum, members)
		if period.Quorum == members {
			warnings = append(warnings, fact+": no node may be down or late")
		}
		if period.Quorum < max(safeQuorum(members), MinNodes) {
			warnings = append(warnings, fmt.Sprintf("%s: that is unsafe, too few keys can sign a price; want %d",
				fact, max(safeQuorum(members), MinNodes)))
		}
	}
	return warnings
}

func (c *change) fileWarnings() []string {
	var warnings []string
	compose, exists := c.folder.files[composeFile]
	if _, recognised := editCompose(compose, c.newcomers); exists && !recognised {
		warnings = append(warnings, fmt.Sprintf("%s has a form of your own, and stays as it is. Each node needs a "+
			"service with the volume %s and the environment %s, the bootstrap node too",
			composeFile, rosterMount, rosterSetting))
	}
	script, exists := c.folder.files[localScript]
	if exists && !namesRoster(pointScriptToRoster(script)) {
		warnings = append(warnings, fmt.Sprintf("%s has a form of your own, and stays as it is. It must export %s",
			localScript, scriptSetting))
	}
	for _, n := range c.newcomers {
		if n.settings != "" && !n.keyIsNew {
			warnings = append(warnings, fmt.Sprintf("%s exists: %s keeps the key in it", envFile(n.name), n.name))
		}
	}
	return warnings
}
