package gossip

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/event"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"github.com/libp2p/go-libp2p/core/record"

	"github.com/gossip-price/gossip-price/global"
)

// A peer that changes its address can't tell the nodes behind NAT, because it can't dial them. The nodes that
// it does reach forward its peer record: the signed list of its addresses that libp2p sends when connecting.
//
// Records travel as requests. Gossipsub would keep using the dead connection to a peer that has just moved.
const (
	movesSuffix = "/moves"
	// maxRecordBytes is the size to which libp2p limits its own peer record.
	maxRecordBytes = 8 << 10
	// forwardPause is the minimum interval between forwarded records, in case a faulty peer keeps moving.
	forwardPause = time.Second
	// forwardTimeout limits how long an unresponsive peer can delay the next record.
	forwardTimeout = 3 * time.Second
)

// movesService returns the protocol on which peers forward records.
func (n *Network) movesService() ServeConfig {
	handle := func(_ context.Context, _ peer.ID, envelope []byte) ([]byte, error) {
		return nil, n.acceptRecord(envelope)
	}
	return ServeConfig{Protocol: n.movesProtocol, MaxRequest: maxRecordBytes, Handler: handle, Independent: true}
}

// watchRecords accepts the records that connected peers send about themselves, until identified is closed.
func (n *Network) watchRecords(identified event.Subscription) {
	for e := range identified.Out() {
		if e, ok := e.(event.EvtPeerIdentificationCompleted); ok && e.SignedPeerRecord != nil {
			envelope, _ := e.SignedPeerRecord.Marshal()
			_ = n.acceptRecord(envelope) // a peer without a valid record can still be found through the DHT
		}
	}
}

// acceptRecord verifies a signed peer record. If the peer has moved, it schedules a dial and forwarding.
func (n *Network) acceptRecord(envelope []byte) error {
	var r peer.PeerRecord
	signed, err := record.ConsumeTypedEnvelope(envelope, &r)
	if err != nil {
		return fmt.Errorf("%w peer record: %w", ErrInvalid, err)
	}
	if len(envelope) > maxRecordBytes || !r.PeerID.MatchesPublicKey(signed.PublicKey) {
		return fmt.Errorf("%w peer record: too large, or not signed by %s", ErrInvalid, r.PeerID)
	}
	if n.host.peers.setRecord(r, envelope, time.Now()) {
		n.log.Info("peer has a new address", "peer", r.PeerID, "addrs", mergeAddrs(r.Addrs))
		global.Notify(n.moved)
	}
	return nil
}

// forwardRecords sends the records of peers that moved to all connected peers, until ctx is canceled.
func (n *Network) forwardRecords(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-n.moved:
		}
		for _, envelope := range n.host.peers.takeUnsent() {
			n.forward(ctx, envelope)
			if !global.Wait(ctx, forwardPause) {
				return
			}
		}
	}
}

func (n *Network) forward(ctx context.Context, envelope []byte) {
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	var requests sync.WaitGroup
	for _, id := range n.host.Network().Peers() {
		if !speaks(n.host, id, protocol.ID(n.movesProtocol)) {
			continue // an older release
		}
		requests.Go(func() {
			if _, err := n.Request(ctx, id, n.movesProtocol, envelope); err != nil {
				n.repeatRecords()
			}
		})
	}
	requests.Wait()
}

// repeatRecords forwards the records of recent moves again. Call it when a peer may have missed them.
func (n *Network) repeatRecords() {
	n.host.peers.markUnsent(time.Now())
	global.Notify(n.moved)
}
