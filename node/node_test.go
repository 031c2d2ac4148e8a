package node_test

import (
	"bytes"
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// network is a simulated network with 2-minute rounds and a quorum of at most 3.
type network struct{ *simulation.Network }

func simulate(t *testing.T, nodes int, f func(t *testing.T, n network)) {
	t.Helper()
	simulation.Run(t, nodes, func(n *simulation.Network) {
		n.Settings.FetchPriceInterval, n.Settings.MinimumSignerCount = 2*time.Minute, min(nodes, 3)
		f(n.T, network{n})
	})
}

// wantRows checks the number of rows in the database. The simulation checks that no round has duplicates.
func (n network) wantRows(rounds int) {
	n.T.Helper()
	if rows := n.Rows(); len(rows) != rounds {
		n.T.Errorf("%d rows, want %d", len(rows), rounds)
	}
}

// certificates returns the certificates that a node has announced since its first start.
func certificates(n *simulation.Node) (list []*consensus.Certificate) {
	for _, e := range n.Events(node.Certified) {
		list = append(list, e.Certificate)
	}
	return list
}

// wantCertificates checks that a node has announced one certificate for each of the given number of rounds.
func wantCertificates(t *testing.T, n *simulation.Node, rounds int) {
	t.Helper()
	seen := map[consensus.Round]bool{}
	list := certificates(n)
	for _, c := range list {
		seen[c.Round] = true
	}
	if len(list) != rounds || len(seen) != rounds {
		t.Errorf("node %d: %d certificates of %d rounds, want one for each of %d", n.Number, len(list), len(seen), rounds)
	}
}

// exec runs an SQL statement as the database owner.
func (n network) exec(statement string) {
	n.T.Helper()
	db, err := sql.Open("sqlite", "file:"+strings.TrimPrefix(n.Settings.DatabaseURL, "sqlite:")+"?_pragma=busy_timeout(5000)")
	check(n.T, err)
	defer db.Close()
	_, err = db.ExecContext(n.T.Context(), statement)
	check(n.T, err)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pass(d time.Duration) { simulation.Pass(d) }

func TestNetworkStoresOneRowPerPairAndRound(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 4, func(t *testing.T, s network) {
		s.StartAll()
		for range 3 {
			s.NextRound()
		}
		pass(90 * time.Second) // long enough to settle and store
		s.wantRows(4)
		for _, n := range s.Nodes {
			wantCertificates(t, n, 4)
			if problems := n.Network().Problems; len(problems) > 0 {
				t.Errorf("node %d: problems = %v, want none", n.Number, problems)
			}
			latest, err := n.Latest("")
			if err != nil || latest.Signers < 3 || latest.Observers != 4 || latest.Stale || !latest.Stored {
				t.Errorf("node %d: Latest = %+v, %v; want a fresh, stored price with 4 observers and at least 3 signers",
					n.Number, latest, err)
			}
			last := certificates(n)[3]
			if took := last.Completed.Sub(last.Round.Start()); took > time.Second {
				t.Errorf("node %d: quorum took %s, want at most 1s", n.Number, took)
			}
		}
	})
}

// One node is stopped and another is partitioned. Both fetch the certificates that they missed.
func TestNodesCatchUpOnMissedRounds(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 5, func(t *testing.T, s network) {
		s.StartAll()
		s.NextRound()
		pass(10 * time.Second)
		s.Nodes[0].Stop()
		s.Links.Cut(func(from, to int) bool { return from == 1 || to == 1 })
		s.NextRound()
		s.NextRound()
		pass(10 * time.Second)
		s.Nodes[0].Start()
		s.Links.Cut(nil)
		pass(5 * time.Second)
		wantCertificates(t, s.Nodes[0], 4)
		pass(3*time.Minute + 10*time.Second)
		for _, n := range s.Nodes {
			wantCertificates(t, n, 5)
		}
		s.wantRows(5)
		rounds, err := s.Nodes[0].Rounds(t.Context(), history.Query{})
		check(t, err)
		for _, r := range rounds {
			if r.Prices[0].State != history.Stored {
				t.Errorf("round %s: got %+v, want a stored price", r.RoundTime.Format(time.TimeOnly), r.Prices[0])
			}
		}
	})
}

func TestLateQuorumSignsInLaterAttempt(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 4, func(_ *testing.T, s network) {
		var available atomic.Bool
		s.Feed = func(node int, _ consensus.Round, _ price.Pair) string {
			return map[bool]string{true: "3280.5"}[node < 2 || available.Load()]
		}
		s.NextRound()
		for _, n := range s.Nodes[:3] {
			n.Start()
		}
		pass(40 * time.Second)
		wantCertificates(t, s.Nodes[0], 0)
		available.Store(true)
		pass(40 * time.Second)
		for _, n := range s.Nodes[:3] {
			wantCertificates(t, n, 1)
		}
	})
}

// Nodes with wrong clocks sign nothing until their clocks are corrected. A clock without a battery starts in 1970.
func TestNodesRejoinOnceTheirClocksAreCorrected(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 5, func(t *testing.T, s network) {
		s.Nodes[3].Ahead.Store(int64(time.Hour))
		s.Nodes[4].Ahead.Store(int64(-time.Since(time.Unix(60, 0))))
		s.StartAll()
		s.NextRound()
		pass(time.Minute)
		wantCertificates(t, s.Nodes[0], 2)
		observers := func() int { return len(certificates(s.Nodes[0])[len(certificates(s.Nodes[0]))-1].Observations) }
		if observers() != 3 {
			t.Errorf("%d observations with two wrong clocks among five nodes, want 3", observers())
		}
		s.Nodes[3].Ahead.Store(0)
		s.Nodes[4].Ahead.Store(0)
		s.NextRound()
		s.NextRound()
		pass(time.Second)
		if observers() != 5 {
			t.Errorf("%d observations after the clocks were corrected, want 5", observers())
		}
	})
}

// A single node with a quorum of 1 signs prices, and serves them from memory, the journal and the database.
func TestSingleNodeServesPricesBeforeAndAfterStoring(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 1, func(t *testing.T, s network) {
		n := s.Nodes[0]
		n.Start()
		pass(time.Second)
		latest, err := n.Latest("ETH-USD")
		check(t, err)
		wantServed := func(stored bool) {
			t.Helper()
			row, available, err := n.Price(t.Context(), latest.Proof.ID)
			if err != nil || available != stored || row.ID != latest.Proof.ID || row.Price != latest.Price {
				t.Errorf("Price = %+v, stored %t, %v; want the latest price, stored %t", row, available, err, stored)
			}
			rounds, err := n.Rounds(t.Context(), history.Query{ID: latest.Proof.ID[:]})
			if err != nil || len(rounds) != 1 || (rounds[0].Prices[0].State == history.Stored) != stored {
				t.Errorf("Rounds = %+v, %v; want one round, stored %t", rounds, err, stored)
			}
		}
		wantServed(false)
		if row, err := n.PriceAt(t.Context(), "ETH-USD", time.Now()); err != nil || row.ID != latest.Proof.ID {
			t.Errorf("PriceAt before the first row = %s, %v; want the pending price %s", row.ID, err, latest.Proof.ID)
		}
		// A non-member stores a different price first. The node must not serve it.
		strangers := storetest.NewNetwork(t, s.Settings.Network, 1, 1)
		prices, err := store.Open(t.Context(), s.Settings.DatabaseURL)
		check(t, err)
		defer prices.Close()
		round := consensus.Round(latest.RoundTime.Unix())
		for i := range consensus.Round(20) { // including future rounds
			_, err = prices.Insert(t.Context(), storetest.Rows(strangers.Certify(t, round+i, 1), s.Settings.Network))
			check(t, err)
		}
		pass(90 * time.Second)
		wantServed(true)
		for range 40 { // more rounds than a node loads at startup
			s.NextRound()
		}
		n.Stop()
		n.Start()
		wantServed(true)
		row, err := n.PriceAt(t.Context(), "ETH-USD", latest.Proof.RoundTime.Add(s.Settings.FetchPriceInterval-time.Second))
		if err != nil || row.ID != latest.Proof.ID {
			t.Errorf("PriceAt in the first round = %+v, %v; want ID %s", row, err, latest.Proof.ID)
		}
		if _, _, err := n.Price(t.Context(), signing.Digest{1}); !errors.Is(err, api.ErrNotFound) {
			t.Errorf("Price of an unknown ID: error = %v, want ErrNotFound", err)
		}
		s.exec("DELETE FROM prices WHERE first_signer = '" + strangers.Roster[0].String() + "'")
	})
}

// During a database outage the store check fails first, and the backlog check follows. Both recover afterwards.
func TestDatabaseOutageFailsStoreThenBacklogCheck(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 1, func(t *testing.T, s network) {
		n := s.Nodes[0]
		n.Start()
		pass(5*time.Minute + 10*time.Second) // between two flush windows
		for _, step := range []struct {
			statement string
			wait      time.Duration
			failing   string
		}{
			{"ALTER TABLE prices RENAME TO away", 4 * time.Minute, "store "},
			{"SELECT 1", 10 * time.Minute, "store backlog "},
			{"ALTER TABLE away RENAME TO prices", time.Minute, ""},
		} {
			s.exec(step.statement)
			pass(step.wait)
			failing := ""
			for _, c := range n.Ready() {
				failing += c.Name + " "
			}
			if failing != step.failing {
				t.Errorf("failing checks = %q after %q, want %q", failing, step.statement, step.failing)
			}
		}
		if age := ages(t, n)["stored"]; age > 2*s.Settings.FetchPriceInterval { // the newest prices are stored first
			t.Errorf("after the outage, the metrics show the last stored price as %s old, want at most two rounds", age)
		}
	})
}

// In an open network every node counts toward the quorum, and every node writes.
func TestOpenNetworkStoresOneRowPerRound(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 4, func(t *testing.T, s network) {
		s.Settings.Signers = nil
		s.StartAll()
		s.NextRound()
		pass(90 * time.Second)
		for _, n := range s.Nodes {
			wantCertificates(t, n, 2)
			if members := n.Network().Members; len(members) != 4 {
				t.Errorf("node %d knows %d members, want 4", n.Number, len(members))
			}
			if _, err := n.PriceAt(t.Context(), "ETH-USD", time.Now()); err != nil {
				t.Errorf("node %d: PriceAt error = %v, want a price", n.Number, err)
			}
		}
		s.wantRows(2)
	})
}

// processConfig returns the settings for a node on real sockets. Its price source is unreachable.
func processConfig(dir string) config.Config {
	cfg := config.Default()
	cfg.APIAddr, cfg.DataDir, cfg.PriceURL = "127.0.0.1:0", dir, "http://127.0.0.1:1"
	cfg.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	return cfg
}

// A bootstrap node and a regular node each run on real sockets, with their HTTP servers.
func TestServeRunsAPIAndStopsCleanly(t *testing.T) {
	t.Parallel()
	cfg := processConfig(t.TempDir())
	for _, bootstrap := range []bool{true, false} {
		cfg.Bootstrap = bootstrap
		ctx, cancel := context.WithCancel(t.Context())
		var log logBuffer
		served := make(chan error, 1)
		parts := node.Parts{Log: slog.New(slog.NewTextHandler(&log, nil)), Now: time.Now}
		go func() { served <- node.Serve(ctx, cfg, parts, "test") }()
		address := log.wait(t, `msg="HTTP server started" addr=([^ ]+)`)
		var checks struct{ Checks []health.Check }
		for len(checks.Checks) < 2 { // available is only one check during startup
			check(t, api.NewClient(address).Get(ctx, "/v1/checks", nil, &checks))
		}
		cancel()
		check(t, <-served)
	}
}

// A node must not get a new identity because its key setting was lost, for example when an env file isn't loaded.
func TestNoKeyIsGeneratedBesideExistingJournal(t *testing.T) {
	t.Parallel()
	cfg := processConfig(filepath.Join(t.TempDir(), "node[1]"))
	check(t, os.Mkdir(cfg.DataDir, 0o700))
	check(t, os.WriteFile(filepath.Join(cfg.DataDir, "acme.db"), nil, 0o600))
	err := node.Serve(t.Context(), cfg, node.Parts{Log: slog.New(slog.DiscardHandler), Now: time.Now}, "test")
	if err == nil || !regexp.MustCompile(`GP_PRIVATEKEY.*GP_KEYFILE.*GP_REMOTEKEY`).MatchString(err.Error()) {
		t.Errorf("Serve = %v, want an error that names the key settings", err)
	}
	if left, err := os.ReadDir(cfg.DataDir); err != nil || len(left) != 1 {
		t.Errorf("data directory = %v, %v; want only the journal", left, err)
	}
}

// logBuffer is a log buffer that a test can read while the node writes to it.
type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBuffer) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// wait waits for a line that matches pattern, and returns the first capture group.
func (l *logBuffer) wait(t *testing.T, pattern string) string {
	t.Helper()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.After(time.Minute); ; { // some lines appear only with the next heartbeat
		l.mu.Lock()
		found := regexp.MustCompile(pattern).FindStringSubmatch(l.text.String())
		l.mu.Unlock()
		if found != nil {
			return found[1]
		}
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatalf("no log line matches %s after a minute", pattern)
		}
	}
}

// Prices continue while a member in a plain list is replaced: stop the old node, change GP_SIGNERS everywhere,
// then start the new node.
func TestPricesContinueWhileMemberIsReplaced(t *testing.T) { //nolint:paralleltest // see simulate
	skip.UnlessSlow(t)
	simulate(t, 5, func(t *testing.T, s network) {
		all := s.Settings.Signers
		s.Settings.Signers = all[:4]
		for _, n := range s.Nodes[:4] {
			n.Start()
		}
		for range 4 { // the signers vary from round to round
			s.NextRound()
		}
		pass(10 * time.Second)
		s.Nodes[3].Stop()
		s.Settings.Signers = append(slices.Clone(all[:3]), all[4])
		for _, n := range s.Nodes[:3] {
			n.Stop()
			pass(50 * time.Second) // so that rounds begin without a quorum
			n.Start()
			for pass(time.Second); len(n.Ready()) > 0; {
				pass(time.Second)
			}
		}
		pass(time.Minute)
		if problems := s.Nodes[0].Network().Problems; slices.ContainsFunc(problems, func(p health.Problem) bool {
			return p.Kind == health.Settings
		}) {
			t.Errorf("problems = %v, want none about settings", problems)
		}
		s.Nodes[4].Start()
		for range 2 {
			s.NextRound()
		}
		pass(90 * time.Second)
		prices, err := store.Open(t.Context(), s.Settings.DatabaseURL)
		check(t, err)
		defer prices.Close()
		page, err := prices.List(t.Context(), store.Query{Network: s.Settings.Network})
		check(t, err)
		first, last := page.Rows[len(page.Rows)-1].Round(), page.Rows[0].Round()
		if want := int(last-first)/int(s.Settings.FetchPriceInterval.Seconds()) + 1; len(page.Rows) != want || want < 5 {
			t.Errorf("got %d rows for %d rounds, want one per round and at least 5", len(page.Rows), want)
		}
		for _, row := range page.Rows { // including rows that the former member signed
			if got, err := s.Nodes[0].PriceAt(t.Context(), row.Pair, row.RoundTime.Time); err != nil || got.ID != row.ID {
				t.Errorf("PriceAt(%s) = the row of %s, %v; want that round's row", row.RoundTime, got.RoundTime, err)
			}
		}
		if signed := certificates(s.Nodes[4]); len(signed) == 0 || len(signed[len(signed)-1].Observations) != 4 {
			t.Errorf("the new member has %d certificates, want the last one to have 4 observations", len(signed))
		}
		s.Settings.Signers = all // for the simulation's audit of the rows
	})
}

// A price signed while all clocks were ahead must not remain the latest once they are corrected.
func TestLatestIgnoresPricesFromTheFuture(t *testing.T) { //nolint:paralleltest // see simulate
	simulate(t, 1, func(t *testing.T, s network) {
		n := s.Nodes[0]
		n.Ahead.Store(int64(9 * time.Hour))
		n.Start()
		pass(90 * time.Second)
		n.Ahead.Store(0)
		pass(5 * time.Minute)
		latest, err := n.Latest("ETH-USD")
		check(t, err)
		if ahead := time.Until(latest.Proof.RoundTime.Time); ahead > 0 {
			t.Errorf("the latest price is %v in the future, want it in the past", ahead)
		}
	})
}

// ages returns the age of the last round at each step, according to the metrics.
func ages(t *testing.T, n *simulation.Node) map[string]time.Duration {
	t.Helper()
	families, err := n.Metrics.Gather()
	check(t, err)
	ages := map[string]time.Duration{}
	for _, f := range families {
		if f.GetName() == "gossip_price_last_round_timestamp_seconds" {
			for _, m := range f.GetMetric() {
				ages[m.GetLabel()[1].GetValue()] = time.Since(time.Unix(int64(m.GetGauge().GetValue()), 0))
			}
		}
	}
	if len(ages) != 3 {
		t.Errorf("ages by step: %v, want 3 steps", ages)
	}
	return ages
}
