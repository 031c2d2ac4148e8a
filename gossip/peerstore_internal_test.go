package gossip

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	"pgregory.net/rapid"
)

func epoch() time.Time { return time.Unix(1_700_000_000, 0) }

func testPeer(i int) peer.AddrInfo {
	a := multiaddr.StringCast(fmt.Sprintf("/ip4/10.0.%d.%d/tcp/8000", i/256, i%256))
	return peer.AddrInfo{ID: peer.ID(fmt.Sprint("peer", i)), Addrs: []multiaddr.Multiaddr{a}}
}

func noneBanned(peer.ID, time.Time) bool { return false }

func contains(infos []peer.AddrInfo, i int) bool {
	return slices.ContainsFunc(infos, func(info peer.AddrInfo) bool { return info.ID == testPeer(i).ID })
}

func TestDialBackoffGrowsToItsCap(t *testing.T) {
	t.Parallel()
	s, now, id := newPeerStore(), epoch(), testPeer(0).ID
	s.add(testPeer(0), true)
	for try := 1; try < 200; try++ {
		if due := s.beginDials(now, 0, noneBanned); len(due) != 1 || len(due[0].Addrs) != 1 {
			t.Fatalf("try %d: due = %v, want one peer with one address", try, due)
		}
		if again := s.beginDials(now, 0, noneBanned); len(again) > 0 {
			t.Fatalf("try %d: due during a dial = %v, want none", try, again)
		}
		next := s.dialFailed(id, true, now)
		pause := next.pause
		if next.failures != try || !next.bootstrap {
			t.Fatalf("try %d: failures = %d, bootstrap = %t, want %d and true", try, next.failures, next.bootstrap, try)
		}
		want := min(minRetryDelay<<min(try-1, 10), maxRetryDelay)
		if pause < want*7/10 || pause > want*13/10 {
			t.Fatalf("try %d: pause %v, want about %v", try, pause, want)
		}
		if early := s.beginDials(now.Add(pause-1), 0, noneBanned); len(early) > 0 {
			t.Fatalf("try %d: due before the %v backoff ended = %v, want none", try, pause, early)
		}
		now = now.Add(pause)
	}
	if banned := s.beginDials(now, 0, func(peer.ID, time.Time) bool { return true }); len(banned) > 0 {
		t.Errorf("due while banned = %v, want none", banned)
	}
}

func TestFlappingPeerKeepsItsBackoff(t *testing.T) {
	t.Parallel()
	s, now := newPeerStore(), epoch()
	connectFor := func(d time.Duration) {
		s.update([]peer.AddrInfo{testPeer(0)}, now)
		now = now.Add(d)
		s.update(nil, now)
	}
	for range 10 {
		connectFor(time.Second)
	}
	if due := s.beginDials(now.Add(10*time.Second), 0, noneBanned); len(due) > 0 {
		t.Errorf("due 10s after repeated disconnects = %v, want none", due)
	}
	connectFor(stableAfter)
	if due := s.beginDials(now, 0, noneBanned); len(due) != 1 {
		t.Errorf("due right after a stable connection ended = %v, want the peer", due)
	}
}

func TestConcurrentDialsAreLimited(t *testing.T) {
	t.Parallel()
	s := newPeerStore()
	for i := range 2 * maxDials {
		s.add(testPeer(i), false)
	}
	if due := s.beginDials(epoch(), 0, noneBanned); len(due) != maxDials {
		t.Errorf("%d dials at once, want %d", len(due), maxDials)
	}
	s.add(testPeer(1000), true)
	if due := s.beginDials(epoch(), 0, noneBanned); len(due) != 1 || due[0].ID != testPeer(1000).ID {
		t.Errorf("due at the dial limit = %v, want the bootstrap node", due)
	}
	s = newPeerStore()
	s.add(testPeer(0), false)
	s.add(testPeer(1), true)
	if due := s.beginDials(epoch(), enoughMembers, noneBanned); len(due) != 1 || due[0].ID != testPeer(1).ID {
		t.Errorf("due with enough members = %v, want only the bootstrap node", due)
	}
}

func TestDisallowedPeerIsForgottenUnlessBootstrap(t *testing.T) {
	t.Parallel()
	s := newPeerStore()
	for i := range 4 {
		s.add(testPeer(i), i%2 == 1)
		s.dialFailed(testPeer(i).ID, i < 2, epoch()) // the last two are not allowed
	}
	if infos := s.known(); len(infos) != 3 || contains(infos, 2) {
		t.Errorf("known = %v, want all but the third", infos)
	}
}

// A peer's own addresses replace the stored ones, except those that the operator configured. Addresses from third
// parties never do.
func TestAnnouncedAddressesReplaceStoredOnes(t *testing.T) {
	t.Parallel()
	s, now := newPeerStore(), epoch()
	at := func(from, to int) (out []multiaddr.Multiaddr) {
		for i := from; i < to; i++ {
			out = append(out, testPeer(i).Addrs[0], testPeer(i).Addrs[0])
		}
		return out
	}
	s.add(peer.AddrInfo{ID: "b", Addrs: at(0, 1)}, true)
	s.add(peer.AddrInfo{ID: "b", Addrs: at(1, 2)}, true)
	s.add(peer.AddrInfo{ID: "k", Addrs: at(0, 1)}, false)
	if got := s.announced("k"); got != nil {
		t.Errorf("announced = %v, want none for addresses from an earlier run", got)
	}
	s.update([]peer.AddrInfo{{ID: "b", Addrs: at(5, 6)}, {ID: "k", Addrs: at(10, 30)}}, now)
	if got := s.announced("k"); len(got) != 20 {
		t.Errorf("announced addresses = %d, want all 20, as on a container host", len(got))
	}
	s.update([]peer.AddrInfo{{ID: "b"}, {ID: "k", Addrs: at(10, 50)}}, now)
	s.update([]peer.AddrInfo{{ID: "b"}, {ID: "k"}}, now)
	s.add(peer.AddrInfo{ID: "k", Addrs: at(50, 51)}, false)
	want := "[/ip4/10.0.0.0/tcp/8000 /ip4/10.0.0.1/tcp/8000 /ip4/10.0.0.5/tcp/8000]"
	if got := fmt.Sprint(s.announced("b")); got != want {
		t.Errorf("bootstrap node's addresses = %s, want %s", got, want)
	}
	if got := s.announced("k"); len(got) != maxAddrs || !got[0].Equal(testPeer(10).Addrs[0]) {
		t.Errorf("peer's addresses = %v, want the first %d that it announced", got, maxAddrs)
	}

	s.update(nil, now.Add(time.Hour))
	s.dialFailed("k", true, now.Add(time.Hour))
	if s.announced("k") == nil {
		t.Error("announced = nil after one failed dial, want the addresses kept")
	}
	s.dialFailed("k", true, now.Add(time.Hour+outdatedAfter))
	if s.announced("k") != nil {
		t.Errorf("announced = %v after failing for %v, want nil", s.announced("k"), outdatedAfter)
	}
}

// When an unreachable peer returns, the network has probably healed, so the other peers are dialed immediately. A
// new peer doesn't have that effect.
func TestReturningPeerResetsOthersBackoff(t *testing.T) {
	t.Parallel()
	s, now := newPeerStore(), epoch()
	for i := range 5 {
		s.add(testPeer(i), false)
		for range 10 {
			s.dialFailed(testPeer(i).ID, true, now)
		}
	}
	s.update([]peer.AddrInfo{testPeer(9)}, now)
	if due := s.beginDials(now, 1, noneBanned); len(due) > 0 {
		t.Errorf("dials after a new peer connected = %d, want 0", len(due))
	}
	s.update([]peer.AddrInfo{testPeer(9), testPeer(0)}, now)
	if due := s.beginDials(now, 2, noneBanned); len(due) != 4 {
		t.Errorf("dials after a missing peer returned = %d, want 4", len(due))
	}
}

// A peer that has been missing for a month is forgotten, unless it is a bootstrap node or no other peer is
// connected.
func TestLongMissingPeersAreForgotten(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		after         time.Duration
		members, want int
	}{{forgetAfter - 1, 1, 2}, {forgetAfter, 0, 2}, {forgetAfter, 1, 1}} {
		s := newPeerStore()
		for i := range 2 {
			s.add(testPeer(i), i == 0)
			s.dialFailed(testPeer(i).ID, true, epoch())
		}
		due, infos := s.beginDials(epoch().Add(c.after), c.members, noneBanned), s.known()
		if len(due) != c.want || len(infos) != c.want || !contains(infos, 0) {
			t.Errorf("after %v with %d members: due = %v, known = %v, want %d each, including the bootstrap node",
				c.after, c.members, due, infos, c.want)
		}
	}
}

func TestPeerStoreStaysBounded(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		s, now := newPeerStore(), epoch()
		s.add(testPeer(0), true)
		for i := range maxEntries { // full from the start
			s.add(testPeer(i), false)
		}
		var members []peer.AddrInfo
		for range rapid.IntRange(1, 100).Draw(t, "steps") {
			p := testPeer(rapid.IntRange(0, 2*maxEntries).Draw(t, "peer"))
			now = now.Add(time.Second)
			switch rapid.IntRange(0, 3).Draw(t, "action") {
			case 0:
				s.add(p, false)
			case 1:
				members = append(members, p)
			case 2:
				members = nil
			case 3:
				s.dialFailed(p.ID, true, now)
			}
			s.update(members, now)
		}
		if len(s.entries) > maxEntries || s.entries[testPeer(0).ID] == nil {
			t.Fatalf("entries = %d, bootstrap entry = %v, want at most %d, including the bootstrap node",
				len(s.entries), s.entries[testPeer(0).ID], maxEntries)
		}
	})
}

func TestFullPeerStoreEvictsOnlyAbsentPeers(t *testing.T) {
	t.Parallel()
	s := newPeerStore()
	var members []peer.AddrInfo
	for i := range maxEntries + 1 {
		members = append(members, testPeer(i))
	}
	if changes := s.update(members, epoch()); len(changes) != maxEntries {
		t.Errorf("members added = %d, want %d", len(changes), maxEntries)
	}
	s.update(members[1:maxEntries], epoch().Add(time.Second))
	s.add(testPeer(maxEntries), false)
	if s.entries[testPeer(maxEntries).ID] == nil {
		t.Error("the new peer was not added, want it to evict an absent peer")
	}
}

// Adding the same peers in the same order must save the same list for the next run, even if some are evicted.
func TestPeerEvictionIsDeterministic(t *testing.T) {
	t.Parallel()
	list := func() string {
		s := newPeerStore()
		for i := range maxEntries + 10 {
			s.add(testPeer(i), false)
		}
		return fmt.Sprint(s.known())
	}
	first := list()
	if list() != first {
		t.Errorf("a second run produced a different list, want:\n%s", first)
	}
}
