// Package devnet runs a whole network in one process: a bootstrap node and gossip nodes as real libp2p hosts
// on loopback, each with its own key and journal, with nothing to install.
package devnet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
)

// Options says what network to run.
type Options struct {
	Nodes    int           // gossip nodes, MinNodes to MaxNodes
	Interval time.Duration // of the rounds, whole seconds
	Settle   time.Duration // whole seconds
	Flush    time.Duration // whole seconds
	Duration time.Duration // 0: until the context ends
	Data     string        // folder for everything that is kept
	Database string        // URL of the price store; empty: prices.db in Data
	Pairs    string        // comma list, or how many made-up ones
	Prices   string        // auto, live, or a CSV file of recorded prices
	API      string        // HOST:PORT of the first node's HTTP server
	Program  string        // how the user calls this program, for the lines to copy
	Version  string
	Out      io.Writer
	Log      *slog.Logger
}

// Bounds of the options.
const (
	MinNodes = 3  // fewer have no quorum
	MaxNodes = 32 // larger networks need several machines
	MaxPairs = 1000
)

const network = "devnet" // GP_NETWORK

// quorumOf returns the quorum for a number of nodes: two thirds plus one.
func quorumOf(nodes int) int { return 2*nodes/3 + 1 }

func (o *Options) check() error {
	if o.Nodes < MinNodes || o.Nodes > MaxNodes {
		return fmt.Errorf("%w: --nodes %d, want %d to %d", global.ErrUsage, o.Nodes, MinNodes, MaxNodes)
	}
	err := cmp.Or(
		checkSeconds("--interval", o.Interval),
		checkSeconds("--flush", o.Flush),
		checkSeconds("--settle", o.Settle),
	)
	if err != nil {
		return err
	}
	if o.Duration < 0 {
		return fmt.Errorf("%w: --duration %s is negative", global.ErrUsage, o.Duration)
	}
	return nil
}

func checkSeconds(flag string, d time.Duration) error {
	if d < time.Second || d%time.Second != 0 || d > time.Hour {
		return fmt.Errorf("%w: %s %s, want whole seconds, at most an hour", global.ErrUsage, flag, d)
	}
	return nil
}

// parsePairs reads --pairs, which is a list of names or a number. madeUp reports whether some of the pairs
// exist on no exchange.
func (o *Options) parsePairs() (pairs []price.Pair, madeUp bool, err error) {
	if n, numberErr := input.Int(o.Pairs, math.MinInt, math.MaxInt); numberErr == nil {
		pairs = makeUpPairs(min(n, MaxPairs+1))
		madeUp = n > 1
	} else {
		pairs, err = parsePairNames(o.Pairs)
		if err != nil {
			return nil, false, err
		}
	}
	if len(pairs) == 0 || len(pairs) > MaxPairs || (madeUp && o.Prices == "live") {
		return nil, false, fmt.Errorf("%w: --pairs %.40s, want 1 to %d, names for live prices",
			global.ErrUsage, o.Pairs, MaxPairs)
	}
	return pairs, madeUp, nil
}

// makeUpPairs returns n pairs, of which only the first is real.
func makeUpPairs(n int) []price.Pair {
	if n < 1 {
		return nil
	}
	pairs := []price.Pair{"ETH-USD"}
	for i := 1; i < n; i++ {
		pairs = append(pairs, price.Pair(fmt.Sprintf("TEST%03d-USD", i)))
	}
	return pairs
}

// parsePairNames returns the pairs of a comma list, in its order and each once.
func parsePairNames(list string) ([]price.Pair, error) {
	var pairs []price.Pair
	for _, name := range input.List(list) {
		pair, err := input.Pair(name)
		if err != nil {
			return nil, fmt.Errorf("%w: --pairs %.40q: %w", global.ErrUsage, name, err)
		}
		if !slices.Contains(pairs, pair) {
			pairs = append(pairs, pair)
		}
	}
	return pairs, nil
}

// devnet is a running network.
type devnet struct {
	Options
	pairs     []price.Pair
	sourceURL string // GP_PRICEURL of the server that replays recorded prices; empty: live prices
	roster    []signing.Address
	board     *board // nil: the network did not start
}

// Run runs a network until ctx ends or its duration is over, and writes a line for each round and each time
// that prices are saved. Errors wrap global.ErrUsage, global.ErrInUse when another devnet runs on the same
// folder, or what a node could not do.
func Run(ctx context.Context, o Options) error {
	if err := o.check(); err != nil {
		return err
	}
	pairs, madeUp, err := o.parsePairs()
	if err != nil {
		return err
	}
	if o.Duration > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, o.Duration)
		defer cancel()
	}
	server, err := api.Listen(ctx, api.Options{Addr: o.API, Version: o.Version, Log: o.Log})
	if err != nil {
		return fmt.Errorf("%w; choose another address with --api", err)
	}
	fmt.Fprintf(o.Out, "Open http://%s/ to watch. Ctrl-C stops it.\n", server.Addr())
	d := &devnet{Options: o, pairs: pairs}
	g, running := errgroup.WithContext(ctx)
	g.Go(func() error { return server.Run(running) })
	g.Go(func() error {
		if err := d.openSource(running, g, madeUp); err != nil {
			return err
		}
		return d.start(running, g, server)
	})
	err = g.Wait()
	if ctx.Err() != nil && errors.Is(err, ctx.Err()) { // it was stopped while it started
		err = nil
	}
	if d.board != nil {
		d.printSummary()
	}
	return err
}

// start makes the nodes and runs each in the group.
func (d *devnet) start(ctx context.Context, g *errgroup.Group, server *api.Server) error {
	for i := range d.Nodes {
		key, _, err := signing.LoadOrCreateKey(d.keyFile(i))
		if err != nil {
			return err
		}
		d.roster = append(d.roster, key.Address())
	}
	cfg := d.config(filepath.Join(d.Data, "bootstrap"))
	cfg.Bootstrap = true
	bootstrap, err := node.NewBootstrap(cfg, d.parts())
	if err != nil {
		return err
	}
	g.Go(func() error { return bootstrap.Run(ctx) })
	board := &board{out: d.Out, began: time.Now(), recorded: d.sourceURL != ""}
	for i := range d.Nodes {
		cfg := d.config(d.folder(i))
		cfg.BootstrapAddr = []peer.AddrInfo{{ID: bootstrap.Host().ID(), Addrs: bootstrap.Host().Addrs()}}
		parts := d.parts()
		parts.Observe = board.observe
		if i == 0 {
			parts.Metrics = server.Metrics()
		}
		n, err := node.New(ctx, cfg, parts)
		if err != nil {
			return err
		}
		g.Go(func() error { return n.Run(ctx) })
		if i == 0 {
			server.Attach(n)
		}
	}
	d.board = board
	return d.writeRoster() // not before the journals are held: another devnet may run on the folder
}

func nodeName(i int) string { return fmt.Sprintf("node%d", i+1) }

func (d *devnet) folder(i int) string { return filepath.Join(d.Data, nodeName(i)) }

func (d *devnet) keyFile(i int) string { return filepath.Join(d.folder(i), "node.key") }

func (d *devnet) rosterFile() string { return filepath.Join(d.Data, "roster.txt") }

// storeURL returns the price store that all nodes share.
func (d *devnet) storeURL() string {
	if d.Database != "" {
		return d.Database
	}
	return "sqlite:" + filepath.Join(d.Data, "prices.db")
}

// config returns the settings of one node: the defaults, overridden by the options.
func (d *devnet) config(folder string) config.Config {
	c := config.Default()
	c.ConnectionAddr = []multiaddr.Multiaddr{multiaddr.StringCast("/ip4/127.0.0.1/tcp/0")}
	c.Network = network
	c.Signers = d.roster
	c.MinimumSignerCount = quorumOf(d.Nodes)
	c.DataDir = folder
	c.DatabaseURL = d.storeURL()
	c.PriceURL = d.sourceURL
	c.Pairs = slices.Sorted(slices.Values(d.pairs))
	c.FetchPriceInterval = d.Interval
	c.SettlePeriod = d.Settle
	c.FlushInterval = d.Flush
	return c
}

func (d *devnet) parts() node.Parts {
	return node.Parts{Log: d.Log, Now: time.Now, Version: d.Version, PairOrder: d.pairs}
}

// writeRoster writes who signs, for verify. That includes nodes of earlier runs.
func (d *devnet) writeRoster() error {
	var b strings.Builder
	for i := range MaxNodes {
		key, err := signing.LoadKey(d.keyFile(i))
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err != nil {
			return err
		}
		fmt.Fprintf(&b, "%s # %s\n", key.Address(), nodeName(i))
	}
	err := os.WriteFile(d.rosterFile(), []byte(b.String()), 0o644) //nolint:gosec // addresses are public
	if err != nil {
		return fmt.Errorf("write roster: %w", err)
	}
	return nil
}

// printSummary prints the totals, and the commands to see and check the prices.
func (d *devnet) printSummary() {
	show := fmt.Sprintf("%s prices --network %s", d.Program, network)
	signed := d.board.signed.total
	saved := d.board.saved.total
	fmt.Fprintf(d.Out, "\n%s signed: %d saved, %d left for the next start to save.\n",
		global.Plural(signed, "price"), saved, max(0, signed-saved))
	setting, _ := config.DatabaseURL() // a wrong one is not the URL in use
	switch url := d.storeURL(); {
	case url == input.Trim(setting):
	case config.RedactURL(url) == url:
		show += " --database " + ShellWord(url)
	default:
		fmt.Fprintln(d.Out, "First set GP_DATABASEURL to the URL that --database had. "+
			"It has a password, so it is not shown here.")
	}
	quorum := quorumOf(MinNodes) // earlier runs may have had fewer nodes
	verify := fmt.Sprintf("%s verify --signers %s --quorum %d", d.Program, ShellWord(d.rosterFile()), quorum)
	fmt.Fprintf(d.Out, "See them:     %s\n", show)
	fmt.Fprintf(d.Out, "Verify them:  %s --all --json | %s\n", show, verify)
}

var plainWord = regexp.MustCompile(`^[\w/.:-]+$`)

// ShellWord returns a text as one word of the shell's command line, for commands that people copy.
func ShellWord(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}
