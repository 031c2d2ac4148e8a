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

	// The pause between lookups grows by lookupBackoff from minLookupPause to maxLookupPause while no member
	// comes or goes.
	lookupBackoff  = 4
	minLookupPause = time.Second
	maxLookupPause = 5 * time.Minute
	// wantedPeers is the number of connected members at which a node stops searching. It is ten times what
	// gossipsub needs, so that random choices make one connected graph.
	wantedPeers = 64
	// lookupTimeout ends a lookup among peers that don't answer.
	lookupTimeout = 20 * time.Second
	// maxLookupBytes bounds a request to the DHT, which only carries a key of tens of bytes.
	maxLookupBytes = 4 << 10
)

// startDHT joins the network's DHT. It stores no records: only the routing tables are used, to find members.
func (n *Network) startDHT(prefix protocol.ID) (*dht.IpfsDHT, error) {
	chargeRequest := func(_ context.Context, s network.Stream, _ *pb.Message) {
		_ = n.charge(s.Conn().RemotePeer(), cost{control: 1}) // a hook can't refuse; a flood ends in a ban
	}
	started, err := dht.New(dhtHost{n.host},
		dht.ProtocolPrefix(prefix),
		dht.Mode(dht.ModeServer),
		dht.DisableProviders(),
		dht.DisableValues(),
		dht.OnRequestHook(chargeRequest),
	)
	if err != nil {
		return nil, fmt.Errorf("start DHT: %w", err)
	}
	return started, nil
}

// dhtHost bounds the requests that the DHT reads. The library would reserve 4 MiB for each stream that
// announces as much.
type dhtHost struct{ *Host }

func (h dhtHost) SetStreamHandler(id protocol.ID, handle network.StreamHandler) {
	h.Host.SetStreamHandler(id, func(s network.Stream) { handle(lookupStream{s}) })
}

type lookupStream struct{ network.Stream }

// Read refuses long requests: the library reads a request into a buffer of the length that the peer
// announced.
func (s lookupStream) Read(p []byte) (int, error) {
	if len(p) > maxLookupBytes {
		return 0, ErrTooLarge
	}
	return s.Stream.Read(p)
}

// lookupSchedule says when to search the DHT. The goroutine of Run owns it.
type lookupSchedule struct {
	next  time.Time
	pause time.Duration // after the next lookup
}

// restart schedules a lookup soon, but not at once: a new member needs a moment to enter the routing table.
func (s *lookupSchedule) restart(now time.Time) {
	s.next = now.Add(minTick / 2)
	s.pause = minLookupPause
}

// due reports whether it is time for a lookup. Without a connected member there is nobody to ask.
func (s *lookupSchedule) due(now time.Time, members int) bool {
	return members > 0 && members < wantedPeers && !now.Before(s.next)
}

// advance schedules the lookup after the one that is starting.
func (s *lookupSchedule) advance(now time.Time) {
	s.next = now.Add(s.pause)
	s.pause = min(lookupBackoff*s.pause, maxLookupPause)
}

// lookup searches for the members closest to a random key. The DHT connects to them on the way.
func (n *Network) lookup(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	if _, err := n.dht.GetClosestPeers(ctx, rand.Text()); err != nil {
		n.log.DebugContext(ctx, "DHT lookup", "err", err)
	}
}
