package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/org"
)

func (p *program) orgChangeCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "change DIR",
		Short: "Change members, keys or the quorum at a date, without a restart",
		Long: `Write a change into roster.txt of a folder that 'org new' has made, make the files of new nodes, and
say what to copy where, and until when. All nodes switch in the first round from the date on.

Without --quorum, the same number of members keeps its quorum, and another number gets two thirds plus one.
A new key is a new member with a new name. '--at now' is the next round that is at least 30 s away.`,
		Example: `  gossip-price org change acme --add node5 --remove node1 --at 2026-12-24T12:00Z
  gossip-price org change acme --add partner=0x.. --quorum 4 --at +48h --plan
  gossip-price org change acme --remove node2 --add node2b --at now     # a stolen key
  gossip-price org change acme --cancel 2026-12-24T12:00Z`,
		Args: cobra.ExactArgs(1),
	}
	f := c.Flags()
	add := f.StringSlice("add", nil, "a new member: `NAME` gets a key, NAME=0xADDRESS keeps its own; repeatable")
	remove := f.StringSlice("remove", nil, "`NAME` or address of a member that leaves; repeatable")
	var quorum int
	intFlag(f, &quorum, "quorum", 0, "`N` members must sign from the date on")
	at := f.String("at", "", "`TIME` of the change: 2026-12-24T12:00Z, +2h or now")
	cancel := f.String("cancel", "", "take back all changes of a `TIME` that has not come")
	plan := f.Bool("plan", false, "show the change and write nothing")
	asJSON := f.Bool("json", false, "one JSON object of the change, without secrets")
	c.MarkFlagsMutuallyExclusive("at", "cancel")
	c.RunE = func(_ *cobra.Command, args []string) error {
		if f.Changed("quorum") && quorum == 0 { // 0 would choose the default
			return fmt.Errorf("%w: --quorum 0, want at least 1", global.ErrUsage)
		}
		now := time.Now()
		date, err := parseChangeDate(cmp.Or(*at, *cancel), now)
		if err != nil {
			return err
		}
		options := org.ChangeOptions{
			Dir:      args[0],
			Add:      *add,
			Remove:   *remove,
			Quorum:   quorum,
			At:       date,
			Cancel:   *cancel != "",
			PlanOnly: *plan,
		}
		outcome, err := org.Change(options, now)
		if err != nil {
			return err
		}
		if *asJSON {
			return json.NewEncoder(p.stdout).Encode(outcome)
		}
		_, err = io.WriteString(p.stdout, explainChange(options, outcome, now))
		return err
	}
	return c
}

// parseChangeDate returns the zero time for "now", as org.ChangeOptions wants it.
func parseChangeDate(text string, now time.Time) (time.Time, error) {
	switch strings.ToLower(input.Trim(text)) {
	case "":
		return time.Time{}, fmt.Errorf("%w: want --at and a time, such as 2026-12-24T12:00Z, +2h or now",
			global.ErrUsage)
	case "now":
		return time.Time{}, nil
	}
	date, err := input.TimeAfter(text, now)
	if err != nil {
		return time.Time{}, fmt.Errorf("%w: time %.80q: %w", global.ErrUsage, text, err)
	}
	if date.IsZero() { // it would stand for "now"
		return time.Time{}, fmt.Errorf("%w: time %q has passed", global.ErrUsage, text)
	}
	return date, nil
}
