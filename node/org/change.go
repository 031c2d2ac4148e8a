package org

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// ChangeOptions says what changes in an organisation, and when.
type ChangeOptions struct {
	Dir    string   // a folder that New has made
	Add    []string // NAME for a node that gets its key here, NAME=0xADDRESS for one that keeps its own
	Remove []string // names or addresses
	Quorum int      // 0: the same quorum for the same number of members, else two thirds plus one

	// At is the date of the change. Zero stands for the next round that is at least 30 s away.
	At time.Time
	// Cancel takes back all changes of the date At. Add, Remove and Quorum must be empty.
	Cancel bool
	// PlanOnly computes the outcome, and writes nothing.
	PlanOnly bool
}

const (
	// readingTime is how long a node may take to put a new roster in force.
	readingTime = 10 * time.Second
	// copyingTime is the least time that a change without a date leaves to copy the roster.
	copyingTime = 20 * time.Second
)

// Change writes a change of members or quorum into an organisation's roster, and makes the files of new
// nodes: all of it or, after an error, nothing. It writes the roster as roster.Normalize does, and never
// deletes or overwrites a key. now is the wall clock. While one call changes a folder, others fail. Errors
// wrap global.ErrUsage if the options are at fault.
func Change(o ChangeOptions, now time.Time) (Outcome, error) {
	outcome, err := changeFolder(o, now.UTC())
	if err != nil {
		return Outcome{}, fmt.Errorf("change organisation: %w", err)
	}
	return outcome, nil
}

func changeFolder(o ChangeOptions, now time.Time) (Outcome, error) {
	if err := o.check(); err != nil {
		return Outcome{}, err
	}
	if !o.PlanOnly {
		unlock, err := lockFolder(o.Dir)
		if err != nil {
			return Outcome{}, err
		}
		defer unlock()
	}
	f, err := readWholeFolder(o.Dir, now)
	if err != nil {
		return Outcome{}, err
	}
	c, err := planChange(f, o, now)
	if err != nil {
		return Outcome{}, err
	}
	if o.PlanOnly {
		return c.outcome(o), nil
	}
	return c.outcome(o), applyEdits(o.Dir, c.edits())
}

func (o ChangeOptions) check() error {
	changes := len(o.Add) > 0 || len(o.Remove) > 0 || o.Quorum != 0
	switch {
	case o.Cancel && changes:
		return usagef("cancel a change or make one, not both at once")
	case !o.Cancel && !changes:
		return usagef("nothing to change: want --add, --remove or --quorum")
	case o.Quorum < 0 || o.Quorum > consensus.MaxSigners:
		return usagef("quorum %d, want 1 to %d", o.Quorum, consensus.MaxSigners)
	}
	return nil
}

func usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %s", global.ErrUsage, fmt.Sprintf(format, args...))
}

// change is a valid change that is not written yet.
type change struct {
	folder    *folder // as it is before the change
	date      time.Time
	newcomers []newcomer
	roster    rosterText // with the change
}

func planChange(f *folder, o ChangeOptions, now time.Time) (*change, error) {
	date, err := chooseDate(f, o, now)
	if err != nil {
		return nil, err
	}
	newcomers, err := f.prepareNewcomers(o.Add, date)
	if err != nil {
		return nil, err
	}
	edited, err := editRoster(f.roster, o, newcomers, date)
	if err != nil {
		return nil, err
	}
	if err := edited.Check(now); err != nil {
		return nil, usagef("%v%s", err, adviseCancel(edited, date))
	}
	if edited.digest() == f.roster.digest() && !o.Cancel {
		return nil, usagef("nothing to change: %s says so already", rosterFile)
	}
	return &change{folder: f, date: date, newcomers: newcomers, roster: edited}, nil
}

// chooseDate returns the date for the roster. It refuses one that the nodes can't learn of in time.
func chooseDate(f *folder, o ChangeOptions, now time.Time) (time.Time, error) {
	if o.At.IsZero() {
		return f.firstRoundFrom(now.Add(copyingTime + readingTime)), nil
	}
	date := o.At.Add(time.Second - 1).Truncate(time.Second).UTC() // as a roster reads it
	tooSoon := f.firstRoundFrom(date).Before(now.Add(readingTime))
	switch {
	case o.Cancel && tooSoon:
		return time.Time{}, usagef("it is too late to cancel a change of %s: make the opposite change",
			global.RFC3339(date))
	case !o.Cancel && date.Before(now):
		return time.Time{}, usagef("%s has passed, so true rows would fail: name a time after %s, or --at now",
			global.RFC3339(date), global.RFC3339(now))
	case tooSoon:
		return time.Time{}, usagef("%s is too soon, nodes need %s to read a roster: name a later time, or --at now",
			global.RFC3339(date), readingTime)
	}
	return date, nil
}

func editRoster(old rosterText, o ChangeOptions, newcomers []newcomer, date time.Time) (rosterText, error) {
	if o.Cancel {
		return old.withoutDate(date)
	}
	leaving, err := old.findMembers(o.Remove, date)
	if err != nil {
		return rosterText{}, err
	}
	edited, err := old.withMembers(newcomers, leaving, date)
	if err != nil {
		return rosterText{}, err
	}
	before := old.At(date)
	members := len(edited.At(date).Members)
	switch {
	case o.Quorum != 0:
		return edited.withQuorum(o.Quorum, date)
	case members == len(before.Members):
		return edited.withQuorum(before.Quorum, date)
	default:
		return edited.withQuorum(min(safeQuorum(members), consensus.MaxSigners), date)
	}
}

// adviseCancel names a later change that is left with too few members. --quorum does not reach its date.
func adviseCancel(edited rosterText, date time.Time) string {
	for _, later := range edited.PeriodsFrom(date)[1:] {
		if len(later.Members) < later.Quorum {
			return "; or first take back the later change with --cancel " + global.RFC3339(later.From)
		}
	}
	return ""
}

// edits returns the files to write. The roster comes after the keys, so that an interrupted change never
// leaves a roster with a key that was not saved.
func (c *change) edits() []edit {
	var edits []edit
	for _, n := range c.newcomers {
		if n.keyIsNew {
			edits = append(edits, edit{name: envFile(n.name), text: n.settings, mustBeNew: true})
		}
	}
	f := c.folder
	compose, _ := editCompose(f.files[composeFile], c.newcomers)
	for _, e := range []edit{
		{name: composeFile, text: compose},
		{name: localScript, text: pointScriptToRoster(f.files[localScript])},
		{name: networkFile, text: pointSettingsToRoster(f.files[networkFile])},
		{name: rosterFile, text: c.roster.text},
		{name: mountedRoster, text: c.roster.text},
	} {
		if e.text != f.files[e.name] {
			edits = append(edits, e)
		}
	}
	return edits
}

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
