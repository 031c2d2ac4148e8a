package gossip

import (
	"cmp"
	"fmt"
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

// OtherNetwork reports whether the peer is in another network. Otherwise only its version of the protocol
// differs.
func (e *ForeignError) OtherNetwork() bool { return e.Network != e.own }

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

func ownVersion() int {
	version, _ := strconv.Atoi(global.Version) // a number
	return version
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

// foreignPeers remembers the peers that can't take part: they are disconnected after a while, and come again.
type foreignPeers struct {
	mu    sync.Mutex // guards peers
	peers map[peer.ID]*foreignPeer
}

type foreignPeer struct {
	err         *ForeignError
	first, last time.Time // when the peer was seen connected
}

// note remembers a connected peer.
func (f *foreignPeers) note(err *ForeignError, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.peers[err.Peer]
	if p == nil {
		if len(f.peers) >= maxForeign {
			return
		}
		p = &foreignPeer{first: now}
		f.peers[err.Peer] = p
	}
	p.err = err
	p.last = now
}

// forget removes a peer that speaks this node's protocol.
func (f *foreignPeers) forget(id peer.ID) {
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.peers, id)
}

// list returns the peers, the longest known first. It forgets those that have stayed away.
func (f *foreignPeers) list(now time.Time) []*ForeignError {
	f.mu.Lock()
	defer f.mu.Unlock()
	var peers []*foreignPeer
	for id, p := range f.peers {
		if now.Sub(p.last) >= foreignFor {
			delete(f.peers, id)
			continue
		}
		peers = append(peers, p)
	}
	slices.SortFunc(peers, func(a, b *foreignPeer) int {
		return cmp.Or(a.first.Compare(b.first), cmp.Compare(a.err.Peer, b.err.Peer))
	})
	errs := make([]*ForeignError, len(peers))
	for i, p := range peers {
		errs[i] = p.err
	}
	return errs
}

// updateForeign looks at the protocols of the connected peers. A peer that has not announced any yet stays
// what it was.
func (n *Network) updateForeign(now time.Time) {
	for _, id := range n.host.Network().Peers() {
		if n.speaks(id, n.kad, n.mesh) {
			n.foreign.forget(id)
		} else if err := foreignError(n.host, id, n.name); err != nil {
			n.foreign.note(err, now)
		}
	}
}

// Foreign returns the peers that run gossip-price but can't take part in this network, the longest known
// first. There are at most 1024. Each is remembered until it speaks this node's protocol, or was not
// connected for ten minutes.
func (n *Network) Foreign() []*ForeignError { return n.foreign.list(time.Now()) }
