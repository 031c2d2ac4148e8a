//go:build slow

// Package chaos_test runs real processes under random faults. Nodes and the database are killed, stopped, frozen and
// partitioned, and price sources return wrong prices, hang and fail. Afterward, no signed price may be lost, and no
// row may be duplicated or invalid.
package chaos_test

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/cluster"
)

const (
	nodes        = 5
	quorum       = 3
	interval     = 10 * time.Second
	recoveryTime = 2 * time.Minute // for everything to be stored after the last fault
)

// Set the duration and the seed with "-args -- -minutes N -seed N".
func TestRandomProcessFaultsLoseNoSignedPrice(t *testing.T) { //nolint:paralleltest // it needs the whole machine
	flags := flag.NewFlagSet("chaos", flag.ContinueOnError)
	minutes := flags.Float64("minutes", 3, "minutes of fault injection")
	seed := flags.Uint64("seed", 1, "random seed for the faults")
	if err := flags.Parse(flag.Args()); err != nil {
		t.Fatal(err)
	}
	d := cluster.NewDatabase(t)
	c := cluster.New(t, nodes, quorum, "-race")
	c.Settings = append(c.Settings, "GP_DATABASEURL="+d.URL(), "GP_FETCHPRICEINTERVAL=10s", "GP_SETTLEPERIOD=5s",
		"GP_FLUSHINTERVAL=5s", "GP_MINIMUMSOURCES=3", "GORACE=halt_on_error=1")
	c.Run("migrate")
	began := time.Now()
	c.StartAll()

	count := injectFaults(c, d, rand.New(rand.NewPCG(*seed, 1)), began.Add(time.Duration(*minutes*float64(time.Minute))))
	c.StartAll()
	until := time.Now()
	a := audit{T: t, cluster: c, database: d}
	cluster.Eventually(t, recoveryTime, "nodes are ready", func() bool {
		return !slices.ContainsFunc(c.Nodes[1:], func(p *cluster.Process) bool {
			_, ready := p.Get("/readyz")
			return !ready
		})
	})
	<-time.After(recoveryTime / 4)
	a.last = consensus.Round(time.Now().Add(-recoveryTime / 6).Unix())
	for _, p := range slices.Backward(c.Nodes) {
		p.Stop()
	}
	a.run(began, until)
	fmt.Fprintf(t.Output(), "| Faults | Rounds | Rounds with a price | Rows | Lost | Duplicate | Invalid |\n"+
		"|---|---|---|---|---|---|---|\n"+
		"| %d %v | %d | %d | %d | %d | %d | %d |\n",
		total(count), count, until.Sub(began)/interval, a.rounds, a.rows, a.lost, a.duplicates, a.invalid)
	if a.lost+a.duplicates+a.invalid > 0 || a.rounds < 3 {
		t.Errorf("lost %d, duplicate %d, invalid %d, rounds with a price %d; want 0, 0, 0 and at least 3",
			a.lost, a.duplicates, a.invalid, a.rounds)
	}
}

func total(count map[string]int) (sum int) {
	for n := range maps.Values(count) {
		sum += n
	}
	return sum
}

// fault is a temporary failure of a node or the database.
type fault struct {
	name       string
	begin, end func(p *cluster.Process)
}

func faults(d *cluster.Database) []fault {
	signal := func(s syscall.Signal) func(*cluster.Process) { return func(p *cluster.Process) { p.Signal(s) } }
	return []fault{
		{"kill", (*cluster.Process).Kill, (*cluster.Process).Start},
		{"stop", (*cluster.Process).Stop, (*cluster.Process).Start},
		{"freeze", signal(syscall.SIGSTOP), signal(syscall.SIGCONT)},
		{"cut", func(p *cluster.Process) { p.Cut(true) }, func(p *cluster.Process) { p.Cut(false) }},
		{"database cut", func(*cluster.Process) { d.Cut(true) }, func(*cluster.Process) { d.Cut(false) }},
		{"database stop", func(*cluster.Process) { d.Stop(syscall.SIGINT) }, func(*cluster.Process) { d.Start() }},
		{"database crash", func(*cluster.Process) { d.Stop(syscall.SIGQUIT) }, func(*cluster.Process) { d.Start() }},
	}
}

// breakSource injects a fault into a price source, and returns its kind. Wrong prices are 2% to 20% off, which is
// more than the price rule tolerates.
func breakSource(c *cluster.Cluster, random *rand.Rand) (kind string, end func()) {
	name := cluster.Sources()[random.IntN(4)]
	switch random.IntN(4) {
	case 0:
		kind = "hung source"
		c.Break(name, source.Fault{Silent: true})
	case 1:
		kind = "source with errors"
		c.Break(name, source.Fault{Status: 400 + random.IntN(200)})
	default:
		kind = "source with wrong prices"
		c.Break(name, source.Fault{Lie: (20_000 + random.Int64N(180_000)) * (1 - 2*random.Int64N(2))})
	}
	return kind, func() { c.Break(name, source.Fault{}) }
}

// injectFaults injects faults until end: one or two at a time, plus one in a price source. It returns the number of
// faults of each kind.
func injectFaults(c *cluster.Cluster, d *cluster.Database, random *rand.Rand, end time.Time) map[string]int {
	count := map[string]int{}
	kinds := faults(d)
	for time.Now().Before(end) {
		<-time.After(time.Duration(2000+random.IntN(8000)) * time.Millisecond)
		first, second := kinds[random.IntN(len(kinds))], kinds[random.IntN(4)]
		order := random.Perm(nodes)
		one, other := c.Nodes[1+order[0]], c.Nodes[1+order[1]]
		sourceFault, restoreSource := breakSource(c, random)
		count[sourceFault]++
		first.begin(one)
		count[first.name]++
		if random.IntN(2) == 0 {
			second.begin(other)
			count[second.name]++
		} else {
			second.end = func(*cluster.Process) {}
		}
		<-time.After(time.Duration(500+random.IntN(20_000)) * time.Millisecond)
		first.end(one)
		second.end(other)
		restoreSource()
		if random.IntN(6) == 0 { // a power cut
			for _, p := range c.Nodes {
				p.Kill()
			}
			c.StartAll()
			count["power cut"]++
		}
	}
	return count
}

// audit counts lost prices, and duplicate and invalid rows.
type audit struct {
	*testing.T
	cluster                                 *cluster.Cluster
	database                                *cluster.Database
	last                                    consensus.Round // later rounds may not be stored by the time the nodes stop
	rounds, rows, lost, duplicates, invalid int
}

type priceKey struct {
	round consensus.Round
	pair  price.Pair
}

func (a *audit) run(began, until time.Time) {
	a.Helper()
	prices, err := store.Open(a.Context(), a.database.URL())
	if err != nil {
		a.Fatal(err)
	}
	defer prices.Close()
	stored, rounds := map[priceKey]bool{}, map[consensus.Round]bool{}
	member := func(address signing.Address) bool { return slices.Contains(a.cluster.Roster, address) }
	verifier := consensus.NewVerifier(member, quorum)
	for q := (store.Query{Network: cluster.Network}); ; {
		page, err := prices.List(a.Context(), q)
		if err != nil {
			a.Fatal(err)
		}
		a.invalid += page.Junk
		for _, r := range page.Rows {
			p := priceKey{r.Round(), r.Pair}
			if stored[p] {
				a.duplicates++
			}
			if err := verifier.Verify(&r); err != nil || !r.Price.Within(a.cluster.Replay.Price(r.Pair, r.ObservedTime.Time), 10_000) {
				a.Errorf("row %s: got %s at %s (error: %v), want a valid row within 1%% of the market", r.ID, r.Price, r.ObservedTime, err)
				a.invalid++
			}
			stored[p] = true
			a.rows++
			if r.RoundTime.Before(until) {
				rounds[p.round] = true
			}
		}
		if q.Below = page.Next; q.Below == "" {
			break
		}
	}
	a.rounds = len(rounds)
	for _, p := range a.cluster.Nodes[1:] {
		for _, p := range append(a.journaled(p), a.logged(p, began)...) {
			if p.round < a.last && !stored[p] {
				a.Errorf("%s of round %d had a certificate, but is not stored", p.pair, p.round)
				stored[p] = true
				a.lost++
			}
		}
	}
}

// journaled returns the prices for which a node's journal has certificates.
func (a *audit) journaled(p *cluster.Process) (list []priceKey) {
	a.Helper()
	file := filepath.Join(p.Folder, cluster.Network+".db")
	journal, err := store.OpenJournal(a.Context(), file, cluster.Network, slog.Default())
	if err != nil {
		a.Error(err)
		return nil
	}
	defer journal.Close()
	entries, err := journal.Index(a.Context(), 0, consensus.Round(time.Now().Unix()))
	if err != nil {
		a.Error(err)
	}
	for _, e := range entries {
		for _, pair := range e.Pairs {
			list = append(list, priceKey{e.Round, pair})
		}
	}
	return list
}

// logged returns the prices that a node has logged as signed. Some may no longer be in its journal.
func (a *audit) logged(p *cluster.Process, began time.Time) (list []priceKey) {
	a.Helper()
	log, err := os.Open(p.LogFile)
	if err != nil {
		a.Fatal(err)
	}
	defer log.Close()
	for lines := bufio.NewScanner(log); lines.Scan(); {
		var line struct {
			Time       time.Time
			Msg, Round string
			Pair       price.Pair
		}
		if json.Unmarshal(lines.Bytes(), &line) != nil { // output of the race detector or a panic
			a.Errorf("node %d logged %s, want JSON", p.Number, lines.Bytes())
			continue
		}
		if line.Msg != "price signed" {
			continue
		}
		clock, err := time.Parse(time.TimeOnly, line.Round)
		if err != nil {
			a.Fatal(err)
		}
		midnight := line.Time.UTC().Truncate(24 * time.Hour)
		round := midnight.Add(clock.Sub(clock.Truncate(24 * time.Hour)))
		if round.After(line.Time) {
			round = round.Add(-24 * time.Hour)
		}
		list = append(list, priceKey{consensus.Round(round.Unix()), line.Pair})
	}
	if len(list) == 0 && time.Since(began) > 2*time.Minute {
		a.Errorf("node %d logged no signed price, want at least one; see %s", p.Number, p.LogFile)
	}
	return list
}
