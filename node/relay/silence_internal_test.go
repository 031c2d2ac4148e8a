package relay

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/test/message"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	nodesSilent    = "nodes have stopped sending prices"
	nodesNotSilent = "nodes are no longer silent"
)

func (r *running) expectSilence(when string, gauge float64, warnings, recoveries int) {
	r.world.t.Helper()
	if got := r.gauge("nodes_silent"); got != gauge {
		r.world.t.Errorf("%s: nodes_silent gauge = %v, want %v", when, got, gauge)
	}
	if r.log.count(nodesSilent) != warnings || r.log.count(nodesNotSilent) != recoveries {
		r.world.t.Errorf("%s: want %d warnings about silence and %d recoveries:\n%s", when, warnings, recoveries, r.log)
	}
}

func TestSilenceIsLoggedAndExportedWhileTheRelayStaysReady(t *testing.T) {
	t.Parallel()
	with(t, func(w *world) {
		r := w.startReady()
		w.skip(testMaxAge*time.Second - settle)
		r.expectSilence("at maxAge", 0, 0, 0)

		w.skip(3 * haltInterval)
		r.expectSilence("after maxAge", 1, 1, 0)
		if !message.Mentions(r.log.String(), "WARN…"+nodesSilent+"…ETH-USD…GP_RELAYNODES") {
			t.Errorf("want a warning with the pair and a remedy:\n%s", r.log)
		}
		w.skip(5 * time.Minute)
		r.expectSilence("five minutes later", 1, 1, 0)
		r.expectReady("within GP_RELAYHEARTBEAT")

		w.deliver("3000", r)
		r.expectSilence("after the next price", 0, 1, 1)
	})
}

// A relay that starts during a weekend gets Friday's price before it hears of the halt.
func TestOldPriceIsNotSilenceUntilTheNodesHaveBeenQueried(t *testing.T) {
	t.Parallel()
	r, _ := relayWithOldPrice(t)
	if got := r.pairsWhere(r.isSilent); len(got) > 0 {
		t.Errorf("silent pairs = %v, want none", got)
	}
}

func TestNodesCanExplainAPriceOlderThanMaxAge(t *testing.T) {
	t.Parallel()
	type nodes = []*pairReport
	var (
		quiet  = &pairReport{}
		halted = &pairReport{stale: true, halted: true}
		frozen = &pairReport{stale: true}
		ahead  = &pairReport{newer: time.Minute}
		down   *pairReport
	)
	for name, test := range map[string]struct {
		nodes  nodes
		silent bool
	}{
		"quiet pair":                        {nodes{quiet}, false},
		"quiet pair, one of two nodes down": {nodes{quiet, down}, false},
		"halt":                              {nodes{halted}, false},
		"halt, one of two nodes down":       {nodes{halted, down}, false},
		"frozen node":                       {nodes{frozen}, true},
		"stream misses a newer price":       {nodes{ahead}, true},
		"node down":                         {nodes{down}, true},
		"only one of three says quiet":      {nodes{quiet, frozen, frozen}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, round := relayWithOldPrice(t)
			var clients []*api.Client
			for _, report := range test.nodes {
				clients = append(clients, report.serve(t, round))
			}
			r.queryLatePairs(t.Context(), clients)
			if got := r.isSilent(new(r.snapshot()), 0, time.Now()); got != test.silent {
				t.Errorf("silent = %t, want %t", got, test.silent)
			}
			if !r.isMissed(new(r.snapshot()), 0, time.Now()) {
				t.Error("the chain check doesn't warn, want it to whatever the nodes say about the old price")
			}
		})
	}
}

func TestConfirmationOutlastsARestartButNotAStalePrice(t *testing.T) {
	t.Parallel()
	r, round := relayWithOldPrice(t)
	r.queryLatePairs(t.Context(), []*api.Client{new(pairReport).serve(t, round)})
	r.queryLatePairs(t.Context(), []*api.Client{(*pairReport)(nil).serve(t, round)})
	if r.isSilent(new(r.snapshot()), 0, time.Now()) {
		t.Error("the pair is silent right after a node has confirmed its price, want it excused")
	}
	r.queryLatePairs(t.Context(), []*api.Client{(&pairReport{stale: true}).serve(t, round)})
	if !r.isSilent(new(r.snapshot()), 0, time.Now()) {
		t.Error("the pair is excused although the node calls its price stale, want it silent")
	}
}

// relayWithOldPrice returns a relay that isn't running. Its only price is half an hour old, and maxAge is a minute.
func relayWithOldPrice(t *testing.T) (r *Relay, round time.Time) {
	t.Helper()
	r = newOffline(Options{
		Relay: config.Relay{Pairs: []price.Pair{"ETH-USD"}, Heartbeat: time.Hour},
		Log:   slog.New(slog.DiscardHandler), Metrics: prometheus.NewRegistry(),
	})
	settings := contracts.Settings{Terms: []contracts.Term{{Term: parseTerm(t, "3abcd")}}, MaxAge: time.Minute}
	r.lanes[0].pretendSettings(settings)
	round = time.Now().Add(-30 * time.Minute).Truncate(time.Second)
	certificate := storetest.NewNetwork(t, "test", 1, 1).Certify(t, consensus.Round(round.Unix()), 3000, "ETH-USD")
	if err := r.receive(t.Context(), "node", signedBy(t, certificate.Row("test", "ETH-USD"), "abc")); err != nil {
		t.Fatal(err)
	}
	return r, round
}

// pairReport is what a node says about ETH-USD in /v1/pairs. A nil report is a node that is down.
type pairReport struct {
	newer         time.Duration // than the relay's price
	stale, halted bool
}

func (p *pairReport) serve(t *testing.T, round time.Time) *api.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if p == nil {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(api.Pairs{Pairs: []api.Pair{{
			Pair: "ETH-USD", RoundTime: consensus.Time{Time: round.Add(p.newer)}, Stale: &p.stale, Halted: p.halted,
		}}})
	}))
	t.Cleanup(server.Close)
	return api.NewClient(server.URL)
}
