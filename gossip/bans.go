package gossip

import (
	"errors"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/global"
)

// ErrInvalid marks a message or request that an honest peer would never send. A Validator or Handler wraps it
// to penalize the sender. Five such errors within a few minutes ban the peer for ten minutes.
var ErrInvalid = errors.New("invalid")

const (
	// A peer is banned after maxInvalid invalid messages, and one is forgiven every invalidDecay. Honest
	// nodes forward only messages that they have validated, so the tolerance is only for nodes whose settings
	// differ during a rollout.
	maxInvalid   = 5
	invalidDecay = 5 * time.Minute
	// banScore is the score at which a peer is banned. An invalid message lowers the score by 1.
	banScore = -maxInvalid

	// banTime is how long a ban lasts.
	banTime = 10 * time.Minute
	// maxBans limits the size of the ban list, because in an open network a new identity costs only a
	// handshake. When the list is full, a new ban evicts the oldest.
	maxBans = 1024
)

// Penalize records that a peer sent something an honest peer would never send. It has the same effect as a
// rejected message: five within a few minutes ban the peer.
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

// ban blocks a peer for banTime and wakes Run to disconnect it. No peer is exempt, because a banned peer's
// valid messages still arrive through other peers.
func (n *Network) ban(id peer.ID, cause string) {
	added := n.host.bans.add(id, time.Now())
	if !added {
		return // messages that were in flight do not extend a ban
	}
	n.stats.count(func(c *Counts) { c.Banned++ })
	n.log.Warn("peer banned", "cause", cause, "peer", id, "for", banTime)
	global.Notify(n.changed)
}

// bans maps up to maxBans peers to the time their ban expires. The cache has its own lock.
type bans struct{ *lru.Cache[peer.ID, time.Time] }

func newBans() bans {
	cache, _ := lru.New[peer.ID, time.Time](maxBans) // fails only for a size below 1
	return bans{cache}
}

// add bans a peer. It returns false if the peer is already banned.
func (b bans) add(id peer.ID, now time.Time) bool {
	if !b.has(id, now) {
		b.Remove(id) // clear any expired ban
	}
	banned, _ := b.ContainsOrAdd(id, now.Add(banTime))
	return !banned
}

func (b bans) has(id peer.ID, now time.Time) bool {
	end, _ := b.Peek(id)
	return now.Before(end)
}
