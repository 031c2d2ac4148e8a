package health_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// The check, the margin and the quorum all take a member's state from one place.
func TestEachMemberStateIsJudgedAlikeEverywhere(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		member       members.Member
		state        members.State
		heard        string // the detail of members_heard
		margin       int
		hasItsQuorum bool // if all four members are required
	}{
		"online":      {members.Member{Alive: true, Connected: true}, members.Online, "no problems found", 1, true},
		"via others":  {members.Member{Alive: true}, members.Online, "no problems found", 1, true},
		"reconnected": {members.Member{Alive: true, Connected: true, LostConnection: true}, members.Online, "no problems found", 0, true},
		"silent":      {members.Member{Connected: true}, members.Silent, "no problems found", 0, true},
		"just gone":   {members.Member{Alive: true, LostConnection: true}, members.JustDisconnected, "d has just disconnected", 0, true},
		"offline":     {members.Member{LostConnection: true}, members.Offline, "d is offline", 0, false},
	} {
		s := snapshotOf(network("", healthy))
		s.Policy.Quorum = 4
		d := &s.Network.Members[3]
		d.Alive, d.Connected, d.LostConnection = test.member.Alive, test.member.Connected, test.member.LostConnection
		r := health.Judge(s, nil)
		if got := d.State(); got != test.state {
			t.Errorf("%s: got state %d, want %d", name, got, test.state)
		}
		if got := r.Check("members_heard").Detail; got != test.heard {
			t.Errorf("%s: members_heard says %q, want %q", name, got, test.heard)
		}
		if got := r.Network.Margin; got.Failures != test.margin || strings.Contains(got.Text, "offline") != d.IsOffline() {
			t.Errorf("%s: got the margin %+v, want %d, and only an offline member called so", name, got, test.margin)
		}
		if got := health.StateOf(r.Checks, "quorum_possible"); (got == health.OK) != test.hasItsQuorum {
			t.Errorf("%s: quorum_possible is %s, want ok = %t", name, got, test.hasItsQuorum)
		}
	}
}

// Other checks wait for a new state to last. This one must not, because the page shows the member as missing at once.
func TestMissingMemberIsAProblemAtOnce(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		change func(r *health.Report)
		want   string // empty if there is no problem
	}{
		"just gone":      {func(*health.Report) {}, "is offline"},
		"gone for long":  {problem(health.Silent, 0, 3), "silent of a member"},
		"not heard yet":  {func(r *health.Report) { r.Network.Members[3].LastHeard.Time = time.Time{} }, ""},
		"open network":   {func(r *health.Report) { r.Policy.Roster = nil }, ""},
		"this node left": {func(r *health.Report) { r.Network.Roster.Left.Time = r.Now }, ""},
		"outvoted":       {func(r *health.Report) { r.Network.Roster.Outvoted = true }, ""},
		"other protocol": {problem(health.Protocol, 0, 3), ""},
		"running twice":  {problem(health.DuplicateKey, 0, 3), ""},
	} {
		r := healthyNode()
		before := r.WithChecks(nil)
		r.Network.Members[3].Alive, r.Network.Members[3].LastHeard.Time = false, now().Add(-time.Minute)
		test.change(&r)
		checks := r.WithChecks(before).Checks
		got := checks[slices.IndexFunc(checks, func(c health.Check) bool { return c.Name == "members_heard" })]
		if (got.State == health.OK) != (test.want == "") || !strings.Contains(got.Detail, test.want) {
			t.Errorf("%s: got %+v, want a warning with %q, or ok if that is empty", name, got, test.want)
		}
		if waits, want := strings.Contains(got.Remedy, "check again in a minute"), name == "just gone"; waits != want {
			t.Errorf("%s: the remedy is to wait: %t, want %t", name, waits, want)
		}
	}
}

// Readers share a report, so judging the next snapshot must leave it alone.
func TestJudgeIsPure(t *testing.T) {
	t.Parallel()
	s := snapshotOf(network("d", outlier, absent, absent))
	s.Network.Members[3].LastHeard = consensus.Time{}
	first, control := health.Judge(s, nil), health.Judge(s, nil)
	s.Now, s.Network.Time.Time = s.Now.Add(time.Hour), s.Network.Time.Add(time.Hour)
	second := health.Judge(s, first)
	if len(second.Network.Problems) == 0 {
		t.Fatal("got no problem after an hour, want the offline member")
	}
	isSame := func(a, b *health.Report) bool {
		return slices.Equal(a.Checks, b.Checks) && reflect.DeepEqual(a.Network, b.Network)
	}
	if !isSame(first, control) || !isSame(second, health.Judge(s, control)) {
		t.Error("the same arguments gave different reports, or an earlier report has changed")
	}
}
