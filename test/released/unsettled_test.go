package released_test

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

// unsettledFile is the name of the unsettled file in a node's data directory.
const unsettledFile = cluster.Network + ".unsettled.json"

// A node silently treats an unreadable file as a crash, and a field that it misses could make a price final too early
// (rule 7.6). The node signs nothing here, so it can know the rounds only from the file. It must list them in its
// statement, remove the file while it runs, and save all of it again when it stops.
func TestNodeStatesRoundsOfReleasedUnsettledFile(t *testing.T) {
	t.Parallel()
	forEachReleaseSince(t, eighthRelease, func(t *testing.T, r release) {
		dir, released := r.copyOf(t, "unsettled"), r.read(t, "unsettled/"+unsettledFile)
		want, keys := unsettledOf(t, released), forge.Keys(t, 5)[1:]
		n, stop := startIdleNode(t, dir, keys)

		if got := requestStatement(t, n, keys[1]).GetUnsettled(); !slices.Equal(got, want) {
			t.Errorf("the first and last rounds of the unsettled ranges are\n%v\nwant\n%v", got, want)
		}
		if _, err := os.Stat(filepath.Join(dir, unsettledFile)); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("got error %v for %s, want the running node to have removed it", err, unsettledFile)
		}
		stop()
		checkFields(t, released, []byte(readFile(t, dir, unsettledFile)))
	})
}

// unsettledOf returns the first and last round of each range in a released unsettled file. It ends the test unless
// the file has every kind of range.
func unsettledOf(t *testing.T, file []byte) (bounds []uint64) {
	t.Helper()
	var state struct {
		Since   uint64
		Entries []struct {
			First, Last uint64
			Pairs       []string
		}
	}
	if err := json.Unmarshal(file, &state); err != nil {
		t.Fatal(err)
	}
	bounds = []uint64{0, state.Since - 1}
	var hasMerged, hasPairs bool
	for _, e := range state.Entries {
		bounds = append(bounds, e.First, e.Last)
		hasMerged, hasPairs = hasMerged || e.First < e.Last, hasPairs || len(e.Pairs) > 0
	}
	if state.Since == 0 || !hasMerged || !hasPairs {
		t.Fatalf("the recorded file is %s, want Since, a merged entry, and an entry with pairs", file)
	}
	return bounds
}

// noPrices is a source that never finds a price.
type noPrices struct{}

func (noPrices) Fetch(context.Context, []price.Pair, func(price.Quote)) error { return nil }

// startIdleNode runs the first member in this process, without prices or peers, until stop is called or the test ends.
func startIdleNode(t *testing.T, dataDir string, members []signing.Key) (_ *node.Node, stop func()) {
	t.Helper()
	cfg := config.Default()
	cfg.Network, cfg.DataDir = cluster.Network, dataDir
	cfg.PrivateKey, cfg.Signers = members[0], forge.Addresses(members)
	cfg.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	n, err := node.New(t.Context(), cfg, node.Parts{Log: slog.New(slog.DiscardHandler), Now: time.Now, Source: noPrices{}})
	if err != nil {
		t.Fatal(err)
	}
	return n, runInBackground(t, n.Run)
}

// runInBackground calls run, and cancels its context and waits for it when stop is called or the test ends.
func runInBackground(t *testing.T, run func(context.Context) error) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := run(ctx); err != nil {
			t.Error(err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

// requestStatement sends a catch-up request to a node as another member, and returns the response.
func requestStatement(t *testing.T, n *node.Node, member signing.Key) *wire.Found {
	t.Helper()
	identity, err := gossip.IdentityKey(member.Secret())
	if err != nil {
		t.Fatal(err)
	}
	host, err := gossip.NewHost(gossip.HostConfig{
		Key: identity, Listen: []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = host.Close() })
	protocol := global.Topic(cluster.Network, "sync")
	reject := func(context.Context, peer.ID, []byte) ([]byte, error) { return nil, errors.ErrUnsupported }
	network, err := gossip.New(host, gossip.Config{
		Network: cluster.Network, Static: true, Known: []peer.AddrInfo{{ID: n.Host().ID(), Addrs: n.Host().Addrs()}},
		Serve: []gossip.ServeConfig{{Protocol: protocol, MaxRequest: 1 << 20, MaxResponse: 8 << 20, Handler: reject}},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = network.Close() })
	runInBackground(t, network.Run)

	policy := n.Policy()
	round := policy.RoundAt(time.Now())
	want, err := policy.NewWantByCertificates(round, round, func(func(consensus.Round, []price.Pair) bool) {})
	if err != nil {
		t.Fatal(err)
	}
	var response []byte
	cluster.Eventually(t, time.Minute, "the node responds to a catch-up request", func() bool {
		response, err = network.Request(t.Context(), n.Host().ID(), protocol, want)
		return err == nil
	})
	found := new(wire.Found)
	if err := consensus.Decode(response, found, consensus.MaxFound); err != nil {
		t.Fatal(err)
	}
	return found
}
