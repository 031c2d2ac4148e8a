package gossip

import (
	"errors"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/control"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/global"
)

// ErrInvalid marks a message or request that no honest peer sends. A Validator or Handler wraps it in its
// error. Five within a few minutes get the peer banned for ten minutes.
var ErrInvalid = errors.New("invalid")

const (
	// maxInvalid invalid messages get a peer banned, and one is forgiven in each invalidMemory. An honest
	// node relays only what its own validator accepted, so it sends none. The tolerance is for nodes whose
	// settings differ during a change.
	maxInvalid    = 5
	invalidMemory = 5 * time.Minute
	// banScore is the score at which a peer is banned. An invalid message lowers the score by 1.
	banScore = -maxInvalid

	// banTime is how long a banned peer is refused.
	banTime = 10 * time.Minute
	// maxBans bounds the banned peers, because in an open network a new identity costs only a handshake. A
	// further ban lifts the oldest one.
	maxBans = 1024
)

// Penalize records that a peer sent something that no honest peer sends. It counts like a rejected message:
// five within a few minutes get the peer banned.
func (n *Network) Penalize(id peer.ID) {
	tooMany := n.limiter.countInvalid(id, time.Now())
	if tooMany {
		n.ban(id, "invalid messages")
	}
}

// charge deducts a cost from a peer's budget, or returns errLimited. It bans a peer that keeps exceeding its
// budget.
func (n *Network) charge(from peer.ID, c cost) error {
	within, flood := n.limiter.spend(from, c, time.Now())
	if flood {
		n.ban(from, "flooding")
	}
	if !within {
		return errLimited
	}
	return nil
}

// ban refuses a peer for banTime, and wakes Run to disconnect it. No peer is exempt: its valid messages still
// arrive through other peers.
func (n *Network) ban(id peer.ID, cause string) {
	added := n.host.bans.add(id, time.Now())
	if !added {
		return // messages that were in flight do not extend a ban
	}
	n.stats.count(func(c *Counts) { c.Banned++ })
	n.log.Warn("peer banned", "cause", cause, "peer", id, "for", banTime)
	global.Notify(n.changed)
}

// bans maps at most maxBans peers to the end of their ban. The cache has its own lock.
type bans struct{ *lru.Cache[peer.ID, time.Time] }

func newBans() bans {
	cache, _ := lru.New[peer.ID, time.Time](maxBans) // fails for a size below 1 only
	return bans{cache}
}

// add bans a peer. It returns false if the peer is already banned.
func (b bans) add(id peer.ID, now time.Time) bool {
	if !b.has(id, now) {
		b.Remove(id) // a ban that has ended
	}
	banned, _ := b.ContainsOrAdd(id, now.Add(banTime))
	return !banned
}

func (b bans) has(id peer.ID, now time.Time) bool {
	end, _ := b.Peek(id)
	return now.Before(end)
}

// gater refuses connections with peers that are not allowed or are banned.
type gater struct {
	allow func(peer.ID) bool // nil allows each secp256k1 identity
	bans  bans
}

// InterceptPeerDial applies to all dials, also to those of the DHT.
func (g gater) InterceptPeerDial(id peer.ID) bool { return g.allowed(id) }

func (gater) InterceptAddrDial(peer.ID, multiaddr.Multiaddr) bool { return true }

// InterceptAccept lets the handshake begin: the peer's identity is not known yet.
func (gater) InterceptAccept(network.ConnMultiaddrs) bool { return true }

// InterceptSecured is called when the handshake has proven the peer's identity, before any protocol is
// spoken.
func (g gater) InterceptSecured(_ network.Direction, id peer.ID, _ network.ConnMultiaddrs) bool {
	return g.allowed(id)
}

func (gater) InterceptUpgraded(network.Conn) (bool, control.DisconnectReason) { return true, 0 }

func (g gater) allowed(id peer.ID) bool {
	if g.bans.has(id, time.Now()) {
		return false
	}
	if _, err := PublicKey(id); err != nil {
		return false
	}
	return g.allow == nil || g.allow(id)
}
