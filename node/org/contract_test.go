package org_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/org"
)

func TestChangeSaysWhenToConfigureContract(t *testing.T) {
	t.Parallel()
	const twoDates = "[[--add a --add b=" + partner + " --quorum 7 --at 2026-12-24T12:00:00Z] " +
		"[--remove node1 --remove node2 --quorum 5 --at 2026-12-25T12:00:00Z]]"
	for name, c := range map[string]struct {
		nodes         int
		options       org.ChangeOptions
		after, before time.Time
		twoDates      string
	}{
		"added":            {nodes: 4, options: request("a", "", 0), after: noon()},
		"removed":          {nodes: 5, options: request("", "node1", 0), before: noon()},
		"raised":           {nodes: 4, options: request("", "", 4), after: noon()},
		"lowered":          {nodes: 6, options: request("", "", 4), before: noon()},
		"replaced, raised": {nodes: 4, options: request("a", "node1", 4), after: noon()},
		"replaced":         {nodes: 7, options: request("a b="+partner, "node1 node2", 0), twoDates: twoDates},
		"below two thirds": {nodes: 4, options: request("a", "", 3), twoDates: "[]"},
	} {
		got := change(t, newOrg(t, c.nodes).Dir, c.options).Contract
		if !got.After.Equal(c.after) || !got.Before.Equal(c.before) || (got.Obstacle == "") != (c.twoDates == "") {
			t.Errorf("%s: contract advice = %+v, want after %v, before %v, two dates %q",
				name, got, c.after, c.before, c.twoDates)
		}
		wantText(t, fmt.Sprint(got.TwoDates), c.twoDates)
	}
}

func TestLaterChangeSetsConfigureDeadline(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	later := change(t, dir, delayed(request("a", "", 0), time.Hour))
	got := change(t, dir, request("", "", 4)).Contract
	if !got.After.Equal(noon()) || !got.Before.Equal(later.FirstRound) {
		t.Errorf("contract advice = %+v, want after %v and before %v", got, noon(), later.FirstRound)
	}
}
