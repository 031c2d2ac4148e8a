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
	// maxEntries limits the number of known peers.
	maxEntries = 1024
	// maxAddrs limits the addresses per peer. A machine that runs many containers can have this many
	// interfaces.
	maxAddrs = 32

	// Redials use exponential backoff from minRetryDelay to maxRetryDelay, with ±30% jitter.
	minRetryDelay = time.Second
	maxRetryDelay = 30 * time.Second
	// stableAfter is how long a connection must last to reset the backoff. Without it, a peer that accepts
	// and then disconnects would be redialed in a tight loop.
	stableAfter = maxRetryDelay
	// maxDials limits concurrent dials. Bootstrap nodes are exempt.
	maxDials = 32
	// enoughMembers is the number of connected members at which a node stops redialing. It is below the
	// connection manager's limit, so that new connections are not trimmed right away.
	enoughMembers = defaultMaxPeers * 3 / 4

	// outdatedAfter is how long a peer must be unreachable before addresses from the DHT are tried.
	outdatedAfter = 10 * time.Minute
	// forgetAfter is how long a peer must be unreachable before it is forgotten.
	forgetAfter = 30 * 24 * time.Hour
)

// peerStore tracks known peers and when to dial them. It performs no I/O and never reads the clock.
type peerStore struct {
	mu      sync.Mutex         // guards entries and their fields
	entries map[peer.ID]*entry // at most maxEntries
}

// entry is a known peer: a bootstrap node, or a peer that was connected during this or a previous run.
type entry struct {
	id         peer.ID
	bootstrap  bool                  // never forgotten, and exempt from dial limits
	configured []multiaddr.Multiaddr // set by the operator, for a bootstrap node
	addrs      []multiaddr.Multiaddr // configured and announced addresses
	announced  bool                  // the peer announced addrs during this run, and they are not stale

	connectedSince time.Time // zero while disconnected
	seen           time.Time // time of the last update that found it connected

	dialing          bool
	nextDial         time.Time
	failures         int       // consecutive
	unreachableSince time.Time // the first failed dial since the last connection, or zero
}

func (e *entry) connected() bool { return !e.connectedSince.IsZero() }

func (e *entry) unreachable() bool { return !e.unreachableSince.IsZero() }

func (e *entry) info() peer.AddrInfo { return peer.AddrInfo{ID: e.id, Addrs: slices.Clone(e.addrs)} }

func newPeerStore() *peerStore { return &peerStore{entries: make(map[peer.ID]*entry)} }

// add remembers a peer. The addresses are used until the peer announces its own.
func (s *peerStore) add(info peer.AddrInfo, bootstrap bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.ensureEntry(info.ID)
	if e == nil {
		return
	}
	if bootstrap { // a node may be listed several times, once per address
		e.bootstrap = true
		e.configured = mergeAddrs(e.configured, info.Addrs)
	}
	if !e.announced {
		e.addrs = mergeAddrs(e.configured, e.addrs, info.Addrs)
	}
}

// change records that a member connected or disconnected.
type change struct {
	id        peer.ID
	bootstrap bool
	connected bool
}

// update records the connected members and their announced addresses, and returns the changes since the last
// call.
func (s *peerStore) update(members []peer.AddrInfo, now time.Time) []change {
	s.mu.Lock()
	defer s.mu.Unlock()
	var changes []change
	healed := false
	for _, m := range members {
		e := s.ensureEntry(m.ID)
		if e == nil {
			continue
		}
		if !e.connected() {
			healed = healed || e.unreachable()
			changes = append(changes, change{id: e.id, bootstrap: e.bootstrap, connected: true})
		}
		e.markConnected(m.Addrs, now)
	}
	for _, e := range s.entries {
		switch {
		case e.connected() && e.seen.Before(now):
			e.markDisconnected(now)
			changes = append(changes, change{id: e.id, bootstrap: e.bootstrap, connected: false})
		case healed && e.unreachable():
			// Another unreachable peer has reconnected, so a partition may have healed. Retry immediately.
			e.nextDial = now
		}
	}
	return changes
}

func (e *entry) markConnected(addrs []multiaddr.Multiaddr, now time.Time) {
	// Right after a reconnect, the host may still list addresses that it learned from other peers.
	reconnected := e.announced && !e.connected()
	if len(addrs) > 0 && !reconnected {
		e.addrs = mergeAddrs(e.configured, addrs)
		e.announced = true
	}
	if !e.connected() {
		e.connectedSince = now
		e.unreachableSince = time.Time{}
	}
	e.seen = now
}

func (e *entry) markDisconnected(now time.Time) {
	if now.Sub(e.connectedSince) < stableAfter {
		e.backOff(now)
	} else {
		e.failures = 0
		e.nextDial = now
	}
	e.connectedSince = time.Time{}
}

// beginDials returns the peers that are due for a dial and marks them as dialing. The caller must finish each
// dial with dialSucceeded or dialFailed. members is the number of connected members.
func (s *peerStore) beginDials(
	now time.Time, members int, banned func(peer.ID, time.Time) bool,
) []peer.AddrInfo {
	s.mu.Lock()
	defer s.mu.Unlock()
	dialing := 0
	var due []*entry
	for _, e := range s.entries {
		if e.dialing {
			dialing++
		} else if !e.connected() && !now.Before(e.nextDial) && !banned(e.id, now) {
			due = append(due, e)
		}
	}
	// With a fixed order, every node in a large network would connect to the same few peers.
	rand.Shuffle(len(due), func(i, j int) { due[i], due[j] = due[j], due[i] })

	var infos []peer.AddrInfo
	for _, e := range due {
		noRoom := dialing >= maxDials || members >= enoughMembers
		if noRoom && !e.bootstrap {
			continue
		}
		// A node with no connected members may be the one that is partitioned, so it does not expire any
		// peers.
		if members > 0 && e.expired(now) {
			delete(s.entries, e.id)
			continue
		}
		e.dialing = true
		dialing++
		infos = append(infos, e.info())
	}
	return infos
}

func (e *entry) expired(now time.Time) bool {
	return !e.bootstrap && e.unreachable() && now.Sub(e.unreachableSince) >= forgetAfter
}

// dialSucceeded records that a dial reached a member.
func (s *peerStore) dialSucceeded(id peer.ID, now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e, exists := s.entries[id]; exists {
		e.dialing = false
		e.nextDial = now.Add(minRetryDelay) // give the next update time to see the connection
	}
}

// retry describes the state of a peer after a failed dial, for the log.
type retry struct {
	failures  int           // consecutive
	pause     time.Duration // before the next dial
	bootstrap bool
}

// dialFailed records a failed dial and schedules the next one. A peer that the gater does not allow is
// removed instead, unless it is a bootstrap node.
func (s *peerStore) dialFailed(id peer.ID, allowed bool, now time.Time) retry {
	s.mu.Lock()
	defer s.mu.Unlock()
	e, exists := s.entries[id]
	if !exists {
		return retry{}
	}
	if !allowed && !e.bootstrap {
		delete(s.entries, id)
		return retry{failures: 1}
	}
	e.dialing = false
	if !e.unreachable() {
		e.unreachableSince = now
	}
	if now.Sub(e.unreachableSince) >= outdatedAfter {
		e.announced = false
	}
	e.backOff(now)
	return retry{failures: e.failures, pause: e.nextDial.Sub(now), bootstrap: e.bootstrap}
}

// backOff counts a failed dial or a short-lived connection, and schedules the next dial.
func (e *entry) backOff(now time.Time) {
	doublings := min(e.failures, 10) // enough to reach maxRetryDelay without overflowing
	pause := min(minRetryDelay<<doublings, maxRetryDelay)
	jittered := pause*7/10 + rand.N(pause*6/10)
	e.nextDial = now.Add(jittered)
	e.failures++
}

// announced returns the addresses that a peer announced directly to this node, which are then the only ones
// dialed. It returns nil if the peer has not announced any during this run, or if they are stale.
func (s *peerStore) announced(id peer.ID) []multiaddr.Multiaddr {
	s.mu.Lock()
	defer s.mu.Unlock()
	if e, ok := s.entries[id]; ok && e.announced {
		return slices.Clone(e.addrs)
	}
	return nil
}

// missing returns the addresses of the known peers that are not connected.
func (s *peerStore) missing() map[peer.ID][]multiaddr.Multiaddr {
	s.mu.Lock()
	defer s.mu.Unlock()
	missing := map[peer.ID][]multiaddr.Multiaddr{}
	for id, e := range s.entries {
		if !e.connected() {
			missing[id] = e.addrs // never modified in place
		}
	}
	return missing
}

// known returns all peers that have an address, sorted by ID.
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

// ensureEntry returns a peer's entry, creating it if necessary. If the store is full, it evicts the worst
// disconnected peer, or returns nil if none can be evicted. The caller must hold s.mu.
func (s *peerStore) ensureEntry(id peer.ID) *entry {
	if e, ok := s.entries[id]; ok {
		return e
	}
	if len(s.entries) >= maxEntries {
		worst := s.worstAbsent()
		if worst == nil {
			return nil
		}
		delete(s.entries, worst.id)
	}
	e := &entry{id: id}
	s.entries[id] = e
	return e
}

func (s *peerStore) worstAbsent() *entry {
	var worst *entry
	for _, e := range s.entries {
		if e.bootstrap || e.connected() || e.dialing {
			continue
		}
		if worst == nil || e.worseThan(worst) {
			worst = e
		}
	}
	return worst
}

// worseThan reports whether e has more failures than other. Ties go to the peer seen least recently.
func (e *entry) worseThan(other *entry) bool {
	return cmp.Or(
		cmp.Compare(e.failures, other.failures),
		other.seen.Compare(e.seen),
		cmp.Compare(e.id, other.id),
	) > 0
}

// mergeAddrs returns up to maxAddrs distinct addresses, preserving their order.
func mergeAddrs(lists ...[]multiaddr.Multiaddr) []multiaddr.Multiaddr {
	var out []multiaddr.Multiaddr
	for _, a := range slices.Concat(lists...) {
		if len(out) < maxAddrs && !slices.ContainsFunc(out, a.Equal) {
			out = append(out, a)
		}
	}
	return out
}
