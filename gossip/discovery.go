package gossip

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	dht "github.com/libp2p/go-libp2p-kad-dht"
	pb "github.com/libp2p/go-libp2p-kad-dht/pb"
	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/protocol"
)

const (
	// dhtSuffix is what the DHT appends to its prefix (libp2p kad-dht specification).
	dhtSuffix = "/kad/1.0.0"

	// While the set of members is stable, the delay between lookups grows by a factor of lookupBackoff, from
	// minLookupPause to maxLookupPause.
	lookupBackoff  = 4
	minLookupPause = time.Second
	maxLookupPause = 5 * time.Minute
	// wantedPeers is the number of connected members at which a node stops searching. It is ten times what
	// gossipsub needs, so that randomly chosen peers form a connected graph.
	wantedPeers = 64
	// lookupTimeout limits a lookup when peers are unresponsive.
	lookupTimeout = 20 * time.Second
	// maxLookupBytes limits the size of a DHT request, which only needs to carry a key of a few dozen bytes.
	maxLookupBytes = 4 << 10
)

// startDHT joins the network's DHT. It stores no records: the routing table is used only for peer discovery.
func (n *Network) startDHT(prefix protocol.ID) (*dht.IpfsDHT, error) {
	chargeRequest := func(_ context.Context, s network.Stream, _ *pb.Message) {
		_ = n.charge(s.Conn().RemotePeer(), cost{control: 1}) // a hook cannot reject, but flooding leads to a ban
	}
	started, err := dht.New(dhtHost{n.host},
		dht.ProtocolPrefix(prefix),
		dht.Mode(dht.ModeServer),
		dht.DisableProviders(),
		dht.DisableValues(),
		dht.RoutingTablePersistence(0), // peerStore remembers peers, and decides when to redial them
		dht.OnRequestHook(chargeRequest),
	)
	if err != nil {
		return nil, fmt.Errorf("start DHT: %w", err)
	}
	return started, nil
}

// dhtHost limits the size of incoming DHT requests. Otherwise a peer could make the library allocate 4 MiB
// per stream just by sending a length prefix.
type dhtHost struct{ *Host }

func (h dhtHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { handle(lookupStream{s}) })
}

type lookupStream struct{ network.Stream }

// Read rejects oversized requests. This works because the library reads each request into a buffer sized by
// its length prefix.
func (s lookupStream) Read(p []byte) (int, error) {
	if len(p) > maxLookupBytes {
		return 0, ErrTooLarge
	}
	return s.Stream.Read(p)
}

// lookupSchedule decides when to run DHT lookups. Only Run's goroutine uses it.
type lookupSchedule struct {
	next  time.Time
	pause time.Duration // after the next lookup
}

// restart resets the backoff and schedules a lookup after a short delay, which gives a new member time to
// enter the routing table.
func (s *lookupSchedule) restart(now time.Time) {
	s.next = now.Add(minTick / 2)
	s.pause = minLookupPause
}

// due reports whether to start a lookup. A lookup needs at least one connected member to query.
func (s *lookupSchedule) due(now time.Time, members int) bool {
	return members > 0 && members < wantedPeers && !now.Before(s.next)
}

// advance schedules the next lookup. Call it when starting one.
func (s *lookupSchedule) advance(now time.Time) {
	s.next = now.Add(s.pause)
	s.pause = min(lookupBackoff*s.pause, maxLookupPause)
}

// lookup searches for the members closest to a random key. The DHT connects to them as a side effect.
func (n *Network) lookup(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, err := n.dht.GetClosestPeers(ctx, rand.Text()); err != nil {
		n.log.DebugContext(ctx, "DHT lookup failed", "err", err)
	}
}
