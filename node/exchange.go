package node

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
	"github.com/gossip-price/gossip-price/node/members"
)

// statusExchange delivers each status heartbeat to one peer by request, in addition to gossip (rule 8.8).
// That is how two nodes with the same key are found: they share a peer ID, so each peer gossips with only one
// of them.
type statusExchange struct {
	identity
	members *members.Members
	forward chan []byte // received heartbeats for the heartbeater to publish
}

const (
	exchangeTimeout = 2 * time.Second
	// exchangeRetry is the pause after a heartbeat fails to reach a peer. Two nodes with the same key keep
	// disconnecting each other, so a single attempt often finds no peer.
	exchangeRetry = time.Second
)

func newStatusExchange(self identity, heard *members.Members) *statusExchange {
	return &statusExchange{identity: self, members: heard, forward: make(chan []byte, consensus.MaxSigners)}
}

func (e *statusExchange) service() gossip.ServeConfig {
	size := consensus.WireSize(consensus.MaxHeartbeat)
	return gossip.ServeConfig{
		Protocol:    global.Topic(e.policy.Network, "status"),
		MaxRequest:  size,
		MaxResponse: size,
		Handler:     e.serve,
		Independent: true, // of the syncer's requests
	}
}

// serve records a heartbeat, and responds with that of another node that has the same key, if there is one.
func (e *statusExchange) serve(_ context.Context, _ peer.ID, heartbeat []byte) ([]byte, error) {
	err := e.members.Receive(e.now(), heartbeat)
	if errors.Is(err, consensus.ErrRejected) {
		return nil, blameSender(err)
	}
	if err == nil {
		select {
		case e.forward <- heartbeat:
		default:
		}
	}
	return e.members.Duplicate(e.now(), heartbeat), nil
}

// peers returns the connected peers that support the protocol. Bootstrap nodes and older releases don't.
func (e *statusExchange) peers(l *link) []peer.ID {
	return slices.DeleteFunc(l.host.Network().Peers(), func(id peer.ID) bool {
		supported, _ := l.host.Peerstore().SupportsProtocols(id, protocol.ID(e.service().Protocol))
		return len(supported) == 0
	})
}

// send delivers this node's heartbeat to a random peer, and reports whether it succeeded.
func (e *statusExchange) send(ctx context.Context, l *link, heartbeat []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, exchangeTimeout)
	defer cancel()
	peers := e.peers(l)
	for _, i := range rand.Perm(len(peers)) {
		other, err := l.Request(ctx, peers[i], e.service().Protocol, heartbeat)
		if len(other) > 0 {
			_ = e.members.Receive(e.now(), other) // it verifies the heartbeat, and always reports it as ignored
		}
		if err == nil || ctx.Err() != nil {
			return err == nil
		}
	}
	return false
}
