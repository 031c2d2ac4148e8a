package org_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/org"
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
