package gossip_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	"go.uber.org/goleak"

	"github.com/gossip-price/gossip-price/gossip"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	// timeout limits each wait on real sockets. A normal run takes a tenth of it.
	timeout = 20 * time.Second
	reports = "/gossip-price/2/test/reports"
)

func newKey(t *testing.T) crypto.PrivKey {
	t.Helper()
	var secret [32]byte
	if _, err := rand.Read(secret[:]); err != nil {
		t.Fatal(err)
	}
	key, err := gossip.IdentityKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func idOf(t *testing.T, key crypto.PrivKey) peer.ID {
	t.Helper()
	id, err := peer.IDFromPrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return id
}

func addrs(texts ...string) (out []multiaddr.Multiaddr) {
	for _, text := range texts {
		out = append(out, multiaddr.StringCast(text))
	}
	return out
}

func loopback() []multiaddr.Multiaddr { return addrs("/ip4/127.0.0.1/tcp/0") }

// inbox is a validator that records when it first saw each message. It rejects messages that start with "bad", and
// ignores repeats and those that start with "old".
type inbox struct {
	mu    sync.Mutex
	first map[string]time.Time
	times map[string]int
}

func (b *inbox) validate(data []byte) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.times == nil {
		b.first, b.times = make(map[string]time.Time), make(map[string]int)
	}
	text := string(data)
	b.times[text]++
	if b.times[text] == 1 {
		b.first[text] = time.Now()
	}
	switch {
	case strings.HasPrefix(text, "bad"):
		return gossip.ErrInvalid
	case strings.HasPrefix(text, "old") || b.times[text] > 1:
		return errors.New("old")
	default:
		return nil
	}
}

func (b *inbox) count(data string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.times[data]
}

func (b *inbox) received(data string) time.Time {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.first[data]
}

// testNode is a running host and network.
type testNode struct {
	*gossip.Network
	host  *gossip.Host
	inbox *inbox
	log   *logBuffer
	stop  func()
}

func (n *testNode) info() peer.AddrInfo {
	return peer.AddrInfo{ID: n.host.ID(), Addrs: n.host.Addrs()}
}

// via returns a configuration with this node as the only bootstrap node.
func (n *testNode) via() gossip.Config {
	return gossip.Config{Bootstrap: []peer.AddrInfo{n.info()}}
}

// start runs a node until the test ends or stop is called. By default, the node listens on a free port and joins
// the reports topic with a 1 KiB message limit. An empty, non-nil topic list makes it a bootstrap node.
func start(t *testing.T, hc gossip.HostConfig, nc gossip.Config) *testNode {
	t.Helper()
	node := &testNode{inbox: &inbox{}, log: &logBuffer{}}
	if hc.Key == nil {
		hc.Key = newKey(t)
	}
	if hc.Listen == nil {
		hc.Listen = loopback()
	}
	nc.Network = cmp.Or(nc.Network, "test")
	nc.Log = slog.New(slog.NewTextHandler(node.log, nil))
	if nc.Topics == nil {
		nc.Topics = []gossip.TopicConfig{{Name: reports, MaxBytes: 1024}}
	}
	for i := range nc.Topics {
		if nc.Topics[i].Validate == nil {
			nc.Topics[i].Validate = node.inbox.validate
		}
	}
	var err error
	if node.host, err = gossip.NewHost(hc); err != nil {
		t.Fatal(err)
	}
	if len(hc.Options) > 0 { // a simulated transport, so this runs in a synctest bubble
		synctest.Wait()
	}
	if node.Network, err = gossip.New(node.host, nc); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ran := make(chan error, 1)
	go func() { ran <- node.Run(ctx) }()
	node.stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ran; err != nil {
			t.Errorf("run: %v", err)
		}
		if err := node.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
		if err := node.host.Close(); err != nil {
			t.Errorf("close host: %v", err)
		}
	})
	t.Cleanup(node.stop)
	return node
}

// startBootstrap runs a node without topics.
func startBootstrap(t *testing.T, hc gossip.HostConfig, nc gossip.Config) *testNode {
	t.Helper()
	nc.Topics = []gossip.TopicConfig{}
	return start(t, hc, nc)
}

// newHost starts a host with a new key and no network.
func newHost(t *testing.T, hc gossip.HostConfig) *gossip.Host {
	t.Helper()
	hc.Key = newKey(t)
	h, err := gossip.NewHost(hc)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = h.Close() })
	return h
}

// eventually polls until ok returns true, in virtual time if the test uses it.
func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	deadline := time.After(timeout)
	for !ok() {
		select {
		case <-ticker.C:
		case <-deadline:
			t.Fatalf("timed out after %v waiting for: %s", timeout, what)
		}
	}
}

func (n *testNode) publish(t *testing.T, data string) {
	t.Helper()
	if err := n.Topic(reports).Publish(t.Context(), []byte(data)); err != nil {
		t.Fatal(err)
	}
}

// meshed reports whether every node sees all the others in the topic.
func meshed(nodes ...*testNode) func() bool {
	return func() bool {
		for _, n := range nodes {
			if n.Topic(reports).Peers() != len(nodes)-1 {
				return false
			}
		}
		return true
	}
}

// received reports whether every node has received the message.
func received(data string, nodes ...*testNode) func() bool {
	return func() bool {
		for _, n := range nodes {
			if n.inbox.count(data) == 0 {
				return false
			}
		}
		return true
	}
}

// logBuffer is a bytes.Buffer that is safe for concurrent use.
type logBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
