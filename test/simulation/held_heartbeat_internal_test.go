//go:build slow

package simulation

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/forge"
)

// All honest clocks are exact. The fourth member answers status requests too slowly, so the sender retries with a
// new heartbeat. If the fourth member gets a heartbeat that wasn't gossiped, it forwards it six seconds late.
// Its own clock is six seconds behind, and its reports leave out node 0. No honest node's clock check may notice.
func TestHeldHeartbeatDoesNotBlameHonestClocks(t *testing.T) { //nolint:paralleltest // see Run
	Run(t, 4, func(n *Network) {
		n.Settings.FetchPriceInterval, n.Log = time.Minute, slog.LevelError
		n.Nodes[3].Behaviour = Dead
		n.StartAll()
		defer startHolder(n, n.Nodes[3])()
		Pass(2 * time.Minute)
		seconds := map[health.State]int{}
		for range 30 * 60 {
			Pass(time.Second)
			for _, c := range n.Nodes[0].Checks() {
				if c.Name == "clock" {
					if seconds[c.State]++; seconds[c.State] == 1 {
						n.T.Logf("%s: %s (%d failing checks)", c.State, c.Detail, len(n.Nodes[0].Ready()))
					}
				}
			}
		}
		if len(seconds) != 1 || seconds[health.OK] == 0 {
			n.T.Errorf("seconds in each state of node 0's clock check: got %v, want only %s", seconds, health.OK)
		}
	})
}

// startHolder runs the faulty member that holds heartbeats back.
func startHolder(n *Network, member *Node) (stop func()) {
	const late = 6 * time.Second
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	var gossiped sync.Map
	f := &faultyNode{
		Node: member, forge: forge.New(n.T, n.Settings.Network), engine: consensus.NewEngine(n.Policy(), member.key),
		sides: make([]*gossip.Network, 1), ready: make(chan struct{}, 1),
	}
	serve := func(_ context.Context, _ peer.ID, data []byte) ([]byte, error) {
		global.Wait(ctx, 500*time.Millisecond)
		if _, known := gossiped.Load(string(data)); known {
			global.Wait(ctx, 1700*time.Millisecond)
		} else if h, err := consensus.ReadHeartbeat(signing.NewDomain(n.Settings.Network), data); err == nil {
			running.Go(func() {
				if global.Wait(ctx, time.Until(h.Clock.Add(late))) {
					f.publishToAll("heartbeats", data)
				}
			})
		}
		return nil, nil
	}
	size := consensus.WireSize(consensus.MaxHeartbeat)
	host := n.newHost(member.Number, member.key, nil)
	var err error
	f.sides[0], err = gossip.New(host, gossip.Config{
		Network: n.Settings.Network, Known: n.peers(func(i int) bool { return i != member.Number }), Static: true,
		Serve: []gossip.ServeConfig{{
			Protocol: global.Topic(n.Settings.Network, "status"), MaxRequest: size, MaxResponse: size, Handler: serve,
		}},
		Topics: []gossip.TopicConfig{
			f.topic("observations", consensus.MaxObservation, f.engine.ReceiveObservation),
			f.topic("reports", consensus.MaxReport, f.engine.ReceiveReport),
			f.topic("attestations", consensus.MaxAttestation, f.engine.ReceiveAttestation),
			f.topic("heartbeats", consensus.MaxHeartbeat, func(_ time.Time, data []byte) error {
				gossiped.Store(string(data), true)
				return consensus.ErrIgnored
			}),
		},
	})
	n.check(err)
	running.Go(func() { _ = f.sides[0].Run(ctx) })
	running.Go(func() { f.observe(ctx) })
	running.Go(func() {
		status := &wire.Status{Start: uint64(f.Now().Add(-time.Hour).UnixMilli())}
		for global.Wait(ctx, 15*time.Second) {
			f.publishToAll("heartbeats", f.forge.Heartbeat(f.key, f.Now().Add(-late), status))
		}
	})
	running.Go(func() {
		for global.Wait(ctx, 100*time.Millisecond) {
			step, _ := f.engine.Step(f.Now(), false)
			for _, report := range step.Reports {
				f.publishToAll("reports", f.conflictingReport(report))
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
		n.check(f.sides[0].Close())
		n.check(host.Close())
	}
}
