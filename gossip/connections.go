package gossip

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/p2p/net/swarm"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// Run polls after minTick when a member connects or disconnects, and backs off to maxTick while nothing
	// changes. maxTick matches the node's health check interval, so the two share a wakeup.
	minTick = time.Second
	maxTick = 3 * time.Second
	// dialTimeout limits a dial, including the identify exchange.
	dialTimeout = 10 * time.Second
	// idleTimeout is how long a peer may stay connected without participating. A new peer needs some time to
	// announce its protocols, open streams and join the topics.
	idleTimeout = 15 * time.Second
	// resubscribeTimeout replaces idleTimeout for a peer that was subscribed, in case it has just reconnected.
	resubscribeTimeout = 2 * time.Second
)

// Reasons why a reachable peer cannot be used to join the network.
var (
	// ErrDropped means that the peer closed the connection after the handshake, which is how peers reject a
	// node that they do not allow.
	ErrDropped    = errors.New("the peer closed the connection: this node may not be allowed to connect")
	errNotServing = errors.New("the peer does not serve this network")
)

// Run discovers the network's peers, keeps them connected, and disconnects banned and idle peers. It returns
// nil when ctx is canceled. Call it only once.
func (n *Network) Run(ctx context.Context) error {
	var tasks sync.WaitGroup // dials, lookups and disconnects
	defer tasks.Wait()
	tasks.Go(func() { n.locateMissing(ctx) })
	onDisconnect := &network.NotifyBundle{
		DisconnectedF: func(network.Network, network.Conn) { global.Notify(n.changed) },
	}
	n.host.Network().Notify(onDisconnect)
	defer n.host.Network().StopNotify(onDisconnect)

	var lookups lookupSchedule
	var deadlines map[peer.ID]time.Time // connected peers only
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
			n.host.rescanUntil.Store(now.Add(rescanTime).Unix())
		}
		n.updateForeign(now)

		deadlines = n.idlePeers(deadlines, now)
		for _, id := range n.unwantedPeers(deadlines, now) {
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

// Search makes Run start a discovery lookup soon. Call it when HostConfig.Allow starts allowing new peers,
// because a stable network runs lookups only every few minutes.
func (n *Network) Search() {
	n.mustSearch.Store(true)
	global.Notify(n.changed)
}

func (n *Network) logChanges(ctx context.Context, changes []change) {
	for _, c := range changes {
		switch {
		case c.bootstrap && c.connected:
			n.log.InfoContext(ctx, "connected to bootstrap node", "bootstrap", c.id)
		case c.bootstrap:
			n.log.InfoContext(ctx, "disconnected from bootstrap node", "bootstrap", c.id)
		default:
			n.log.DebugContext(ctx, "peer connection changed", "peer", c.id, "connected", c.connected)
		}
	}
}

// idlePeers returns when each connected peer that is not participating is to be disconnected. Subscribed peers
// have a zero deadline. previous is the result of the last call.
//
// Idle peers are disconnected because reconnecting fixes two problems. First, libp2p tries to learn a peer's
// protocols only once per connection, and a probe with the same key overwrites them. Second, when gossipsub's
// stream to a peer breaks, it forgets the peer's subscriptions, and the peer does not announce them again. That
// happens after a move, when the dead connection times out after its replacement has opened.
func (n *Network) idlePeers(previous map[peer.ID]time.Time, now time.Time) map[peer.ID]time.Time {
	subscribed := make(map[peer.ID]bool)
	for _, t := range n.topics {
		for _, id := range t.PeerIDs() {
			subscribed[id] = true
		}
	}
	deadlines := make(map[peer.ID]time.Time)
	for _, id := range n.host.Network().Peers() {
		if subscribed[id] && n.inNetwork(id) {
			deadlines[id] = time.Time{}
			continue
		}
		// No subscription is expected if either side is a bootstrap node, since those don't run gossipsub.
		shouldSubscribe := len(n.topics) > 0 && speaks(n.host, id, n.gossipProtocol)
		if shouldSubscribe || !n.inNetwork(id) {
			grace := idleTimeout
			if _, known := previous[id]; known {
				grace = resubscribeTimeout
			}
			deadlines[id] = cmp.Or(previous[id], now.Add(grace))
		}
	}
	return deadlines
}

// unwantedPeers returns the connected peers that are not allowed, banned, or idle for too long.
func (n *Network) unwantedPeers(deadlines map[peer.ID]time.Time, now time.Time) []peer.ID {
	var unwanted []peer.ID
	for _, id := range n.host.Network().Peers() {
		idleTooLong := !deadlines[id].IsZero() && !now.Before(deadlines[id])
		disallowed := n.host.gate.allow != nil && !n.host.gate.allow(id)
		if disallowed || idleTooLong || n.host.bans.has(id, now) {
			unwanted = append(unwanted, id)
		}
	}
	return unwanted
}

func (n *Network) disconnect(ctx context.Context, id peer.ID) {
	err := n.host.Network().ClosePeer(id)
	n.log.DebugContext(ctx, "disconnected unwanted peer", "peer", id, "err", err)
}

// redial dials a known peer, records the result and wakes Run.
func (n *Network) redial(ctx context.Context, info peer.AddrInfo) {
	defer global.Notify(n.changed)
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	err := n.dial(ctx, info)
	if err == nil {
		n.host.peers.dialSucceeded(info.ID, time.Now())
		return
	}
	allowed := n.host.gate.allowed(info.ID)
	next := n.host.peers.dialFailed(info.ID, allowed, time.Now())
	if errors.Is(ctx.Err(), context.Canceled) {
		return // the node is stopping
	}

	pause := next.pause.Round(100 * time.Millisecond)
	powerOfTwo := bits.OnesCount(uint(next.failures)) == 1 // keeps a long outage from flooding the log
	if next.bootstrap && allowed && powerOfTwo {
		n.log.WarnContext(ctx, "bootstrap node unreachable, retrying",
			"in", pause, "bootstrap", info.ID, "tries", next.failures, "err", err)
		return
	}
	n.log.DebugContext(ctx, "peer unreachable",
		"peer", info.ID, "in", pause, "tries", next.failures, "err", err)
}

// dial connects to a peer and checks that it is a member.
func (n *Network) dial(ctx context.Context, info peer.AddrInfo) error {
	// Forcing a direct dial bypasses libp2p's backoff of up to five minutes. peerStore has its own backoff.
	if err := n.host.Connect(network.WithForceDirectDial(ctx, "redial"), info); err != nil {
		return explainDialError(err, info.Addrs)
	}
	// When a peer rejects this node, the dial succeeds and the peer then closes the connection.
	if n.host.Network().Connectedness(info.ID) != network.Connected {
		return ErrDropped
	}
	if !n.inNetwork(info.ID) {
		return whyNotServing(n.host, info.ID, n.name)
	}
	return nil
}

// explainDialError adds what libp2p leaves out. Its error lists only the addresses that it finished dialing, and
// doesn't mention a failed DNS lookup.
func explainDialError(err error, addrs []multiaddr.Multiaddr) error {
	if dial, ok := errors.AsType[*swarm.DialError](err); ok && len(dial.DialErrors) > 0 {
		if errors.Is(err, swarm.ErrGaterDisallowedConnection) {
			return fmt.Errorf("%w; %w", err, ErrPublicAddress)
		}
		return withKeyHint(err)
	}
	if names := hostNames(addrs); len(names) > 0 && errors.Is(err, swarm.ErrNoGoodAddresses) {
		return &net.DNSError{Name: strings.Join(names, ", "), Err: "the host name can't be resolved", UnwrapErr: err}
	}
	return fmt.Errorf("%s: %w", addrs, withKeyHint(err))
}

// hostNames returns the distinct DNS names in addrs.
func hostNames(addrs []multiaddr.Multiaddr) (names []string) {
	for _, part := range slices.Concat(addrs...) {
		if strings.HasPrefix(part.Protocol().Name, "dns") && !slices.Contains(names, part.Value()) {
			names = append(names, part.Value())
		}
	}
	return names
}

// withKeyHint adds a hint to errors from the start of the handshake, which usually mean that the network keys
// differ.
func withKeyHint(err error) error {
	if strings.Contains(err.Error(), "negotiate security protocol") { // libp2p has no sentinel error for this
		return fmt.Errorf("%w; check that both sides use the same network key", err)
	}
	return err
}

// whyNotServing returns an error that explains why a connected peer is not part of the network.
func whyNotServing(h host.Host, id peer.ID, network string) error {
	if err := foreignError(h, id, network); err != nil {
		return err
	}
	return errNotServing
}
