package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// Source provides the prices of one network, from either a node or a database.
type Source interface {
	// List returns a page of prices. The source sets the query's network.
	store.Lister
	// Pairs returns every pair with its latest price and 24-hour change.
	Pairs(ctx context.Context) ([]api.Pair, error)
	// Series returns the candles of a pair, or of the network's only pair if pair is empty.
	Series(ctx context.Context, pair price.Pair) (CandleSeries, error)
}

// CandleSeries reads the candles of one pair.
type CandleSeries struct {
	Pair    price.Pair // empty if the network has no prices
	Pace    store.Pace // zero for a node, which applies its own
	Candles func(context.Context, store.CandleQuery) (store.CandlePage, error)
}

// SourceFlags selects where a command reads prices from.
type SourceFlags struct {
	node     string
	database string
	network  string
	timing   TimingFlags
}

// Register adds --url, --database and --network to a command.
func (s *SourceFlags) Register(c *cobra.Command) {
	f := c.Flags()
	TextFlag(f, &s.network, "network", "network `NAME` (default: GP_NETWORK, or the only network in the database)")
	TextFlag(f, &s.node, "url", "read from the node at this `URL` instead of the database")
	f.StringVar(&s.database, "database", "",
		"database `URL`, postgres://... or sqlite:FILE (default: GP_DATABASEURL, prices.db in GP_DATADIR, "+
			"or the devnet's)")
	c.MarkFlagsMutuallyExclusive("url", "database")
	c.MarkFlagsMutuallyExclusive("url", "network")
}

// RegisterTiming adds the TimingFlags, which Pairs and Series depend on. It must be called after Register.
func (s *SourceFlags) RegisterTiming(c *cobra.Command) {
	s.timing.Register(c.Flags())
	c.MarkFlagsMutuallyExclusive("url", "interval")
	c.MarkFlagsMutuallyExclusive("url", "heartbeat")
}

// Read opens the source, calls use, and closes the source. The source is the node at --url if set, and
// otherwise the database given by the flags or settings. Notices about the prices are written to notes.
func (s *SourceFlags) Read(ctx context.Context, notes io.Writer, use func(Source) error) error {
	if s.node != "" {
		node, err := Client(s.node)
		if err != nil {
			return err
		}
		return use(nodeSource{Client: node, notes: notes})
	}
	timing, err := s.timing.Resolve()
	if err != nil {
		return err
	}
	url, network, err := s.resolveDatabase(notes)
	if err != nil {
		return err
	}
	prices, err := openPrices(ctx, url)
	if err != nil {
		return err
	}
	explicit := s.network != "" || IsSet("GP_NETWORK")
	database := &databaseSource{prices: prices, network: network, explicit: explicit, timing: timing, notes: notes}
	err = database.chooseNetwork(ctx)
	if err == nil {
		err = use(database)
	}
	return errors.Join(err, prices.Close())
}

// resolveDatabase returns the database URL and network from the flags, falling back to the settings. If nothing
// selects a database or network and the default database doesn't exist, it uses the devnet's.
func (s *SourceFlags) resolveDatabase(notes io.Writer) (url, network string, err error) {
	url, err = ParseDatabase("--database", s.database)
	if err != nil || (url != "" && s.network != "") {
		return url, s.network, err
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return "", "", err
	}
	network = cmp.Or(s.network, cfg.Network)
	isDefault := url == "" && cfg.DatabaseURL == "" && !IsSet("GP_DATADIR")
	wantsDevnet := network == "devnet" || s.network == "" && !IsSet("GP_NETWORK")
	own, _ := config.EmbeddedStore(cfg.StoreURL())
	if file := filepath.Join(DevnetDir(), "prices.db"); isDefault && wantsDevnet && !exists(own) && exists(file) {
		fmt.Fprintf(notes, "reading the devnet's database, %s\n", file)
		return "sqlite:" + file, "devnet", nil
	}
	return cmp.Or(url, cfg.StoreURL()), network, nil
}

// DevnetDir returns the devnet's default data directory, or "" if the user has no home directory.
func DevnetDir() string {
	home, err := os.UserHomeDir()
	if err != nil {
		return ""
	}
	return filepath.Join(home, ".gossip-price", "devnet")
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}

// IsSet reports whether an environment variable has a non-empty value.
func IsSet(name string) bool { return input.Trim(os.Getenv(name)) != "" }

// nodeSource reads prices from a node's HTTP API.
type nodeSource struct {
	*api.Client
	notes io.Writer
}

func (n nodeSource) Pairs(ctx context.Context) ([]api.Pair, error) {
	response, err := n.getPairs(ctx)
	if err != nil {
		return nil, err
	}
	n.noteReplay(&response, "")
	return response.Pairs, nil
}

// Series lets the node reject unknown pairs, because its database may contain pairs that are not in GP_PAIRS.
func (n nodeSource) Series(ctx context.Context, pair price.Pair) (CandleSeries, error) {
	response, err := n.getPairs(ctx)
	if err != nil {
		return CandleSeries{}, err
	}
	if pair == "" && len(response.Pairs) > 0 {
		pair = response.Pairs[0].Pair // the node lists them in GP_PAIRS order
	}
	n.noteReplay(&response, pair)
	return CandleSeries{Pair: pair, Candles: n.Candles}, nil
}

func (n nodeSource) getPairs(ctx context.Context) (response api.Pairs, err error) {
	err = n.Get(ctx, "/v1/pairs", nil, &response)
	if errors.Is(err, api.ErrNotFound) {
		err = fmt.Errorf("%w; query an up-to-date gossip node, or read its database with --database", err)
	}
	return response, err
}

// noteReplay prints a notice if the node's prices are not live. pair may be empty.
func (n nodeSource) noteReplay(response *api.Pairs, pair price.Pair) {
	isMadeUp := func(p api.Pair) bool { return p.MadeUp && p.Pair == pair }
	switch {
	case slices.ContainsFunc(response.Pairs, isMadeUp):
		fmt.Fprintf(n.notes, "demo mode: this node's %s prices are synthetic\n", pair)
	case response.Source != "":
		fmt.Fprintln(n.notes, "demo mode: this node's prices are recorded, not live")
	}
}

// databaseSource reads the prices of one network from a database.
type databaseSource struct {
	prices   store.Prices
	network  string
	explicit bool       // the user named the network
	wasEmpty bool       // the database had no rows so far, so the choice of network is still open
	timing   store.Pace // from the flags or settings; Interval may be zero
	notes    io.Writer
}

// openPrices opens a database for reading. It never creates a SQLite file.
func openPrices(ctx context.Context, url string) (store.Prices, error) {
	if file, embedded := config.EmbeddedStore(url); embedded {
		if _, err := os.Stat(file); err != nil {
			const hint = "select a database with --database sqlite:FILE, or a node with --url http://127.0.0.1:9000"
			return nil, fmt.Errorf("open database: %w; %s", err, hint)
		}
	}
	return store.OpenReader(ctx, url)
}

// chooseNetwork handles a database that doesn't contain the requested network. If the database has exactly
// one network and the user named none, it switches to that network. Otherwise it lists the available ones. It
// never overrides an explicit choice, so a script can't get another network's prices.
func (d *databaseSource) chooseNetwork(ctx context.Context) error {
	networks, err := d.series(d.timing).Networks(ctx)
	if d.wasEmpty && len(networks) == 0 {
		return err
	}
	var restriction string
	if db, ok := d.prices.(store.Restricted); ok && err == nil {
		restriction, err = db.Restriction(ctx)
	}
	if restriction != "" {
		fmt.Fprintln(d.notes, "warning:", restriction)
	}
	if err != nil {
		return err
	}
	d.wasEmpty = len(networks) == 0
	switch {
	case slices.Contains(networks, d.network):
	case d.wasEmpty:
		fmt.Fprintln(d.notes, "this database has no prices yet")
	case len(networks) == 1 && !d.explicit:
		d.network = networks[0]
		fmt.Fprintf(d.notes, "showing network %.64s, the only one in this database\n", d.network)
	case restriction == "": // otherwise the network may only be hidden
		const note = "this database has no prices for network %s; use --network to select one of: %s\n"
		fmt.Fprintf(d.notes, note, d.network, listNames(networks))
	}
	return nil
}

func (d *databaseSource) List(ctx context.Context, q store.Query) (store.Page, error) {
	if d.wasEmpty { // prices --follow may start before the first row
		if err := d.chooseNetwork(ctx); err != nil {
			return store.Page{}, err
		}
	}
	q.Network = d.network
	return d.prices.List(ctx, q)
}

func (d *databaseSource) Pairs(ctx context.Context) ([]api.Pair, error) {
	q := store.Query{Network: d.network}
	timing, err := d.timing.Infer(ctx, d.prices, q, config.Default().FetchPriceInterval)
	if err != nil {
		return nil, err
	}
	series := d.series(timing)
	names, err := series.Pairs(ctx)
	if err != nil {
		return nil, err
	}
	tickers, err := series.Tickers(ctx, names, time.Now().Add(-api.ChangeRange))
	pairs := make([]api.Pair, len(tickers))
	for i := range tickers {
		pairs[i] = api.PairOf(&tickers[i])
	}
	return pairs, err
}

func (d *databaseSource) Series(ctx context.Context, pair price.Pair) (CandleSeries, error) {
	pairs, err := d.series(d.timing).Pairs(ctx)
	if err != nil {
		return CandleSeries{}, err
	}
	if pair == "" && len(pairs) > 1 && IsSet("GP_PAIRS") {
		cfg, err := config.LoadWithoutRoster()
		if err != nil {
			return CandleSeries{}, err
		}
		pair = cfg.PairOrder()[0]
	}
	if pair != "" && len(pairs) > 0 && !slices.Contains(pairs, pair) {
		return CandleSeries{}, fmt.Errorf("no prices for %s; available pairs: %s", pair, listNames(pairs))
	}
	pair, err = choosePair(pair, pairs)
	if err != nil {
		return CandleSeries{}, err
	}
	q := store.Query{Network: d.network, Pair: pair}
	timing, err := d.timing.Infer(ctx, d.prices, q, config.Default().FetchPriceInterval)
	return CandleSeries{Pair: pair, Pace: timing, Candles: d.series(timing).Candles}, err
}

func (d *databaseSource) series(timing store.Pace) *store.Series {
	return store.NewSeries(d.prices, d.network, timing, time.Now)
}

// choosePair returns the named pair, or the network's only pair if none is named.
func choosePair(named price.Pair, pairs []price.Pair) (price.Pair, error) {
	switch {
	case named != "" || len(pairs) == 0:
		return named, nil
	case len(pairs) == 1:
		return pairs[0], nil
	default:
		return "", fmt.Errorf("%w: --pair is required; available pairs: %s", global.ErrUsage, listNames(pairs))
	}
}

// listNames joins names for a message, and truncates a long list.
func listNames[S ~string](names []S) string {
	const maxNames = 10
	var shown []string
	for _, name := range names[:min(len(names), maxNames)] {
		shown = append(shown, fmt.Sprintf("%.64s", name))
	}
	if len(names) > maxNames {
		shown = append(shown, fmt.Sprintf("and %d more", len(names)-maxNames))
	}
	return strings.Join(shown, ", ")
}
