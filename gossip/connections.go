package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// Run pauses for minTick after a member came or went. The pause grows to maxTick while nothing changes.
	// maxTick is also the period of a node's checks, so both share one wake-up.
	minTick = time.Second
	maxTick = 3 * time.Second
	// dialTimeout bounds a dial, including the identification of the peer.
	dialTimeout = 10 * time.Second
	// idleFor is how long a peer may be connected without taking part. A new peer needs a while to announce
	// its protocols, open streams and join the topics.
	idleFor = 15 * time.Second
)

// Reasons why a peer that was reached does not help to join the network.
var (
	// ErrDropped means that the peer closed the connection after the handshake, as it does with a non-member.
	ErrDropped    = errors.New("the peer closed the connection: it may not let this node in")
	errNotServing = errors.New("the peer does not serve this network")
)

// Run finds members, keeps them connected, and disconnects banned and idle peers. It returns nil when ctx
// ends. Call it once.
func (n *Network) Run(ctx context.Context) error {
	var tasks sync.WaitGroup // dials, lookups and disconnects
	defer tasks.Wait()
	onDisconnect := &network.NotifyBundle{
		DisconnectedF: func(network.Network, network.Conn) { global.Notify(n.changed) },
	}
	n.host.Network().Notify(onDisconnect)
	defer n.host.Network().StopNotify(onDisconnect)

	var lookups lookupSchedule
	var idleSince map[peer.ID]time.Time // only of connected peers
	pause := minTick
	for ctx.Err() == nil {
		now := time.Now()
		members := n.Peers()
		changes := n.host.peers.update(members, now)
		n.logChanges(ctx, changes)
		mustSearch := n.mustSearch.Swap(false)
		if len(changes) > 0 || mustSearch {
			pause = minTick
			lookups.restart(now)
		}
		n.updateForeign(now)

		idleSince = n.idlePeers(idleSince, now)
		for _, id := range n.unwantedPeers(idleSince, now) {
			tasks.Go(func() { n.disconnect(ctx, id) })
		}
		for _, info := range n.host.peers.beginDials(now, len(members), n.host.bans.has) {
			tasks.Go(func() { n.redial(ctx, info) })
		}
		if n.dht != nil && lookups.due(now, len(members)) {
			lookups.advance(now)
			tasks.Go(func() { n.lookup(ctx) })
		}

		select {
		case <-ctx.Done():
		case <-n.changed:
		case <-time.After(min(pause, global.UntilTick(maxTick))):
		}
		pause = min(pause*3/2, maxTick)
	}
	return nil
}

// Search makes Run look for members soon. Call it when HostConfig.Allow lets in further peers: a quiet
// network searches only every few minutes.
func (n *Network) Search() {
	n.mustSearch.Store(true)
	global.Notify(n.changed)
}

func (n *Network) logChanges(ctx context.Context, changes []change) {
	for _, c := range changes {
		switch {
		case c.bootstrap && c.connected:
			n.log.InfoContext(ctx, "bootstrap reached", "bootstrap", c.id)
		case c.bootstrap:
			n.log.InfoContext(ctx, "bootstrap lost", "bootstrap", c.id)
		default:
			n.log.DebugContext(ctx, "peer came or went", "peer", c.id, "connected", c.connected)
		}
	}
}

// idlePeers returns the connected peers that do not take part, and since when. previous is the last result.
//
// A new connection cures two causes. libp2p tries only once per connection to learn a peer's protocols. And
// if gossipsub's stream to a peer breaks, gossipsub forgets the peer's topics, which the peer does not
// announce again.
func (n *Network) idlePeers(previous map[peer.ID]time.Time, now time.Time) map[peer.ID]time.Time {
	subscribed := make(map[peer.ID]bool)
	for _, t := range n.topics {
		for _, id := range t.PeerIDs() {
			subscribed[id] = true
		}
	}
	idleSince := make(map[peer.ID]time.Time)
	for _, id := range n.host.Network().Peers() {
		if subscribed[id] {
			continue
		}
		// No topic is expected if either side is a bootstrap node, which runs no gossipsub.
		shouldSubscribe := len(n.topics) > 0 && speaks(n.host, id, n.gossipProtocol)
		if shouldSubscribe || !n.inNetwork(id) {
			idleSince[id] = cmp.Or(previous[id], now)
		}
	}
	return idleSince
}

// unwantedPeers returns the connected peers that are not allowed, banned, or idle for too long.
func (n *Network) unwantedPeers(idleSince map[peer.ID]time.Time, now time.Time) []peer.ID {
	var unwanted []peer.ID
	for _, id := range n.host.Network().Peers() {
		since, idle := idleSince[id]
		idleTooLong := idle && now.Sub(since) >= idleFor
		refused := n.host.gate.allow != nil && !n.host.gate.allow(id)
		if refused || idleTooLong || n.host.bans.has(id, now) {
			unwanted = append(unwanted, id)
		}
	}
	return unwanted
}

func (n *Network) disconnect(ctx context.Context, id peer.ID) {
	err := n.host.Network().ClosePeer(id)
	n.log.DebugContext(ctx, "peer disconnected: banned, or of no use", "peer", id, "err", err)
}

// redial dials a remembered peer, records the result and wakes Run.
func (n *Network) redial(ctx context.Context, info peer.AddrInfo) {
	defer global.Notify(n.changed)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	err := n.dial(ctx, info)
	if err == nil {
		n.host.peers.dialSucceeded(info.ID, time.Now())
		return
	}
	allowed := !errors.Is(err, swarm.ErrGaterDisallowedConnection)
	next := n.host.peers.dialFailed(info.ID, allowed, time.Now())
	if errors.Is(ctx.Err(), context.Canceled) {
		return // the node is stopping
	}

	pause := next.pause.Round(100 * time.Millisecond)
	powerOfTwo := bits.OnesCount(uint(next.failures)) == 1 // so a long outage does not fill the log
	if next.bootstrap && powerOfTwo {
		n.log.WarnContext(ctx, "bootstrap unreachable, trying again",
			"in", pause, "bootstrap", info.ID, "tries", next.failures, "err", err)
		return
	}
	n.log.DebugContext(ctx, "peer unreachable",
		"peer", info.ID, "in", pause, "tries", next.failures, "err", err)
}

// dial connects to a peer and checks that it is a member.
func (n *Network) dial(ctx context.Context, info peer.AddrInfo) error {
	// A direct dial ignores the host's own pauses of up to five minutes: the peer store has its own.
	if err := n.host.Connect(network.WithForceDirectDial(ctx, "redial"), info); err != nil {
		return withKeyHint(err)
	}
	// A peer that refuses this node lets the dial succeed and then closes the connection.
	if n.host.Network().Connectedness(info.ID) != network.Connected {
		return ErrDropped
	}
	if !n.inNetwork(info.ID) {
		return whyNotServing(n.host, info.ID, n.name)
	}
	return nil
}

// withKeyHint names the likely cause of a handshake that fails at its beginning.
func withKeyHint(err error) error {
	if strings.Contains(err.Error(), "negotiate security protocol") { // the library has no sentinel for it
		return fmt.Errorf("%w; have both sides the same network key?", err)
	}
	return err
}

// whyNotServing returns why a connected peer does not serve a network.
func whyNotServing(h host.Host, id peer.ID, network string) error {
	if err := foreignError(h, id, network); err != nil {
		return err
	}
	return errNotServing
}
