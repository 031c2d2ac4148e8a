//go:build !race

// These tests share the crash test's network, which is too slow for the race detector.

package relay

import (
	"fmt"
	"math"
	"math/big"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/admin"
	"github.com/gossip-price/gossip-price/node/watch"
	"github.com/gossip-price/gossip-price/test/crises"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

// watch runs a watcher with the default limits.
func (w *world) watch(settings config.Config, exchanges http.RoundTripper, rpc *fakeRPC) *watch.Watcher {
	market := fetch.Market(settings, time.Now, nil).Config
	market.Transport = exchanges
	pushing, err := settings.ParsePushing(func(string) string { return "" })
	w.check(err)
	watcher := watch.New(watch.Options{
		Policy: node.Policy(settings), Relay: pushing, Market: source.New(market), Contract: signing.Address(w.address),
		Chain: admin.Reader{RPC: testURL, Connections: []evmrpc.Connection{rpc.connection()}},
	})
	go watcher.Run(w.t.Context(), func(*watch.Report) bool { return true })
	return watcher
}

// complaints returns the checks that aren't ok.
func complaints(w *watch.Watcher) (text string) {
	for _, c := range w.Checks() {
		if c.State != health.OK {
			text += fmt.Sprintf("%s %s: %s. ", c.Name, c.State, c.Detail)
		}
	}
	return text
}

// venue is a set of exchanges whose price a test can change.
type venue struct {
	price atomic.Pointer[func() float64]
}

func (v *venue) set(price func() float64) { v.price.Store(&price) }

func (v *venue) exchanges() *crises.Exchanges {
	v.set(steady(4000))
	return &crises.Exchanges{
		Coins:   []string{"ETH"},
		Latency: func(string) time.Duration { return 200 * time.Millisecond },
		Book:    func(string) crises.Book { return crises.Book{Price: (*v.price.Load())()} },
	}
}

func steady(usd float64) func() float64 { return func() float64 { return usd } }

// watched is a network of four nodes with a relay and a watcher.
type watched struct {
	*feeMarket
	relay         *running
	nodes, market venue // what the nodes and the watcher see
	rpc           *fakeRPC
}

func (w *watched) send(function string, arguments ...any) {
	_, err := w.contract.Transact(w.owner, function, arguments...)
	w.check(err)
}

func TestWatcherReportsEachFaultWithinAMinute(t *testing.T) { //nolint:paralleltest // simulation.Run changes GOMAXPROCS
	skip.UnlessSlow(t)
	for name, c := range map[string]struct { //nolint:paralleltest // as above
		cause func(*watched)
		want  string
	}{
		"a stopped relay in a falling market": {func(w *watched) {
			w.relay.stop()
			start := time.Now()
			falling := func() float64 { return 4000 * math.Pow(0.9, time.Since(start).Minutes()) }
			w.nodes.set(falling)
			w.market.set(falling)
		}, "prices failing: ETH-USD…too far"},
		"a wrong price":    {func(w *watched) { w.nodes.set(steady(4100)) }, "prices failing: ETH-USD…4100…4000…too far"},
		"a pause":          {func(w *watched) { w.send("pause", "ETH-USD") }, "prices failing: ETH-USD…paused"},
		"a stalled chain":  {func(w *watched) { w.stalled.Store(true) }, "chain failing: stalled"},
		"replaced signers": {func(w *watched) { w.configure("2ab") }, "signers failing: the contract differs from the roster"},
		"a new guardian":   {func(w *watched) { w.send("setGuardian", w.owner.From) }, "owner warning"},
		"a failing RPC":    {func(w *watched) { w.rpc.set(reject("no")) }, "chain failing: can't tell…prices failing: can't tell"},
		"a hanging RPC":    {func(w *watched) { w.rpc.set(slow(time.Hour)) }, "chain failing: can't tell"},
		"failing sources":  {func(w *watched) { w.market.set(steady(0)) }, "prices failing: can't tell…no market price"},
	} {
		t.Run(name, func(t *testing.T) {
			w := &watched{feeMarket: newFeeMarket(t, calmBaseFee)}
			simulation.Run(t, 4, func(n *simulation.Network) {
				w.openFor(n, 2*time.Second)
				n.Exchanges, w.relay, w.rpc = w.nodes.exchanges(), w.start(), w.newRPC()
				n.StartAll()
				watcher := w.watch(n.Settings, w.market.exchanges(), w.rpc)
				step := func() {
					if events := n.Nodes[0].Events(node.Certified); len(events) > 0 {
						w.relay.give(events[len(events)-1].Certificate.Row("test", "ETH-USD"))
					}
					w.wait(time.Second)
				}
				for range 120 {
					step()
				}
				if found := complaints(watcher); found != "" {
					n.T.Fatalf("before the fault, the watcher says %s", found)
				}
				start := time.Now()
				for c.cause(w); !message.Mentions(complaints(watcher), c.want); step() {
					if time.Since(start) > time.Minute {
						n.T.Fatalf("after a minute, the watcher says %q, want %q", complaints(watcher), c.want)
					}
				}
				n.T.Logf("after %s: %s", time.Since(start), complaints(watcher))
			})
		})
	}
}

// runCrash fails the test if one of its watchers complains.
func TestWatcherStaysQuietInACrashWithANodeDown(t *testing.T) { //nolint:paralleltest // simulation.Run changes GOMAXPROCS
	skip.UnlessSlow(t)
	m := newFeeMarket(t, calmBaseFee)
	simulation.Run(t, 4, func(n *simulation.Network) {
		m.openFor(n, 2*time.Second)
		n.Nodes[3].Behaviour = simulation.Dead
		limits := func(o *Options) { o.MaxFee, o.MaxSpend = 300*gwei, big.NewInt(5*params.Ether) }
		m.runCrash(n, []*running{m.start(limits), m.start(limits, m.secondPayer)})
	})
}
