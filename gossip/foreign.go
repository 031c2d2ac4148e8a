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
	// maxForeign bounds the foreign peers that are remembered. Further ones are left out.
	maxForeign = maxEntries
	// foreignFor is how long a foreign peer is remembered after its last connection. It is disconnected after
	// idleFor, and the next dial comes after lastRetry.
	foreignFor = 10 * time.Minute
)

// ForeignError says that a peer runs gossip-price, but speaks another version of the protocol or is in
// another network.
type ForeignError struct {
	Peer    peer.ID
	Network string // the name of the peer's network
	Version int    // the latest version of the protocol that the peer speaks there
	own     string // the name of this node's network
}

// Error says what differs, and for another protocol which node to upgrade.
func (e *ForeignError) Error() string { return e.About("the peer") }

// About returns the text of the error with a name that people know the peer by.
func (e *ForeignError) About(name string) string {
	if e.OtherNetwork() {
		return fmt.Sprintf("%s is in the network %s, this node in %s", name, e.Network, e.own)
	}
	older := name
	if e.Version > ownVersion() {
		older = "this node"
	}
	return fmt.Sprintf("%s speaks protocol %d, this node %d: upgrade %s", name, e.Version, ownVersion(), older)
}

// OtherNetwork reports whether the peer is in another network. Otherwise only its version of the protocol
// differs.
func (e *ForeignError) OtherNetwork() bool { return e.Network != e.own }

// Foreign returns the peers that run gossip-price but can't take part in this network, the longest known
// first. There are at most 1024. Each is remembered until it speaks this node's protocol, or was not
// connected for ten minutes.
func (n *Network) Foreign() []*ForeignError { return n.foreign.list() }

// updateForeign records which connected peers are foreign. A peer that has not announced any protocol yet
// keeps its state.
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

// protocolName matches the protocols of all versions and networks. A hostile peer can announce any text: only
// short numbers and valid names of networks are read.
var protocolName = regexp.MustCompile(`^/` + global.Name + `/([1-9][0-9]{0,2})/([a-z0-9-]{1,32})/`)

// foreignError returns how the protocols of a peer differ from those of a network. It returns nil for a peer
// that speaks them, and for one that has not announced any of gossip-price.
func foreignError(h host.Host, id peer.ID, network string) *ForeignError {
	protocols, _ := h.Peerstore().GetProtocols(id) // none if there is an error
	slices.Sort(protocols)
	var found *ForeignError
	for _, protocol := range protocols {
		parts := protocolName.FindStringSubmatch(string(protocol))
		if parts == nil {
			continue
		}
		version, _ := strconv.Atoi(parts[1]) // digits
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

// outranks reports whether e says more of a peer than other does: this node's network comes first, and there
// the latest version.
func (e *ForeignError) outranks(other *ForeignError) bool {
	if e.OtherNetwork() {
		return false
	}
	return other.OtherNetwork() || e.Version > other.Version
}

func ownVersion() int {
	version, _ := strconv.Atoi(global.Version) // a number
	return version
}

// foreignPeers remembers the peers that can't take part, also in the pauses between their connections.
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

// forgetAbsent removes the peers that have stayed away for foreignFor.
func (f *foreignPeers) forgetAbsent(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.peers, func(_ peer.ID, p foreignPeer) bool { return now.Sub(p.lastSeen) >= foreignFor })
}

// list returns the peers, the longest known first.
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
