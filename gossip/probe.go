package gossip

import (
	"context"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/global"
)

// A peer that has just started announces its protocols a moment late, so Probe checks several times.
const (
	probeChecks = 10
	probePause  = 50 * time.Millisecond
)

// Probe connects to a peer once and checks that it can be used to join the named network. It returns this
// host's address as observed by the peer, or nil if the peer does not report one. Use ctx to set a timeout.
//
// Probe fails if the peer is unreachable, has a different identity or network key, rejects this host, or does
// not serve the network. The error wraps ErrDropped if the peer rejects this host, and a ForeignError if it
// runs gossip-price with a different protocol version or network.
func Probe(ctx context.Context, h host.Host, info peer.AddrInfo, name string) (multiaddr.Multiaddr, error) {
	events, err := h.EventBus().Subscribe(new(event.EvtPeerIdentificationCompleted))
	if err != nil {
		return nil, fmt.Errorf("probe peer: %w", err)
	}
	defer events.Close()
	if err := h.Connect(network.WithForceDirectDial(ctx, "probe"), info); err != nil {
		return nil, fmt.Errorf("connect: %w", explainDialError(err, info.Addrs))
	}
	identified, ok := findIdentification(events, info.ID)
	if !ok {
		return nil, fmt.Errorf("identify: %w", ErrDropped)
	}
	dhtProtocol := protocol.ID(global.DHTPrefix(name)) + dhtSuffix
	for range probeChecks {
		if speaks(h, info.ID, dhtProtocol) {
			return identified.ObservedAddr, nil
		}
		global.Wait(ctx, probePause)
	}
	return identified.ObservedAddr, whyNotServing(h, info.ID, name)
}

// findIdentification returns a peer's identify event if one is queued. It does not need to wait, because
// Connect returns only after identify has succeeded or failed.
func findIdentification(events event.Subscription, id peer.ID) (event.EvtPeerIdentificationCompleted, bool) {
	for {
		select {
		case e := <-events.Out():
			identified, ok := e.(event.EvtPeerIdentificationCompleted)
			if ok && identified.Peer == id {
				return identified, true
			}
		default:
			return event.EvtPeerIdentificationCompleted{}, false
		}
	}
}
