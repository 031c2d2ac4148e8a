package members_test

import (
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/node/members"
)

func TestDuplicateKey(t *testing.T) {
	t.Parallel()
	// A heartbeat is sent and arrives at the given number of seconds, from a process whose clock is ahead.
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
				sent = append(sent, n.heartbeat(1, off, func(o *members.Own) { o.Started = at(b.started + b.ahead) }))
				_ = n.Receive(n.now, sent[len(sent)-1])
			}
			if got := n.reportsDuplicate(); got != test.want {
				t.Fatalf("reported as a duplicate: %t", got)
			}
			if other := n.Duplicate(n.now, sent[1]); test.want != slices.Equal(other, sent[2]) {
				t.Errorf("the second process is sent a heartbeat of %d bytes", len(other))
			}
			if n.now = n.now.Add(61 * time.Second); n.reportsDuplicate() {
				t.Error("still reported a minute after the last heartbeat")
			}
		})
	}
}

// Only a heartbeat that was signed with this node's key, during this node's run, shows a second copy.
func TestOwnKeyInUse(t *testing.T) {
	t.Parallel()
	n := newNetwork(t, 4, false)
	started := n.now
	previousRun := n.heartbeat(0, -time.Second, nil)
	n.now = n.now.Add(20 * time.Second)
	n.beat(func(_ int, o *members.Own) { o.Started = started })
	forged := n.heartbeat(0, 0, nil)
	forged[len(forged)-2] ^= 1
	for _, data := range [][]byte{previousRun, forged} {
		if err := n.Receive(n.now, data); err == nil || n.reportsDuplicate() {
			t.Fatalf("Receive: %v; reported as a duplicate: %t", err, n.reportsDuplicate())
		}
	}
	if err := n.Receive(n.now, n.heartbeat(0, 0, nil)); err == nil || !n.reportsDuplicate() {
		t.Errorf("Receive: %v; reported as a duplicate: %t", err, n.reportsDuplicate())
	}
}

func (n *testNetwork) reportsDuplicate() bool {
	isDuplicate := func(p members.Problem) bool { return p.Kind == members.DuplicateKey }
	return slices.ContainsFunc(n.Network(n.now, nil).Problems, isDuplicate)
}
