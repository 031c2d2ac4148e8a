// Package simulation runs networks of whole nodes in virtual time: real gossipsub, journals and price store. Only the
// network, the price sources and the clock are not real.
package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/x/simlibp2p"
	"github.com/marcopolo/simnet"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Network is a simulated network. The fields up to Links may be changed before the first node starts.
type Network struct {
	T        *testing.T
	Settings config.Config // of all nodes, but for what makes each of them one of its own
	// Feed returns what a node's source says of a pair in a round; "" if it does not know the pair.
	Feed func(node int, round consensus.Round, pair price.Pair) string
	// Choose replaces Feed, if it is set, by the sources that it writes into a node's settings. Their server runs outside
	// the bubble and keeps no connection: virtual time stands still while a socket is open.
	Choose func(node int, c *config.Config)
	// Discovery lets nodes find each other by the DHT, through the first one. Otherwise they know all addresses.
	Discovery bool
	// QuickSources lets each fetch take 1 to 3 ms, not 40 to 120.
	QuickSources bool
	Log          slog.Level // what is shown if the test fails

	Links links
	Nodes []*Node // by number

	// Statements counts those that nodes sent to the price store to read and write rows, and Messages what was published
	// on the topics but for heartbeats, since CountMessages.
	Statements, Messages atomic.Int64
	// StoreLatency is how long the answer to a writer's SELECT is under way. Set it before the start.
	StoreLatency time.Duration

	net     *simnet.Simnet
	folder  string
	shared  store.Prices
	stopTap func() error // nil: messages are not counted
	over    atomic.Bool  // the sources have no more prices
}

// links decide what becomes of packets.
type links struct {
	mu     sync.Mutex // guards all below
	random *rand.Rand
	loss   float64
	near   bool
	cut    func(from, to int) bool
}

// latencies between five regions, one way, in milliseconds. Node i is in region i % 5.
func latencies() [5][5]float64 {
	return [5][5]float64{
		{10, 45, 130, 60, 40},
		{45, 10, 80, 100, 75},
		{130, 80, 10, 32, 110},
		{60, 100, 32, 10, 90},
		{40, 75, 110, 90, 10},
	}
}

// lost is how late a lost packet comes: simnet can't drop one, and no test is as long.
const lost = 100 * 24 * time.Hour

func (l *links) delay(p *simnet.Packet) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	from, to := number(p.From)%faces, number(p.To)%faces
	if (l.cut != nil && l.cut(from, to)) || (l.loss > 0 && l.random.Float64() < l.loss) {
		return lost
	}
	ms := latencies()[from%5][to%5] + min(20, 3*l.random.ExpFloat64())
	if l.near {
		ms /= 50
	}
	return time.Duration(ms * float64(time.Millisecond))
}

// Near puts all nodes into one region from now on: they are 1 to 3 ms apart.
func (l *links) Near() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.near = true
}

// Lose loses a share of all packets from now on.
func (l *links) Lose(share float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loss = share
}

// Cut loses all packets between some nodes from now on; nil ends that.
func (l *links) Cut(between func(from, to int) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = between
}

// Random returns a number of the network's own sequence, from 0 to below 1.
func (l *links) Random() float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.Float64()
}

// faces is how much the number of a liar's second host is above that of its first one, which is the node's.
const faces = 100

func number(a net.Addr) int { return int(netip.MustParseAddrPort(a.String()).Addr().As4()[3]) - 1 }

func listen(number int) multiaddr.Multiaddr {
	return multiaddr.StringCast(fmt.Sprintf("/ip4/1.0.0.%d/udp/8000/quic-v1", number+1))
}

// Run makes a network of nodes that are not started, runs f in a bubble of virtual time, stops what f left running, and
// audits the price store. It is not for parallel tests.
func Run(t *testing.T, nodes int, f func(n *Network)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // golang/go#78156: the race detector and timers of a bubble
	folder, wall := t.TempDir(), time.Now()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		n := &Network{T: t, folder: folder, Settings: config.Default(), Log: slog.LevelInfo}
		n.Links.random = rand.New(rand.NewPCG(uint64(nodes), 7))
		n.net = &simnet.Simnet{LatencyFunc: n.Links.delay, Logger: slog.New(slog.DiscardHandler)}
		n.net.Start()
		defer n.net.Close()
		n.Settings.Network, n.Settings.DatabaseURL = "sim", "sqlite:"+filepath.Join(folder, "prices.db")
		n.Settings.MinimumSignerCount = nodes*2/3 + 1
		for i, key := range forge.Keys(t, nodes) {
			n.Nodes = append(n.Nodes, &Node{Number: i, network: n, key: key})
			n.Settings.Signers = append(n.Settings.Signers, key.Address())
		}
		n.Feed = func(int, consensus.Round, price.Pair) string {
			return fmt.Sprintf("%d.%02d", 3000+int(3*n.Links.Random()), 1+int(99*n.Links.Random()))
		}
		var err error
		n.shared, err = store.Open(t.Context(), n.Settings.DatabaseURL)
		n.check(err)
		defer n.shared.Close()
		defer n.StopAll()
		f(n)
		n.finish()
		t.Logf("%v of virtual time", time.Since(began).Round(time.Second))
	})
	t.Logf("%v of real time", time.Since(wall).Round(10*time.Millisecond))
}

func (n *Network) check(err error) {
	n.T.Helper()
	if err != nil {
		n.T.Fatal(err)
	}
}

// Policy returns the settings that decide about prices.
func (n *Network) Policy() consensus.Policy { return node.Policy(n.Settings) }

// SetPairs gives the network n pairs.
func (n *Network) SetPairs(count int) {
	n.Settings.Pairs = nil
	for i := range count {
		n.Settings.Pairs = append(n.Settings.Pairs, price.Pair(fmt.Sprintf("P%03d-USD", i)))
	}
}

// plug makes a host on the simulated network.
func (n *Network) plug(number int, key signing.Key, allow func(peer.ID) bool) *gossip.Host {
	n.T.Helper()
	identity, err := gossip.IdentityKey(key.Secret())
	n.check(err)
	link := simnet.LinkSettings{BitsPerSecond: 20 * simlibp2p.OneMbps}
	h, err := gossip.NewHost(gossip.HostConfig{
		Key: identity, Listen: []multiaddr.Multiaddr{listen(number)}, Allow: allow,
		Options: []libp2p.Option{simlibp2p.QUICSimnet(n.net, simnet.NodeBiDiLinkSettings{Downlink: link, Uplink: link})},
	})
	n.check(err)
	synctest.Wait() // the host subscribes to its own events in a goroutine, and gossipsub must start after it
	return h
}

// peers returns where to find some of the nodes.
func (n *Network) peers(which func(number int) bool) []peer.AddrInfo {
	n.T.Helper()
	var list []peer.AddrInfo
	for _, other := range n.Nodes {
		id, err := node.PeerID(other.key)
		n.check(err)
		if which == nil || which(other.Number) {
			list = append(list, peer.AddrInfo{ID: id, Addrs: []multiaddr.Multiaddr{listen(other.Number)}})
		}
	}
	return list
}

// StartAll starts all nodes that do not run.
func (n *Network) StartAll() {
	n.T.Helper()
	for _, node := range n.Nodes {
		node.Start()
	}
}

// StopAll stops all nodes that run, all at the same time.
func (n *Network) StopAll() {
	if n.stopTap != nil {
		n.check(n.stopTap())
		n.stopTap = nil
	}
	var stopping sync.WaitGroup
	for _, node := range n.Nodes {
		stopping.Go(node.Stop)
	}
	stopping.Wait()
}

// CountMessages starts to count messages, by a peer that takes all and sends nothing of its own.
func (n *Network) CountMessages() {
	n.T.Helper()
	key, err := signing.GenerateKey()
	n.check(err)
	h := n.plug(len(n.Nodes), key, nil)
	var topics []gossip.TopicConfig
	for _, kind := range []string{"observations", "reports", "attestations"} {
		topics = append(topics, gossip.TopicConfig{
			Name: global.Topic(n.Settings.Network, kind), MaxBytes: consensus.WireSize(consensus.MaxReport),
			Validate: func([]byte) error { n.Messages.Add(1); return nil },
		})
	}
	config := gossip.Config{Network: n.Settings.Network, Known: n.peers(nil), Static: true, Topics: topics}
	tap, err := gossip.New(h, config)
	n.check(err)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- tap.Run(ctx) }()
	n.stopTap = func() error { cancel(); return errors.Join(<-ended, tap.Close(), h.Close()) }
}

// Pass lets virtual time go by.
func Pass(d time.Duration) { <-time.After(d) }

// NextRound waits for the start of the next round, and returns it.
func (n *Network) NextRound() consensus.Round {
	interval := n.Settings.FetchPriceInterval
	Pass(time.Until(time.Now().Truncate(interval).Add(interval)))
	policy := n.Policy()
	return policy.RoundAt(time.Now())
}
