package org

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
)

// ChangeOptions describes a change to a network and when it takes effect.
type ChangeOptions struct {
	Dir    string   // the network's directory
	Add    []string // the new members, as the user wrote them
	Remove []string // names or addresses
	Quorum int      // 0 keeps the quorum if the member count is unchanged, else uses two thirds plus one

	// At is when the change takes effect. The zero value means the first round at least 30 s away.
	At time.Time
	// Cancel cancels all changes scheduled for At. Add, Remove and Quorum must be unset.
	Cancel bool
	// PlanOnly computes the outcome without writing any files.
	PlanOnly bool
}

const (
	// reloadTime is how long a node may take to load a new roster.
	reloadTime = 10 * time.Second
	// copyTime is the minimum time that an immediate change allows for distributing the roster.
	copyTime = 20 * time.Second
)

func (o ChangeOptions) check() error {
	changes := len(o.Add) > 0 || len(o.Remove) > 0 || o.Quorum != 0
	switch {
	case o.Cancel && changes:
		return global.Usagef("--cancel cannot be combined with --add, --remove or --quorum")
	case !o.Cancel && !changes:
		return global.Usagef("nothing to change; use --add, --remove or --quorum")
	case o.Quorum < 0 || o.Quorum > consensus.MaxSigners:
		return global.Usagef("--quorum must be between 1 and %d, got %d", consensus.MaxSigners, o.Quorum)
	}
	return nil
}

// change is a change to a roster.
type change struct {
	ChangeOptions
	interval      time.Duration // GP_FETCHPRICEINTERVAL
	date          time.Time     // the date to write in the roster
	before, after RosterText
}

// Schedule validates a change to the roster of any network with the settings cfg, and returns the new roster. joining is
// the parsed form of o.Add. Schedule does no I/O, so the caller must set Outcome.Files.
func Schedule(r RosterText, cfg config.Config, o ChangeOptions, joining []Member, now time.Time) (Outcome, RosterText, error) {
	c := &change{ChangeOptions: o, interval: cfg.FetchPriceInterval, before: r}
	if err := c.plan(joining, now.UTC()); err != nil {
		return Outcome{}, r, err
	}
	return c.outcome(cfg.Network), c.after, nil
}

func (c *change) plan(joining []Member, now time.Time) (err error) {
	if err := cmp.Or(c.check(), checkDistinct(joining)); err != nil {
		return err
	}
	if c.date, err = c.chooseDate(now); err != nil {
		return err
	}
	if c.after, err = c.editRoster(joining); err != nil {
		return err
	}
	if len(c.after.Text) > roster.MaxFileBytes {
		return fmt.Errorf("%s would be too large for nodes: remove some comments", rosterFile)
	}
	if err := c.after.Check(now); err != nil {
		return global.Usagef("%v%s", err, c.adviseCancel())
	}
	// The last digest is equal for rosters with the same members and quorum in every round.
	if c.after.LastPeriod().Digest == c.before.LastPeriod().Digest && !c.Cancel {
		return global.Usagef("nothing to change: %s already has these members and this quorum", rosterFile)
	}
	return c.checkQuorums(now)
}

// chooseDate returns the date to write in the roster. It rejects a date that is too soon for nodes to reload
// it.
func (c *change) chooseDate(now time.Time) (time.Time, error) {
	if c.At.IsZero() {
		return c.firstRoundFrom(now.Add(copyTime + reloadTime)), nil
	}
	date := c.At.Add(time.Second - 1).Truncate(time.Second).UTC() // round up, as the roster parser does
	if c.Cancel {
		var err error
		if date, err = c.dateToCancel(date); err != nil {
			return time.Time{}, err
		}
	}
	tooSoon := c.firstRoundFrom(date).Before(now.Add(reloadTime))
	switch {
	case c.Cancel && tooSoon:
		return time.Time{}, global.Usagef("too late to cancel the change at %s; schedule the reverse change instead",
			global.RFC3339(date))
	case !c.Cancel && date.Before(now):
		return time.Time{}, global.Usagef("%s is in the past, which would invalidate stored rows; "+
			"use a time after %s, or --at now", global.RFC3339(date), global.RFC3339(now))
	case tooSoon:
		return time.Time{}, global.Usagef("%s is too soon, because nodes need %s to reload the roster; "+
			"use a later time, or --at now", global.RFC3339(date), reloadTime)
	}
	return date, nil
}

// dateToCancel accepts a change's first round in place of its date, because that is what commands print.
func (c *change) dateToCancel(date time.Time) (time.Time, error) {
	var dates []time.Time
	for _, period := range c.before.Periods() {
		if !period.From.IsZero() && c.firstRoundFrom(period.From).Equal(date) {
			dates = append(dates, period.From)
		}
	}
	switch {
	case len(dates) == 0 || slices.ContainsFunc(dates, date.Equal):
		return date, nil
	case len(dates) > 1:
		return time.Time{}, global.Usagef("several changes start in that round, including those at %s and %s; "+
			"cancel each by its own time", global.RFC3339(dates[0]), global.RFC3339(dates[1]))
	}
	return dates[0], nil
}

// firstRoundFrom returns the start of the first round at or after date.
func (c *change) firstRoundFrom(date time.Time) time.Time {
	policy := consensus.Policy{Interval: c.interval}
	return policy.FirstRoundFrom(date).Start().UTC()
}

func (c *change) editRoster(joining []Member) (RosterText, error) {
	if c.Cancel {
		edited, err := c.before.withoutDate(c.date)
		if err != nil {
			return RosterText{}, err
		}
		return edited.withQuorum(edited.At(c.date).Quorum, c.date) // so that the file states it
	}
	active := c.before.ActiveFrom(c.date)
	for _, m := range joining {
		if slices.Contains(active, m.Address) {
			return RosterText{}, global.Usagef("%s is already a member, or is scheduled to become one", m.Address)
		}
	}
	leaving, err := c.before.findMembers(c.Remove)
	if err != nil {
		return RosterText{}, err
	}
	for i, member := range leaving {
		if !slices.Contains(active, member) {
			return RosterText{}, global.Usagef("%s has already left by %s; omit it from --remove",
				c.Remove[i], global.RFC3339(c.date))
		}
	}
	return c.before.WithChange(joining, leaving, c.Quorum, c.date)
}

// adviseCancel suggests canceling a later change that would be left with too few members, since --quorum does
// not affect later changes.
func (c *change) adviseCancel() string {
	for _, later := range c.after.PeriodsFrom(c.date)[1:] {
		if len(later.Members) < later.Quorum {
			return "; or first cancel the later change with --cancel " + global.RFC3339(later.From)
		}
	}
	return ""
}
