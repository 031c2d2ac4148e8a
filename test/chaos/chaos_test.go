//go:build slow

// Package chaos_test runs real processes under faults that are drawn from a seed: nodes are killed, stopped, held up
// and cut off, and so is the database; price sources lie, fall silent and send errors. Afterwards nothing may be lost,
// doubled or false.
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
	nodes    = 5
	quorum   = 3
	interval = 10 * time.Second
	calm     = 2 * time.Minute // until all is stored after the last fault
)

// TestChaos takes arguments behind "-args --": -minutes and -seed.
func TestChaos(t *testing.T) { //nolint:paralleltest // it takes the whole machine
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

	count := disturb(c, d, rand.New(rand.NewPCG(*seed, 1)), began.Add(time.Duration(*minutes*float64(time.Minute))))
	c.StartAll()
	until := time.Now()
	a := audit{T: t, cluster: c, database: d}
	cluster.Eventually(t, calm, "nodes are ready", func() bool {
		return !slices.ContainsFunc(c.Nodes[1:], func(p *cluster.Process) bool {
			_, ready := p.Get("/readyz")
			return !ready
		})
	})
	<-time.After(calm / 4)
	a.last = consensus.Round(time.Now().Add(-calm / 6).Unix())
	for _, p := range slices.Backward(c.Nodes) {
		p.Stop()
	}
	a.run(began, until)
	fmt.Fprintf(t.Output(), "| Faults | Rounds | Rounds with a price | Rows | Lost | Duplicate | Invalid |\n"+
		"|---|---|---|---|---|---|---|\n"+
		"| %d %v | %d | %d | %d | %d | %d | %d |\n",
		total(count), count, until.Sub(began)/interval, a.rounds, a.rows, a.lost, a.doubled, a.wrong)
	if a.lost+a.doubled+a.wrong > 0 || a.rounds < 3 {
		t.Errorf("lost %d, duplicate %d, invalid %d, rounds with a price %d", a.lost, a.doubled, a.wrong, a.rounds)
	}
}

func total(count map[string]int) (sum int) {
	for n := range maps.Values(count) {
		sum += n
	}
	return sum
}

// fault is begun, lasts a while, and is ended.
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

// breakSource makes a price source wrong, and returns how. It lies by 2 to 20 percent: further than the rule lets through.
func breakSource(c *cluster.Cluster, random *rand.Rand) (how string, end func()) {
	name := cluster.Sources()[random.IntN(4)]
	switch random.IntN(4) {
	case 0:
		how = "hung source"
		c.Break(name, source.Fault{Silent: true})
	case 1:
		how = "source with errors"
		c.Break(name, source.Fault{Status: 400 + random.IntN(200)})
	default:
		how = "source with wrong prices"
		c.Break(name, source.Fault{Lie: (20_000 + random.Int64N(180_000)) * (1 - 2*random.Int64N(2))})
	}
	return how, func() { c.Break(name, source.Fault{}) }
}

// disturb begins and ends faults until the end: one or two at a time, and one of a price source. It returns how many of
// each kind there were.
func disturb(c *cluster.Cluster, d *cluster.Database, random *rand.Rand, end time.Time) map[string]int {
	count := map[string]int{}
	kinds := faults(d)
	for time.Now().Before(end) {
		<-time.After(time.Duration(2000+random.IntN(8000)) * time.Millisecond)
		first, second := kinds[random.IntN(len(kinds))], kinds[random.IntN(4)]
		order := random.Perm(nodes)
		one, other := c.Nodes[1+order[0]], c.Nodes[1+order[1]]
		wrong, right := breakSource(c, random)
		count[wrong]++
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
		right()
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

// audit counts what must not be.
type audit struct {
	*testing.T
	cluster                            *cluster.Cluster
	database                           *cluster.Database
	last                               consensus.Round // later ones may not be written when the nodes stop
	rounds, rows, lost, doubled, wrong int
}

type place struct {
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
	stored, rounds := map[place]bool{}, map[consensus.Round]bool{}
	member := func(address signing.Address) bool { return slices.Contains(a.cluster.Roster, address) }
	verifier := consensus.NewVerifier(member, quorum)
	for q := (store.Query{Network: cluster.Network}); ; {
		page, err := prices.List(a.Context(), q)
		if err != nil {
			a.Fatal(err)
		}
		a.wrong += page.Junk
		for _, r := range page.Rows {
			p := place{r.Round(), r.Pair}
			if stored[p] {
				a.doubled++
			}
			if err := verifier.Verify(&r); err != nil || !r.Price.Within(a.cluster.Replay.Price(r.Pair, r.ObservedTime.Time), 10_000) {
				a.Errorf("row %s: %s at %s: %v", r.ID, r.Price, r.ObservedTime, err)
				a.wrong++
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
		for _, p := range append(a.kept(p), a.told(p, began)...) {
			if p.round < a.last && !stored[p] {
				a.Errorf("%s of round %d had a certificate, but is not stored", p.pair, p.round)
				stored[p] = true
				a.lost++
			}
		}
	}
}

// kept returns what a node's journal has certificates for.
func (a *audit) kept(p *cluster.Process) (list []place) {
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
			list = append(list, place{e.Round, pair})
		}
	}
	return list
}

// told returns of which prices a node's log says that a quorum signed them. Some may not be in the journal any more.
func (a *audit) told(p *cluster.Process, began time.Time) (list []place) {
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
		if json.Unmarshal(lines.Bytes(), &line) != nil { // the race detector's, and those of a panic
			a.Errorf("node %d: %s", p.Number, lines.Bytes())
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
		list = append(list, place{consensus.Round(round.Unix()), line.Pair})
	}
	if len(list) == 0 && time.Since(began) > 2*time.Minute {
		a.Errorf("node %d told of no certificate; see %s", p.Number, p.LogFile)
	}
	return list
}
