package health_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
)

// After a roster change, a node without peers stays ready for one hour.
func TestRosterGraceLastsOneHour(t *testing.T) {
	t.Parallel()
	for _, state := range []membership.RosterStatus{{Outvoted: true}, {Left: consensus.Time{Time: now()}}} {
		synctest.Test(t, func(t *testing.T) {
			s := healthyNode()
			s.Peers = 0
			s.Network.Roster = state
			var r *health.Report
			for minute := range 62 {
				s.Now = now().Add(time.Duration(minute) * time.Minute)
				r = s.WithChecks(r)
				<-time.After(health.Period)
				r = s.WithChecks(r)
				excused := minute < 60
				if ready := len(r.Failing()) == 0; ready != excused || r.InRosterGrace != excused {
					t.Fatalf("%+v, after %d minutes: got failing checks %+v, want ready and in grace = %t",
						state, minute, r.Failing(), excused)
				}
				<-time.After(time.Second)
			}
		})
	}
}

// The grace period is granted once. Neither a restart nor briefly having the right roster renews it.
func TestRosterGraceIsNotRenewed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		minutes int
		disturb func(*node)
	}{
		"tie":      {0, func(n *node) { n.Network.Roster.Tied = true }},
		"restarts": {60, (*node).restart},
		"flapping": {60, func(n *node) {
			n.Backlog.Due = time.Now()
			n.Network.Roster.Outvoted = false
			n.watch(10*time.Second, "roster")
			n.Network.Roster.Outvoted = true
		}},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := newNode()
			n.Network.Roster.Outvoted = true
			n.Backlog = health.Backlog{Waiting: 1, Due: time.Now()}
			for began := time.Now(); time.Since(began) < 3*time.Hour; {
				test.disturb(n)
				n.signRound()
				n.watch(interval, "roster")
				minutes := int(time.Since(began).Minutes())
				if minutes != test.minutes && n.last.InRosterGrace != (minutes < test.minutes) {
					t.Fatalf("%s: after %d minutes, InRosterGrace = %t, want a grace of %d minutes",
						name, minutes, n.last.InRosterGrace, test.minutes)
				}
			}
		})
	}
}

// A node with an outdated roster and its own database stores nothing. It says so at once, but stays ready during the
// grace period and right after it gets the new file.
func TestBacklogOfOutvotedNode(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		n := newNode()
		n.Backlog = health.Backlog{Waiting: 1, Due: time.Now(), Stored: time.Now()}
		problem(health.OtherRoster, 0, 0)(&n.Report)
		for i, phase := range []struct {
			length   time.Duration
			outvoted bool
			want     health.State
		}{
			{10 * time.Second, true, health.Warning},
			{30 * time.Minute, true, health.Warning},
			{n.Flush, false, health.OK},
			{30 * time.Minute, false, health.Failing},
			{90 * time.Minute, true, health.Failing},
		} {
			n.Network.Roster.Outvoted = phase.outvoted
			got := n.watch(phase.length, "backlog")
			if got.State != phase.want || strings.Contains(got.Remedy, "roster file") != phase.outvoted {
				t.Errorf("phase %d: got %+v, want %s, with the roster as the remedy = %t", i, got, phase.want, phase.outvoted)
			}
		}
	})
}

// An outvoted node may have nothing pending, because it rejects the prices that the new members signed. A node that
// is joining or has left can be outvoted by the one outdated member that it hears, and then reports no roster problem.
func TestOutvotedNodeWithoutPendingPricesWarns(t *testing.T) {
	t.Parallel()
	s := healthyNode()
	s.Network.Roster.Outvoted, s.Backlog = true, health.Backlog{}
	if got := s.Check("backlog"); got.State != health.OK {
		t.Errorf("without a roster problem: got %+v, want ok", got)
	}
	problem(health.OtherRoster, 0, 0)(&s)
	if got := s.Check("backlog"); got.State != health.Warning || !strings.Contains(got.Detail, "stores no prices") {
		t.Errorf("got %+v, want a warning that the node stores no prices", got)
	}
}

// Right after a restart, the roster problem hasn't lasted yet, but overdue prices must not be blamed on the database.
func TestOverduePricesOfOutvotedNodePointToTheRoster(t *testing.T) {
	t.Parallel()
	s := healthyNode()
	s.Network.Roster.Outvoted, s.Backlog = true, health.Backlog{Waiting: 1, Due: now().Add(-2 * time.Hour)}
	if got := s.Check("backlog"); got.State != health.Failing || !strings.Contains(got.Remedy, "roster file") {
		t.Errorf("got %+v, want a failure with the roster as the remedy", got)
	}
}
