// Package simulation runs networks of complete nodes in virtual time. The nodes use real gossipsub, journals
// and a SQLite database. Only the transport, the price sources and the clock are simulated.
package simulation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"path/filepath"
	"reflect"
	"runtime"
	"runtime/debug"
	"strings"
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
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Network is a simulated network. The fields before Links may be changed until the first node starts.
type Network struct {
	T        *testing.T
	Settings config.Config // shared by all nodes, except for per-node settings such as the key
	// Feed returns the price that a node's source reports for a pair in a round, or "" for no price.
	Feed func(node int, round consensus.Round, pair price.Pair) string
	// Choose, if set, configures real sources in a node's settings, which are used instead of Feed. Their
	// server must run outside the synctest bubble and close each connection, because virtual time doesn't
	// advance while a socket is open.
	Choose func(node int, c *config.Config)
	// Exchanges, if set, serves the requests of the real fetcher in virtual time, and Feed is not used.
	Exchanges http.RoundTripper
	// Discovery makes the nodes find each other through the DHT, with node 0 as the bootstrap node. Otherwise
	// every node is given all addresses.
	Discovery bool
	// QuickSources makes each fetch take 1 to 3 ms instead of 40 to 120 ms.
	QuickSources bool
	Log          slog.Level // minimum level of the node logs in the test output

	Links links
	Nodes []*Node // by number

	// Statements counts the statements that nodes sent to the database to read and write rows. Messages counts
	// the gossip messages published since CountMessages, excluding status heartbeats.
	Statements, Messages atomic.Int64
	// StoreLatency delays the response to each SELECT from a writer. Set it before starting the nodes.
	StoreLatency time.Duration
	// PlainDatabase gives the nodes the database without the wrapper that counts statements and adds latency and
	// faults. Behind the wrapper, store.Series finds no tickers or samples.
	PlainDatabase bool

	net        *simnet.Simnet
	dir        string
	shared     store.Prices
	stopTap    func() error // nil unless messages are being counted
	sourcesOff atomic.Bool  // makes the sources stop returning prices
}

// links controls packet latency and loss between nodes.
type links struct {
	mu     sync.Mutex // guards the fields below
	random *rand.Rand
	loss   float64
	near   bool
	cut    func(from, to int) bool
	sent   [secondHostOffset]int // bytes, by node
}

// latencies returns the one-way latencies between five regions, in milliseconds. Node i is in region i % 5.
func latencies() [5][5]float64 {
	return [5][5]float64{
		{10, 45, 130, 60, 40},
		{45, 10, 80, 100, 75},
		{130, 80, 10, 32, 110},
		{60, 100, 32, 10, 90},
		{40, 75, 110, 90, 10},
	}
}

// lostDelay simulates packet loss. simnet can't drop a packet, so it is delayed for longer than any test runs.
const lostDelay = 100 * 24 * time.Hour

func (l *links) delay(p *simnet.Packet) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	from, to := number(p.From)%secondHostOffset, number(p.To)%secondHostOffset
	l.sent[from] += reflect.ValueOf(p).Elem().FieldByName("buf").Len() // simnet doesn't export a packet's size
	if (l.cut != nil && l.cut(from, to)) || (l.loss > 0 && l.random.Float64() < l.loss) {
		return lostDelay
	}
	ms := latencies()[from%5][to%5] + min(20, 3*l.random.ExpFloat64())
	if l.near {
		ms /= 50
	}
	return time.Duration(ms * float64(time.Millisecond))
}

// Near moves all nodes into one region, with a latency of up to about 3 ms.
func (l *links) Near() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.near = true
}

// Lose sets the fraction of packets that are dropped.
func (l *links) Lose(share float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loss = share
}

// Cut drops every packet for which between returns true. Pass nil to end the partition.
func (l *links) Cut(between func(from, to int) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = between
}

// Sent returns how many bytes of UDP payload a node has sent, including dropped packets.
func (l *links) Sent(number int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sent[number]
}

// Seed restarts the generator behind latencies, losses and Random.
func (l *links) Seed(seed uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.random = rand.New(rand.NewPCG(seed, 7))
}

// Random returns a number in [0, 1) from the network's seeded generator.
func (l *links) Random() float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.random.Float64()
}

// secondHostOffset is added to a faulty node's number to get the number of its second host.
const secondHostOffset = 100

func number(a net.Addr) int { return int(netip.MustParseAddrPort(a.String()).Addr().As4()[3]) - 1 }

func listen(number int) multiaddr.Multiaddr {
	return multiaddr.StringCast(fmt.Sprintf("/ip4/1.0.0.%d/udp/8000/quic-v1", number+1))
}

// Run creates a network without starting its nodes, and calls f in a synctest bubble. Afterward it stops the
// nodes and audits the database. Run changes GOMAXPROCS, so it must not be used in parallel tests.
func Run(t *testing.T, nodes int, f func(n *Network)) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))   // golang/go#78156: synctest timers under the race detector
	defer debug.SetGCPercent(debug.SetGCPercent(400)) // the heap is small, so trade memory for speed
	dir, wall := t.TempDir(), time.Now()
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		n := &Network{T: t, dir: dir, Settings: config.Default(), Log: slog.LevelInfo}
		n.Links.Seed(uint64(nodes))
		n.net = &simnet.Simnet{LatencyFunc: n.Links.delay, Logger: slog.New(slog.DiscardHandler)}
		n.net.Start()
		defer n.net.Close()
		n.Settings.Network, n.Settings.DatabaseURL = "sim", "sqlite:"+filepath.Join(dir, "prices.db")
		n.Settings.MinimumSignerCount = roster.SafeQuorum(nodes)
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

// Policy returns the consensus policy that results from the network's settings.
func (n *Network) Policy() consensus.Policy { return node.Policy(n.Settings) }

// UsePreset replaces the network's settings with the onchain preset. It keeps the name, database, roster and quorum.
func (n *Network) UsePreset() {
	n.T.Helper()
	lines, err := config.Preset("onchain")
	n.check(err)
	settings := map[string]string{"GP_NETWORK": n.Settings.Network, "GP_DATABASEURL": n.Settings.DatabaseURL}
	for _, line := range lines {
		name, value, _ := strings.Cut(line, "=")
		settings[name] = value
	}
	c, err := config.Parse(settings)
	n.check(err)
	c.Signers, c.MinimumSignerCount = n.Settings.Signers, n.Settings.MinimumSignerCount
	n.Settings = c
}

// SetPairs replaces the network's pairs with count generated ones.
func (n *Network) SetPairs(count int) {
	n.Settings.Pairs = nil
	for i := range count {
		n.Settings.Pairs = append(n.Settings.Pairs, price.Pair(fmt.Sprintf("P%03d-USD", i)))
	}
}

// newHost creates a libp2p host on the simulated network.
func (n *Network) newHost(number int, key signing.Key, allow func(peer.ID) bool) *gossip.Host {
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

// peers returns the addresses of the nodes that match the filter, or of all nodes if it is nil.
func (n *Network) peers(filter func(number int) bool) []peer.AddrInfo {
	n.T.Helper()
	var list []peer.AddrInfo
	for _, other := range n.Nodes {
		id, err := nodekey.PeerID(other.key)
		n.check(err)
		if filter == nil || filter(other.Number) {
			list = append(list, peer.AddrInfo{ID: id, Addrs: []multiaddr.Multiaddr{listen(other.Number)}})
		}
	}
	return list
}

// StartAll starts every node that isn't running.
func (n *Network) StartAll() {
	n.T.Helper()
	for _, node := range n.Nodes {
		node.Start()
	}
}

// StopAll stops all running nodes concurrently.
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

// CountMessages starts counting messages in Messages. It adds a peer that subscribes but never publishes.
func (n *Network) CountMessages() {
	n.T.Helper()
	key, err := signing.GenerateKey()
	n.check(err)
	h := n.newHost(len(n.Nodes), key, nil)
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

// Pass sleeps for d in virtual time, and lets the nodes finish whatever is due by then. Timers that expire at the
// same instant fire in random order, so a test would otherwise race with the nodes. Only the test's own goroutine
// may call it.
func Pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// NextRound waits until the next round starts, and returns that round. Running nodes have begun its fetch by then.
func (n *Network) NextRound() consensus.Round {
	interval := n.Settings.FetchPriceInterval
	Pass(time.Until(time.Now().Truncate(interval).Add(interval)))
	policy := n.Policy()
	return policy.RoundAt(time.Now())
}
