package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// maxForeign limits how many foreign peers are tracked. Any others are ignored.
	maxForeign = maxEntries
	// foreignTTL is how long a foreign peer is remembered after it was last connected. It must outlast the
	// gaps between connections: the peer is disconnected after idleTimeout, and redialed after about
	// maxRetryDelay.
	foreignTTL = 10 * time.Minute
)

// ForeignError describes a foreign peer: one that runs gossip-price, but with a different protocol version or
// on a different network.
type ForeignError struct {
	Peer    peer.ID
	Network string // the name of the peer's network
	Version int    // the highest protocol version that the peer supports on that network
	own     string // the name of this node's network
}

// Error describes the mismatch. For a version mismatch, it also names the node to upgrade.
func (e *ForeignError) Error() string { return e.About("the peer") }

// About is like Error, but refers to the peer by the given display name.
func (e *ForeignError) About(name string) string {
	if e.OtherNetwork() {
		return fmt.Sprintf("%s is on network %s, but this node is on %s", name, e.Network, e.own)
	}
	older := name
	if e.Version > ownVersion() {
		older = "this node"
	}
	return fmt.Sprintf("%s uses protocol version %d, but this node uses version %d; upgrade %s",
		name, e.Version, ownVersion(), older)
}

// OtherNetwork reports whether the peer is on a different network. If not, only its protocol version differs.
func (e *ForeignError) OtherNetwork() bool { return e.Network != e.own }

// Foreign returns up to 1024 peers that run gossip-price but cannot participate in this network, in the order
// they were first seen. A peer stays on the list until it supports this node's protocol or has been
// disconnected for ten minutes.
func (n *Network) Foreign() []*ForeignError { return n.foreign.list() }

// updateForeign records which connected peers are foreign. A peer that has not announced any protocols yet
// keeps its previous state.
func (n *Network) updateForeign(now time.Time) {
	n.foreign.forgetAbsent(now)
	for _, id := range n.host.Network().Peers() {
		if n.inNetwork(id) {
			n.foreign.forget(id)
		} else if err := foreignError(n.host, id, n.name); err != nil {
			n.foreign.remember(err, now)
		}
	}
}

// protocolName matches the protocol IDs of any version and network. A malicious peer can announce arbitrary
// strings, so it matches only short version numbers and valid network names.
var protocolName = regexp.MustCompile(`^/` + global.Name + `/([1-9][0-9]{0,2})/([a-z0-9-]{1,32})/`)

// foreignError describes how a peer's protocols differ from the given network's. It returns nil if the peer
// supports the network's protocols, or has not announced any gossip-price protocol.
func foreignError(h host.Host, id peer.ID, network string) *ForeignError {
	protocols, _ := h.Peerstore().GetProtocols(id) // empty on error
	slices.Sort(protocols)
	var found *ForeignError
	for _, protocol := range protocols {
		parts := protocolName.FindStringSubmatch(string(protocol))
		if parts == nil {
			continue
		}
		version, _ := strconv.Atoi(parts[1]) // the pattern matches only digits
		e := &ForeignError{Peer: id, Network: parts[2], Version: version, own: network}
		if !e.OtherNetwork() && version == ownVersion() {
			return nil
		}
		if found == nil || e.outranks(found) {
			found = e
		}
	}
	return found
}

// outranks reports whether e is more relevant to report than other. A mismatch on this node's network is
// preferred, and among those the highest version.
func (e *ForeignError) outranks(other *ForeignError) bool {
	if e.OtherNetwork() {
		return false
	}
	return other.OtherNetwork() || e.Version > other.Version
}

func ownVersion() int {
	version, _ := strconv.Atoi(global.Version) // a numeric constant
	return version
}

// foreignPeers tracks foreign peers, including between connections.
type foreignPeers struct {
	mu    sync.Mutex              // guards peers
	peers map[peer.ID]foreignPeer // at most maxForeign
}

type foreignPeer struct {
	err       *ForeignError
	firstSeen time.Time
	lastSeen  time.Time
}

func newForeignPeers() *foreignPeers { return &foreignPeers{peers: make(map[peer.ID]foreignPeer)} }

// remember records that a foreign peer is connected.
func (f *foreignPeers) remember(err *ForeignError, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	previous, known := f.peers[err.Peer]
	if !known && len(f.peers) >= maxForeign {
		return
	}
	f.peers[err.Peer] = foreignPeer{err: err, firstSeen: cmp.Or(previous.firstSeen, now), lastSeen: now}
}

// forget removes a peer that speaks this node's protocol.
func (f *foreignPeers) forget(id peer.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.peers, id)
}

// forgetAbsent removes peers that have been disconnected for foreignTTL.
func (f *foreignPeers) forgetAbsent(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.peers, func(_ peer.ID, p foreignPeer) bool { return now.Sub(p.lastSeen) >= foreignTTL })
}

// list returns the peers in the order they were first seen.
func (f *foreignPeers) list() []*ForeignError {
	f.mu.Lock()
	defer f.mu.Unlock()
	peers := slices.SortedFunc(maps.Values(f.peers), func(a, b foreignPeer) int {
		return cmp.Or(a.firstSeen.Compare(b.firstSeen), cmp.Compare(a.err.Peer, b.err.Peer))
	})
	errs := make([]*ForeignError, len(peers))
	for i, p := range peers {
		errs[i] = p.err
	}
	return errs
}
