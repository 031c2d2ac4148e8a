package gossip_test

import (
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	golog "github.com/ipfs/go-log/v2"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/gologshim"
	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/gossip-price/gossip-price/gossip"
)

func TestEachMessageIsCountedUnderOneOutcome(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		n := start(t, sim.host(1), gossip.Config{Topics: []gossip.TopicConfig{{Name: reports, MaxBytes: 64}}})
		a := newAttacker(t, sim.host(2), n, true)
		authored, foreign, none := messages("authored"), messages("a", "b"), "/none"
		authored.Publish[0].Seqno = []byte{1}
		foreign.Publish[0].Topic, foreign.Publish[1].Topic = &none, nil
		if err := a.send(messages("one", "two", "one"), messages("three", "old1"), messages("two"), messages("bad1", "old2"),
			authored, foreign, messages(strings.Repeat("x", 65))); err != nil {
			t.Fatal(err)
		}
		advance(time.Second)
		want := gossip.Counts{
			Received: 12, Accepted: 3, Duplicate: 2, Ignored: 2, Rejected: 1, Authored: 1, Foreign: 2, Oversize: 1,
		}
		if got := n.Counts(); got != want {
			t.Errorf("got  %+v\nwant %+v", got, want)
		}
	})
}

// At startup, a peer's subscription often arrives before this node has a stream to it.
func TestPeerWithoutStreamIsNotCountedAsFullQueue(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		n := start(t, sim.host(1), gossip.Config{})
		subscription := &pb.RPC{Subscriptions: []*pb.RPC_SubOpts{{Subscribe: new(true), Topicid: new(reports)}}}
		if err := newAttacker(t, sim.host(2), n, false).send(subscription); err != nil {
			t.Fatal(err)
		}
		start(t, sim.host(3), n.via())
		advance(time.Second)
		n.publish(t, "early")
		advance(time.Second)
		if got := n.Counts().Outbound; got != 0 {
			t.Errorf("Outbound = %d, want 0", got)
		}
	})
}

// A peer that accepts no gossip stream must not join the mesh, because gossipsub would never remove it.
func TestMeshesCountOnlyConnectedGossipPeers(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, func(sim *simNetwork) {
		t := sim.t
		a := start(t, sim.host(1), gossip.Config{})
		topic, deaf := reports, newAttacker(t, sim.host(4), a, false)
		if err := deaf.send(&pb.RPC{Control: &pb.ControlMessage{Graft: []*pb.ControlGraft{{TopicID: &topic}}}}); err != nil {
			t.Fatal(err)
		}
		b, c := start(t, sim.host(2), a.via()), start(t, sim.host(3), a.via())
		advance(5 * time.Second)
		if got := a.Meshes(); len(got) != 1 || got[reports] != 2 {
			t.Errorf("meshes %v, want 2 peers", got)
		}
		b.stop()
		c.stop()
		advance(time.Second)
		if got := a.Meshes(); len(got) != 1 || got[reports] != 0 {
			t.Errorf("meshes %v, want no peer", got)
		}
	})
}

// A host registers its metrics in the given registry or not at all. Two hosts in one process can each have their
// own registry.
func TestHostMetricsUseOnlyGivenRegistry(t *testing.T) { //nolint:paralleltest // libp2p counts all hosts of the process together
	first, second := prometheus.NewRegistry(), prometheus.NewRegistry()
	connect := func(a, b gossip.HostConfig) {
		t.Helper()
		a.Listen, b.Listen = loopback(), loopback()
		from, to := newHost(t, a), newHost(t, b)
		if err := from.Connect(t.Context(), peer.AddrInfo{ID: to.ID(), Addrs: to.Addrs()}); err != nil {
			t.Fatal(err)
		}
	}
	opened := func(r *prometheus.Registry) string {
		families, err := r.Gather()
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(families, func(f *dto.MetricFamily) bool { return f.GetName() == "libp2p_swarm_connections_opened_total" })
		if i < 0 {
			t.Fatal("libp2p_swarm_connections_opened_total is missing from the registry")
		}
		return families[i].String()
	}
	connect(gossip.HostConfig{Metrics: first}, gossip.HostConfig{Metrics: second})
	before := opened(first)
	opened(second)
	connect(gossip.HostConfig{}, gossip.HostConfig{})
	if after := opened(first); after != before {
		t.Errorf("connections = %s, want %s: hosts without a registry must not be counted", after, before)
	}
}

// This test changes process-wide state, so it runs alone and silences both libraries' logs at the end.
func TestRouteLogsForwardsOnlyLibraryErrors(t *testing.T) { //nolint:paralleltest // process-wide state
	var out logBuffer
	gossip.RouteLogs(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelDebug}))
	defer gossip.RouteLogs(slog.DiscardHandler)

	p2p, kad := gologshim.Logger("test-p2p"), golog.Logger("test-kad")
	p2p.Debug("p2p debug")
	p2p.Warn("p2p warn")
	p2p.With("n", 1).WithGroup("g").Error("p2p error", "n", 2)
	kad.Warnw("kad warn")
	kad.With("peer", "me").Errorw("kad error", "err", errors.New("broken"))

	got := out.String()
	for _, want := range []string{"p2p error", "logger=test-p2p", "g.n=2", "kad error", "test-kad", "me", "broken"} {
		if !strings.Contains(got, want) {
			t.Errorf("%q is missing:\n%s", want, got)
		}
	}
	if strings.Count(got, "\n") != 2 {
		t.Errorf("want only the 2 error lines, got:\n%s", got)
	}
}
