package org_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/test/message"
)

// These tests make a change while a later one is pending, as happens after a key is stolen.

func cancellation(delay time.Duration) org.ChangeOptions {
	return org.ChangeOptions{Cancel: true, At: noon().Add(delay)}
}

func TestRemovedKeyIsNotReused(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	change(t, dir, delayed(request("node5", "", 0), time.Hour))
	change(t, dir, request("", "node5", 0))
	change(t, dir, cancellation(time.Hour))
	_ = expectRejected(t, dir, request("node5", "", 0), "node5b")
}

func TestPendingChangesCancelInEitherOrder(t *testing.T) {
	t.Parallel()
	for _, order := range [][]time.Duration{{0, time.Hour}, {time.Hour, 0}} {
		dir := newOrg(t, 5).Dir
		change(t, dir, delayed(request("coming", "node1", 0), time.Hour))
		change(t, dir, request("", "node1 coming", 0))
		for _, delay := range order {
			change(t, dir, cancellation(delay))
		}
		if len(readRoster(t, dir).Periods()) != 1 {
			t.Errorf("cancelling in order %v left a change, want none:\n%s", order, read(t, dir)["roster.txt"])
		}
	}
}

func TestConflictWithLaterChangeSuggestsCancel(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	change(t, dir, delayed(request("", "", 4), time.Hour))
	_ = expectRejected(t, dir, request("", "node1", 3), "--cancel 2026-12-24T13:00:00Z")
}

func TestChangeRejectsAnUnsafeQuorumThatNobodyChose(t *testing.T) {
	t.Parallel()
	const cancelLater = "unsafe…--cancel 2026-12-24T13:00:00Z"
	for _, test := range []struct {
		nodes    int
		earlier  []org.ChangeOptions
		rejected org.ChangeOptions
		want     string
	}{
		{4, nil, request("", "node1 node2 node3", 0), "1 of 1…unsafe…--quorum 1"},
		{4, []org.ChangeOptions{delayed(request("a", "", 0), time.Hour)}, request("b c d", "", 0), "4 of 8…" + cancelLater},
		{4, []org.ChangeOptions{delayed(request("a", "", 0), time.Hour)}, request("b c d", "", 5), "4 of 8…" + cancelLater},
		{
			7,
			[]org.ChangeOptions{request("", "node1 node2 node3", 0), delayed(request("a", "", 0), time.Hour)},
			cancellation(0), "4 of 8…" + cancelLater,
		},
	} {
		dir := newOrg(t, test.nodes).Dir
		for _, o := range test.earlier {
			change(t, dir, o)
		}
		err := expectRejected(t, dir, test.rejected, "unsafe")
		if !errors.Is(err, global.ErrUsage) || !message.Mentions(fmt.Sprint(err), test.want) {
			t.Errorf("%+v: got %v, want a usage error with %q", test.rejected, err, test.want)
		}
	}
}

// The old key is still a member when the command runs, so the name could mean either.
func TestRemovalByASharedNameDoesNotHitTheSuccessor(t *testing.T) {
	t.Parallel()
	dir := newOrg(t, 4).Dir
	change(t, dir, request("node1="+partner, "node1", 0))
	_ = expectRejected(t, dir, delayed(request("", "node1", 0), time.Hour), "several members are named node1")
}
