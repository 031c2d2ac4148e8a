package gossip

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
)

const (
	// maxEntries bounds the peers that are remembered, and maxAddrs the addresses of each.
	maxEntries = 1024
	maxAddrs   = 32 // a machine with many containers has as many interfaces

	// firstRetry and lastRetry are the shortest and the longest pause before a peer is dialled again, plus or minus 30
	// %. The pause doubles in between.
	firstRetry = time.Second
	lastRetry  = 30 * time.Second
	// steady is how long a connection must last to count as a success: a peer that accepts and then disconnects fails.
	steady = lastRetry
	// maxDials bounds the dials under way at once. Bootstrap nodes don't wait for the others.
	maxDials = 32

	// roomForLost is the number of connected members up to which a node dials the peers that it lost. It is below the
	// limit of the connection manager, which would close the new connections again.
	roomForLost = defaultMaxPeers * 3 / 4

	// missedFor is how long a peer may be away until it is forgotten.
	missedFor = 30 * 24 * time.Hour
	// outdatedAfter is how long a peer must be unreachable until other addresses than its own are tried.
	outdatedAfter = 10 * time.Minute
)

// entry is one remembered peer: a bootstrap node, or a peer that was connected in this run or an earlier one.
type entry struct {
	id         peer.ID
	bootstrap  bool                  // dialled for ever, whatever else is under way
	configured []multiaddr.Multiaddr // by the operator, for a bootstrap node
	addrs      []multiaddr.Multiaddr // the configured ones, and those that the peer announced
	announced  bool                  // the peer announced addrs in this run, and they are not outdated

	connected time.Time // since when; zero if it is not connected
	seen      time.Time // the last update that saw the connection

	dialing  bool
	due      time.Time // not dialled before
	failures int       // in a row
	missed   time.Time // the first of them
}

func (e *entry) info() peer.AddrInfo { return peer.AddrInfo{ID: e.id, Addrs: slices.Clone(e.addrs)} }

// fail notes a failed dial, or a connection that did not last, and sets when to dial again.
func (e *entry) fail(now time.Time) time.Duration {
	e.failures++
	pause := min(firstRetry<<min(e.failures-1, 10), lastRetry)
	pause = pause*7/10 + rand.N(pause*6/10)
	e.due = now.Add(pause)
	return pause
}

// peerStore remembers peers and when to dial them. It does no I/O and reads no clock.
type peerStore struct {
	mu      sync.Mutex // guards entries and what they contain
	entries map[peer.ID]*entry
}

func newPeerStore() *peerStore { return &peerStore{entries: make(map[peer.ID]*entry)} }

// add remembers a peer. The addresses are used until the peer announces its own.
func (s *peerStore) add(info peer.AddrInfo, bootstrap bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.entry(info.ID)
	if e == nil {
		return
	}
	if bootstrap { // one node may be configured with several addresses, one by one
		e.bootstrap = true
		e.configured = bounded(e.configured, info.Addrs)
	}
	if !e.announced {
		e.addrs = bounded(e.configured, e.addrs, info.Addrs)
	}
}

// entry returns the entry of a peer and makes one if there is room. If the store is full, the absent peer that failed
// most often makes room. Called with mu held.
func (s *peerStore) entry(id peer.ID) *entry {
	if e, ok := s.entries[id]; ok {
		return e
	}
	if len(s.entries) >= maxEntries {
		var worst *entry
		for _, e := range s.entries {
			absent := !e.bootstrap && e.connected.IsZero() && !e.dialing
			if absent && (worst == nil || e.worseThan(worst)) {
				worst = e
			}
		}
		if worst == nil {
			return nil
		}
		delete(s.entries, worst.id)
	}
	e := &entry{id: id}
	s.entries[id] = e
	return e
}

// worseThan reports whether e has failed more often than other, or as often and was seen longer ago.
func (e *entry) worseThan(other *entry) bool {
	return cmp.Or(
		cmp.Compare(e.failures, other.failures),
		other.seen.Compare(e.seen),
		cmp.Compare(e.id, other.id),
	) > 0
}

// change is a peer that came or went.
type change struct {
	id        peer.ID
	bootstrap bool
	connected bool
}

// update takes the members that are connected now, with the addresses that they announce, and returns what changed.
func (s *peerStore) update(members []peer.AddrInfo, now time.Time) (changes []change) {
	s.mu.Lock()
	defer s.mu.Unlock()
	healed := false
	for _, m := range members {
		e := s.entry(m.ID)
		if e == nil {
			continue
		}
		e.seen = now
		// Until a reconnected peer has announced its addresses, the host may list some that others gave.
		if len(m.Addrs) > 0 && (!e.announced || !e.connected.IsZero()) {
			e.addrs, e.announced = bounded(e.configured, m.Addrs), true
		}
		if e.connected.IsZero() {
			healed = healed || !e.missed.IsZero()
			e.connected, e.missed = now, time.Time{}
			changes = append(changes, change{m.ID, e.bootstrap, true})
		}
	}
	for _, e := range s.entries {
		switch {
		case !e.connected.IsZero() && e.seen.Before(now):
			if now.Sub(e.connected) < steady {
				e.fail(now)
			} else {
				e.failures, e.due = 0, now
			}
			e.connected = time.Time{}
			changes = append(changes, change{e.id, e.bootstrap, false})
		case healed && !e.missed.IsZero():
			// A peer is back that could not be reached: the network may have healed, so try the others too.
			e.due = now
		}
	}
	return changes
}

// dial returns the peers to dial now, and marks them until dialled is called. members is the number of those connected.
func (s *peerStore) dial(now time.Time, members int, banned func(peer.ID, time.Time) bool) (infos []peer.AddrInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	dialing := 0
	for _, e := range s.entries {
		if e.dialing {
			dialing++
		}
	}
	for _, e := range s.entries {
		switch {
		case e.dialing || !e.connected.IsZero() || now.Before(e.due) || banned(e.id, now):
		case !e.bootstrap && (dialing >= maxDials || members >= roomForLost):
		case !e.bootstrap && members > 0 && !e.missed.IsZero() && now.Sub(e.missed) >= missedFor:
			delete(s.entries, e.id) // without members it is this node that is cut off
		default:
			e.dialing = true
			dialing++
			infos = append(infos, e.info())
		}
	}
	return infos
}

// dialled notes the end of a dial. A peer that is not allowed is forgotten. It returns the failures in a row, the pause
// before the next dial, and whether the peer is a bootstrap node.
func (s *peerStore) dialled(id peer.ID, ok, allowed bool, now time.Time) (
	failures int, pause time.Duration, isBootstrap bool,
) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, exists := s.entries[id]
	if !exists {
		return 0, 0, false
	}
	e.dialing = false
	switch {
	case ok:
		e.due = now.Add(firstRetry) // the next update sees the connection
		return 0, 0, false
	case !allowed && !e.bootstrap:
		delete(s.entries, id)
		return 1, 0, false
	}
	if e.missed.IsZero() {
		e.missed = now
	}
	if now.Sub(e.missed) >= outdatedAfter {
		e.announced = false
	}
	pause = e.fail(now)
	return e.failures, pause, e.bootstrap
}

// announced returns the addresses that a peer announced to this node itself: only these are dialled. It returns nil for
// a peer that announced none in this run, or none that still work.
func (s *peerStore) announced(id peer.ID) []multiaddr.Multiaddr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e, ok := s.entries[id]; ok && e.announced {
		return slices.Clone(e.addrs)
	}
	return nil
}

// known returns all peers that have an address, ordered by ID.
func (s *peerStore) known() (infos []peer.AddrInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, e := range s.entries {
		if len(e.addrs) > 0 {
			infos = append(infos, e.info())
		}
	}
	slices.SortFunc(infos, func(a, b peer.AddrInfo) int { return cmp.Compare(a.ID, b.ID) })
	return infos
}

// bounded returns at most maxAddrs different addresses, in the order given.
func bounded(lists ...[]multiaddr.Multiaddr) []multiaddr.Multiaddr {
	var out []multiaddr.Multiaddr
	for _, a := range slices.Concat(lists...) {
		if len(out) < maxAddrs && !slices.ContainsFunc(out, a.Equal) {
			out = append(out, a)
		}
	}
	return out
}
