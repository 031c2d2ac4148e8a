package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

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

	timing      store.Pace
	timingFlags *pflag.FlagSet // nil unless RegisterTiming was called
}

// Register adds --url, --database and --network to a command.
func (s *SourceFlags) Register(c *cobra.Command) {
	f := c.Flags()
	TextFlag(f, &s.network, "network", "network `NAME` (default: GP_NETWORK, or the only network in the database)")
	TextFlag(f, &s.node, "url", "read from the node at this `URL` instead of the database")
	f.StringVar(&s.database, "database", "",
		"database `URL`, postgres://... or sqlite:FILE (default: GP_DATABASEURL, or prices.db in GP_DATADIR)")
	c.MarkFlagsMutuallyExclusive("url", "database")
	c.MarkFlagsMutuallyExclusive("url", "network")
}

// RegisterTiming adds --interval and --heartbeat, and must be called after Register. Pairs and Series depend
// on how often the network signs a price, which a node knows but a database doesn't record.
func (s *SourceFlags) RegisterTiming(c *cobra.Command) {
	s.timingFlags = c.Flags()
	DurationFlag(c.Flags(), &s.timing.Interval, "interval", 0,
		"`DURATION` of a round (default: GP_FETCHPRICEINTERVAL, or inferred from recent rows)")
	DurationFlag(c.Flags(), &s.timing.Heartbeat, "heartbeat", 0,
		"maximum `DURATION` between updates (default: GP_HEARTBEAT if GP_DEVIATIONTHRESHOLD is set)")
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
	timing, err := s.resolveTiming()
	if err != nil {
		return err
	}
	url, network, err := s.resolveDatabase()
	if err != nil {
		return err
	}
	prices, err := openPrices(ctx, url)
	if err != nil {
		return err
	}
	database := &databaseSource{prices: prices, network: network, timing: timing}
	explicit := s.network != "" || isSet("GP_NETWORK")
	err = database.chooseNetwork(ctx, notes, explicit)
	if err == nil {
		err = use(database)
	}
	return errors.Join(err, prices.Close())
}

// resolveDatabase returns the database URL and network from the flags, falling back to the settings.
func (s *SourceFlags) resolveDatabase() (url, network string, err error) {
	url, err = ParseDatabase("--database", s.database)
	if err != nil || (url != "" && s.network != "") {
		return url, s.network, err
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return "", "", err
	}
	return cmp.Or(url, cfg.StoreURL()), cmp.Or(s.network, cfg.Network), nil
}

// resolveTiming returns the timing from the flags, falling back to the settings. Interval is zero if neither
// sets it.
func (s *SourceFlags) resolveTiming() (store.Pace, error) {
	const day = 24 * time.Hour
	timing, given := s.timing, s.timingFlags
	if given == nil {
		return timing, nil
	}
	if given.Changed("interval") && (timing.Interval < time.Second || timing.Interval > day) {
		return timing, fmt.Errorf("%w: --interval must be between 1s and 1d, got %s",
			global.ErrUsage, timing.Interval)
	}
	if timing.Heartbeat < 0 || timing.Heartbeat > 366*day {
		return timing, fmt.Errorf("%w: --heartbeat must be between 0 and 366d, got %s",
			global.ErrUsage, timing.Heartbeat)
	}
	intervalIsSetting := !given.Changed("interval") && isSet("GP_FETCHPRICEINTERVAL")
	heartbeatIsSetting := !given.Changed("heartbeat") && isSet("GP_DEVIATIONTHRESHOLD")
	if !intervalIsSetting && !heartbeatIsSetting {
		return timing, nil
	}
	cfg, err := config.LoadWithoutRoster()
	if intervalIsSetting {
		timing.Interval = cfg.FetchPriceInterval
	}
	if heartbeatIsSetting && cfg.DeviationThreshold > 0 {
		timing.Heartbeat = cfg.Heartbeat
	}
	return timing, err
}

// isSet reports whether an environment variable has a non-empty value.
func isSet(name string) bool { return input.Trim(os.Getenv(name)) != "" }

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
	prices  store.Prices
	network string
	timing  store.Pace // from the flags or settings; Interval may be zero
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
func (d *databaseSource) chooseNetwork(ctx context.Context, notes io.Writer, explicit bool) error {
	networks, err := d.series(d.timing).Networks(ctx)
	switch {
	case err != nil:
		return err
	case slices.Contains(networks, d.network):
	case len(networks) == 0:
		fmt.Fprintln(notes, "this database has no prices yet")
	case len(networks) == 1 && !explicit:
		d.network = networks[0]
		fmt.Fprintf(notes, "showing network %.64s, the only one in this database\n", d.network)
	default:
		const note = "this database has no prices for network %s; use --network to select one of: %s\n"
		fmt.Fprintf(notes, note, d.network, listNames(networks))
	}
	return nil
}

func (d *databaseSource) List(ctx context.Context, q store.Query) (store.Page, error) {
	q.Network = d.network
	return d.prices.List(ctx, q)
}

func (d *databaseSource) Pairs(ctx context.Context) ([]api.Pair, error) {
	timing, err := d.inferTiming(ctx, "")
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
	if pair == "" && len(pairs) > 1 && isSet("GP_PAIRS") {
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
	timing, err := d.inferTiming(ctx, pair)
	return CandleSeries{Pair: pair, Pace: timing, Candles: d.series(timing).Candles}, err
}

func (d *databaseSource) series(timing store.Pace) *store.Series {
	return store.NewSeries(d.prices, d.network, timing, time.Now)
}

// inferTiming fills in a missing interval with the shortest gap between recent rounds of pair, or of all
// pairs if pair is empty. With fewer than two rounds, it uses the default interval.
func (d *databaseSource) inferTiming(ctx context.Context, pair price.Pair) (store.Pace, error) {
	timing := d.timing
	if timing.Interval > 0 {
		return timing, nil
	}
	const sample = 100
	page, err := d.List(ctx, store.Query{Pair: pair, Limit: sample})
	var gaps []time.Duration
	for i := 1; i < len(page.Rows); i++ {
		if gap := page.Rows[i-1].RoundTime.Sub(page.Rows[i].RoundTime.Time); gap > 0 {
			gaps = append(gaps, gap)
		}
	}
	timing.Interval = config.Default().FetchPriceInterval
	if len(gaps) > 0 {
		timing.Interval = slices.Min(gaps)
	}
	return timing, err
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
