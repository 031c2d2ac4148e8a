package members_test

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
)

// tick advances the time by a second, and delivers a heartbeat from each member in sent, with its timestamp off by
// the given amount. It returns node 0's view, with connections to the members in connected.
func (n *testNetwork) tick(sent map[int]time.Duration, connected ...int) health.Network {
	n.t.Helper()
	n.now = n.now.Add(time.Second)
	for i, off := range sent {
		_ = n.Receive(n.now, n.heartbeat(i, off, func(o *membership.Own) { o.Started = time.Unix(1_700_000_000, 0) }))
	}
	var addresses []signing.Address
	for _, i := range connected {
		addresses = append(addresses, n.address(i))
	}
	return n.Network(n.now, addresses)
}

// Members 0 to 2 have exact clocks. Member 3 misreports its own, and forwards the heartbeats of members 1 and 2 at
// the wrong time.
func TestDelayedAndReplayedHeartbeatsBlameNoHonestClock(t *testing.T) {
	t.Parallel()
	for name, attack := range map[string]struct {
		off       time.Duration // the error in the faulty member's timestamps, and in those that it forwards
		from      int           // the second in which it begins
		connected []int         // these members' own heartbeats arrive on time, from the 14th second
	}{
		"held for six seconds":             {-6 * time.Second, 15, []int{1, 2, 3}},
		"replayed to a starting node":      {-time.Hour, 0, []int{1, 2, 3}},
		"replayed for an offline member":   {-6 * time.Second, 0, []int{2, 3}},
		"delayed by the only peer":         {-6 * time.Second, 0, []int{3}},
		"replayed from a corrected future": {time.Hour, 15, []int{1, 2, 3}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, 4, false)
			for second := range 90 {
				sent := map[int]time.Duration{}
				if second >= attack.from {
					sent = map[int]time.Duration{1: attack.off, 2: attack.off, 3: attack.off}
				}
				for _, i := range attack.connected {
					if i != 3 && second%15 == 14 {
						sent[i] = 0
					}
				}
				view := n.tick(sent, attack.connected...)
				if offset := view.Clock.Offset; offset != nil && *offset != 0 {
					t.Fatalf("second %d: got an own clock offset of %d ms, want 0 or none", second, *offset)
				}
				for _, p := range view.Problems {
					if p.Kind == health.WrongClock && p.Members[0] != n.address(3) {
						t.Fatalf("second %d: got %q, want only member 3 to be blamed", second, p.Text)
					}
				}
			}
		})
	}
}

func TestWrongClockAndItsCorrectionShowPromptly(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	second := 0
	for _, ahead := range []time.Duration{9 * time.Second, 0, -9 * time.Second, 0, 3 * time.Second, 0} {
		var view health.Network
		for range 18 {
			var sent map[int]time.Duration
			if second%15 == 0 {
				sent = map[int]time.Duration{1: -ahead, 2: -ahead, 3: -ahead}
			}
			view = n.tick(sent, 1, 2, 3)
			second++
		}
		if view.Clock.Offset == nil {
			t.Fatalf("clock %s ahead for 18 s: got no offset, want one", ahead)
		}
		if got := *view.Clock.Offset; got != ahead.Milliseconds() {
			t.Errorf("clock %s ahead for 18 s: got an offset of %d ms, want %d", ahead, got, ahead.Milliseconds())
		}
	}
}

// Member 3 forwards member 1's heartbeats six seconds late.
func TestDelayedHeartbeatsDoNotShowAsAClockOffset(t *testing.T) {
	t.Parallel()
	for name, connected := range map[string][]int{"connected": {1, 2, 3}, "not connected": {2, 3}} {
		n := newNetwork(t, 4, false)
		for second := range 60 {
			sent := map[int]time.Duration{1: -6 * time.Second}
			if second%15 == 0 {
				for _, i := range connected {
					sent[i] = 0
				}
			}
			if got := n.tick(sent, connected...).Members[1].ClockOffset; got != nil && *got != 0 {
				t.Errorf("%s, second %d: got an offset of %d ms for member 1, want 0 or none", name, second, *got)
				break
			}
		}
	}
}
