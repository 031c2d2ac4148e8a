//go:build slow

// Package load_test measures whole programs: nodes under load, idle nodes, and the commands that read prices.
package load_test

import (
	"context"
	"flag"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	nodes  = 4 // members; a fifth process is the bootstrap node
	quorum = 3
	batch  = 5 * time.Second // GP_SETTLEPERIOD and GP_FLUSHINTERVAL
)

// network is the nodes' price source, and collects their certificates.
type network struct {
	pairs     []price.Pair
	sourceCtx context.Context // once it is canceled, the source returns no prices

	mu        sync.Mutex // guards the fields below
	certified prices
	count     int             // the number of prices in certified
	latencies []time.Duration // from the start of a round until a node had its certificate
}

// prices is a set of prices. For each round, it has a flag per pair, in the order of GP_PAIRS.
type prices map[consensus.Round][]bool

func (n *network) add(to prices, r consensus.Round, pair price.Pair) (added bool) {
	if to[r] == nil {
		to[r] = make([]bool, len(n.pairs))
	}
	i, _ := slices.BinarySearch(n.pairs, pair)
	added, to[r][i] = !to[r][i], true
	return added
}

func (n *network) observe(e node.Event) {
	if e.Kind != node.Certified {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.latencies = append(n.latencies, e.Certificate.Completed.Sub(e.Certificate.Round.Start()))
	for _, pair := range e.Certificate.Pairs {
		if n.add(n.certified, e.Certificate.Round, pair) {
			n.count++
		}
	}
}

func (n *network) counts() (prices, certificates int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.count, len(n.latencies)
}

// Fetch returns all prices immediately. They change with every call.
func (n *network) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
	now := time.Now()
	for i, pair := range pairs {
		p, err := price.Parse(strconv.Itoa(3000+i) + "." + strconv.Itoa(1000+now.Nanosecond()/1000%9000))
		if err != nil || n.sourceCtx.Err() != nil {
			return err
		}
		sources := [...]price.SourcePrice{
			{Source: "coinbase", Price: p}, {Source: "kraken", Price: p}, {Source: "bitstamp", Price: p}, {Source: "gemini", Price: p},
		}
		found(price.Quote{Pair: pair, Price: p, At: now, Sources: sources[:]})
	}
	return nil
}

// start starts a bootstrap node and the members, and returns a function that stops them.
func (n *network) start(t *testing.T, cfg config.Config, keys []signing.Key) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	g, ctx := errgroup.WithContext(ctx)
	log := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelError}))
	parts := node.Parts{Log: log, Now: time.Now, Source: n, Observe: n.observe}
	cfg.PrivateKey, cfg.DataDir = keys[0], t.TempDir()
	bootstrap, err := node.NewBootstrap(cfg, parts)
	check(t, err)
	g.Go(func() error { return bootstrap.Run(ctx) })
	cfg.BootstrapAddr = []peer.AddrInfo{{ID: bootstrap.Host().ID(), Addrs: bootstrap.Host().Addrs()}}
	for _, key := range keys[1:] {
		cfg.PrivateKey, cfg.DataDir = key, t.TempDir()
		member, err := node.New(t.Context(), cfg, parts)
		check(t, err)
		g.Go(func() error { return member.Run(ctx) })
	}
	return func() { cancel(); check(t, g.Wait()) }
}

// The test measures throughput, latency, CPU time and memory. Pass -pairs, -interval and -duration after "-args --".
func TestSustainedLoadStoresEveryPriceOnce(t *testing.T) { //nolint:paralleltest // other tests would skew the measurement
	flags := flag.NewFlagSet("load", flag.ContinueOnError)
	pairs := flags.Int("pairs", 1000, "pairs per round")
	interval := flags.Duration("interval", time.Second, "length of a round")
	duration := flags.Duration("duration", 10*time.Minute, "length of the measurement")
	check(t, flags.Parse(flag.Args()))
	keys := forge.Keys(t, nodes+1)
	cfg := config.Default()
	cfg.Network, cfg.DatabaseURL, cfg.FetchPriceInterval = "load", postgrestest.Start(t).Database(t), *interval
	cfg.SettlePeriod, cfg.FlushInterval = batch, batch
	cfg.Signers, cfg.MinimumSignerCount = forge.Addresses(keys[1:]), quorum
	anyPort := multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")
	cfg.ConnectionAddr, cfg.Pairs = []multiaddr.Multiaddr{anyPort}, storetest.Pairs(*pairs)
	_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: cfg.DatabaseURL})
	check(t, err)
	sourceCtx, end := context.WithCancel(t.Context())
	n := &network{pairs: cfg.Pairs, sourceCtx: sourceCtx, certified: prices{}}
	stop := n.start(t, cfg, keys)
	<-time.After(3 * batch) // warm up until storing keeps pace with signing
	before, first := n.counts()
	cpu, began, memory := cpuTime(t, os.Getpid()), time.Now(), []float64{}
	for len(memory) < 60 {
		<-time.After(*duration / 60)
		memory = append(memory, anonymousMemory(t, os.Getpid()))
	}
	after, last := n.counts()
	cpu, seconds, count := cpuTime(t, os.Getpid())-cpu, time.Since(began).Seconds(), after-before
	end()
	<-time.After(4 * batch) // let the nodes store the last prices
	stop()
	latencies := slices.Sorted(slices.Values(n.latencies[first:last]))
	if len(latencies) == 0 {
		t.Fatal("got no certificates during the measurement, want at least one")
	}
	percentile := func(p int) int64 { return latencies[(len(latencies)-1)*p/100].Milliseconds() }
	stored, invalid := n.audit(t, cfg)
	fmt.Fprintf(t.Output(), "\n| Pairs | Prices per second | CPU per price, all 5 nodes | Time to quorum: p50, p95, p99 "+
		"| Memory: first third, last third | Certified | Stored | Lost | Duplicate or invalid |\n"+
		strings.Repeat("|---", 9)+"|\n"+
		"| %d | %.0f | %.3f ms | %d, %d, %d ms | %.0f, %.0f MiB | %d | %d | %d | %d |\n", *pairs,
		float64(count)/seconds, cpu.Seconds()*1e3/float64(count), percentile(50), percentile(95), percentile(99),
		median(memory[:20]), median(memory[40:]), n.count, stored, n.count-stored, invalid)
	if n.count != stored || invalid > 0 {
		t.Errorf("%d of %d prices are stored, with %d duplicate or invalid rows; want all and 0", stored, n.count, invalid)
	}
}

// audit counts the prices that have a valid row, and the rows that are invalid or duplicates.
func (n *network) audit(t *testing.T, cfg config.Config) (stored, invalid int) {
	t.Helper()
	database, err := store.Open(t.Context(), cfg.DatabaseURL)
	check(t, err)
	defer database.Close()
	member := (&consensus.Policy{Roster: cfg.Signers}).Member
	verifier, seen, rows := consensus.NewVerifier(member, quorum), prices{}, 0
	for q := (store.Query{Network: cfg.Network}); ; {
		page, err := database.List(t.Context(), q)
		check(t, err)
		rows += len(page.Rows) + page.Junk
		for i := range page.Rows {
			if row := &page.Rows[i]; verifier.Verify(row) == nil && n.add(seen, row.Round(), row.Pair) {
				stored++
			}
		}
		if q.Below = page.Next; q.Below == "" {
			return stored, rows - stored
		}
	}
}
