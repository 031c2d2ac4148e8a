package org

import (
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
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
