package heartbeat

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/membership"
)

// Direct delivers each status heartbeat to one peer by request, in addition to gossip (rule 8.8).
// That is how two nodes with the same key are found: they share a peer ID, so each peer gossips with only one
// of them.
type Direct struct {
	environment.Env
	members *membership.Members
	forward chan []byte // received heartbeats for the Sender to publish
}

const (
	directTimeout = 2 * time.Second
	// directRetry is the pause after a heartbeat fails to reach a peer. Two nodes with the same key keep
	// disconnecting each other, so a single attempt often finds no peer.
	directRetry = time.Second
)

// NewDirect returns a Direct that records heartbeats in heard.
func NewDirect(env environment.Env, heard *membership.Members) *Direct {
	return &Direct{Env: env, members: heard, forward: make(chan []byte, consensus.MaxSigners)}
}

// Service returns the service that receives the other nodes' deliveries.
func (d *Direct) Service() gossip.ServeConfig {
	size := consensus.WireSize(consensus.MaxHeartbeat)
	return gossip.ServeConfig{
		Protocol:    global.Topic(d.Policy.Network, "status"),
		MaxRequest:  size,
		MaxResponse: size,
		Handler:     d.serve,
		Independent: true, // of the syncer's requests
	}
}

// serve records a heartbeat, and responds with that of another node that has the same key, if there is one.
func (d *Direct) serve(_ context.Context, _ peer.ID, heartbeat []byte) ([]byte, error) {
	err := receive(d.Env, d.members, heartbeat)
	if errors.Is(err, gossip.ErrInvalid) {
		return nil, err
	}
	if err == nil {
		select {
		case d.forward <- heartbeat:
		default:
		}
	}
	return d.members.Duplicate(d.Now(), heartbeat), nil
}

// peers returns the connected peers that support the protocol. Bootstrap nodes don't.
func (d *Direct) peers(l *link.Link) []peer.ID {
	return slices.DeleteFunc(l.Host.Network().Peers(), func(id peer.ID) bool {
		supported, _ := l.Host.Peerstore().SupportsProtocols(id, protocol.ID(d.Service().Protocol))
		return len(supported) == 0
	})
}

// send delivers this node's heartbeat to a random peer, and reports whether it succeeded.
func (d *Direct) send(ctx context.Context, l *link.Link, heartbeat []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, directTimeout)
	defer cancel()
	peers := d.peers(l)
	for _, i := range rand.Perm(len(peers)) {
		other, err := l.Request(ctx, peers[i], d.Service().Protocol, heartbeat)
		if len(other) > 0 {
			_ = d.members.Receive(d.Now(), other) // it verifies the heartbeat, and always reports it as ignored
		}
		if err == nil || ctx.Err() != nil {
			return err == nil
		}
	}
	return false
}
