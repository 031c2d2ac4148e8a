package members_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/membership"
)

func TestDuplicateKeyIsDistinguishedFromRestart(t *testing.T) {
	t.Parallel()
	// beat describes a heartbeat in seconds: when its process started, when it was sent, when it arrives, and how far
	// the sender's clock is ahead.
	type beat struct{ started, sent, arrives, ahead int }
	for name, test := range map[string]struct {
		beats []beat
		want  bool
	}{
		"clone":                   {[]beat{{-900, 0, 0, 0}, {5, 7, 7, 0}, {-900, 15, 15, 0}}, true},
		"clone with a slow clock": {[]beat{{-900, 0, 0, 0}, {5, 7, 7, -20}, {-900, 15, 15, 0}}, true},
		"restart":                 {[]beat{{-900, 0, 0, 0}, {1, 1, 1, 0}, {1, 16, 16, 0}}, false},
		"move to a slower clock":  {[]beat{{-900, 0, 0, 0}, {1, 1, 1, -20}, {1, 16, 16, -20}, {1, 31, 31, -20}}, false},
		"delayed heartbeat":       {[]beat{{-900, 0, 0, 0}, {12, 14, 14, 0}, {-900, 11, 30, 0}}, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, 4, false)
			zero := n.now
			at := func(seconds int) time.Time { return zero.Add(time.Duration(seconds) * time.Second) }
			var sent [][]byte
			for _, b := range test.beats {
				n.now = at(b.arrives)
				off := at(b.sent + b.ahead).Sub(n.now)
				sent = append(sent, n.heartbeat(1, off, func(o *membership.Own) { o.Started = at(b.started + b.ahead) }))
				_ = n.Receive(n.now, sent[len(sent)-1])
			}
			if got := n.reportsDuplicate(); got != test.want {
				t.Fatalf("reported as a duplicate = %t, want %t", got, test.want)
			}
			if other := n.Duplicate(n.now, sent[1]); test.want != slices.Equal(other, sent[2]) {
				t.Errorf("Duplicate returned %d bytes, want the other process's heartbeat = %t", len(other), test.want)
			}
			if n.now = n.now.Add(61 * time.Second); n.reportsDuplicate() {
				t.Error("the duplicate is still reported 61 s after the last heartbeat, want it cleared")
			}
		})
	}
}

// Only a heartbeat that was signed with this node's key during its current run proves that a second copy is running.
func TestNodeDetectsSecondCopyOfOwnKey(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	started := n.now
	previousRun := n.heartbeat(0, -time.Second, nil)
	n.now = n.now.Add(20 * time.Second)
	n.beat(func(_ int, o *membership.Own) { o.Started = started })
	forged := n.heartbeat(0, 0, nil)
	forged[len(forged)-2] ^= 1
	for _, data := range [][]byte{previousRun, forged} {
		if err := n.Receive(n.now, data); err == nil || n.reportsDuplicate() {
			t.Fatalf("old or forged heartbeat: error = %v, duplicate = %t; want an error and false", err, n.reportsDuplicate())
		}
	}
	if err := n.Receive(n.now, n.heartbeat(0, 0, nil)); err == nil || !n.reportsDuplicate() {
		t.Errorf("current heartbeat: error = %v, duplicate = %t; want an error and true", err, n.reportsDuplicate())
	}
}

func TestMemberIsDoubtedIfItsOnlyPeerRunsTwice(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		peers   []int // of member 3; member 0 is running twice
		doubted bool
	}{
		"only the duplicate":   {[]int{0}, true},
		"a second peer":        {[]int{0, 1}, false},
		"only a healthy peer":  {[]int{1}, false},
		"no known connections": {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(t, 4, false)
			started := n.now.Add(-time.Minute)
			status := func(i int, o *membership.Own) {
				o.Started = started
				if i == 3 {
					o.Connected = nil
					for _, peer := range test.peers {
						o.Connected = append(o.Connected, n.address(peer))
					}
				}
			}
			n.beat(status)
			_ = n.Receive(n.now, n.heartbeat(0, 0, nil)) // from the second copy
			if doubt := n.Network(n.now, nil).Outlook.Doubts[n.address(3)]; (doubt != "") != test.doubted {
				t.Errorf("got the doubt %q, want doubted = %t", doubt, test.doubted)
			}

			n.now = n.now.Add(61 * time.Second)
			n.beat(status)
			if doubt := n.Network(n.now, nil).Outlook.Doubts[n.address(3)]; doubt != "" {
				t.Errorf("got the doubt %q after the second copy stopped, want none", doubt)
			}
		})
	}
}

func (n *testNetwork) reportsDuplicate() bool {
	isDuplicate := func(p health.Problem) bool { return p.Kind == health.DuplicateKey }
	return slices.ContainsFunc(n.Network(n.now, nil).Problems, isDuplicate)
}
