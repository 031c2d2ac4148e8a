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

// Source is where a command reads the prices of one network: a node or a database.
type Source interface {
	// List returns a page of prices. The source sets the query's network.
	store.Lister
	// Pairs returns every pair with its newest price and its change in 24 hours.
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

// SourceFlags choose the source of a command's prices.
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
	TextFlag(f, &s.network, "network", "`NAME` of the network; default GP_NETWORK, else the database's only one")
	TextFlag(f, &s.node, "url", "ask the node at this `URL`, such as http://10.0.0.7:9000, not the database")
	f.StringVar(&s.database, "database", "",
		"price store `URL`, postgres://.. or sqlite:FILE; default GP_DATABASEURL, else prices.db in GP_DATADIR")
	c.MarkFlagsMutuallyExclusive("url", "database")
	c.MarkFlagsMutuallyExclusive("url", "network")
}

// RegisterTiming adds --interval and --heartbeat, after Register. Pairs and Series depend on how often the
// network signs a price. A node knows that, but a database does not.
func (s *SourceFlags) RegisterTiming(c *cobra.Command) {
	s.timingFlags = c.Flags()
	DurationFlag(c.Flags(), &s.timing.Interval, "interval", 0,
		"`TIME` of the network's rounds; default GP_FETCHPRICEINTERVAL, else as the newest rows show it")
	DurationFlag(c.Flags(), &s.timing.Heartbeat, "heartbeat", 0,
		"`TIME` of GP_HEARTBEAT, for a network with GP_DEVIATIONTHRESHOLD; default: by these two settings")
	c.MarkFlagsMutuallyExclusive("url", "interval")
	c.MarkFlagsMutuallyExclusive("url", "heartbeat")
}

// Read calls use with the node of --url, or else with the database of the flags or the settings. It closes
// the source afterwards. The source writes remarks about its prices to notes.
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
	isNamed := s.network != "" || isSet("GP_NETWORK")
	err = database.chooseNetwork(ctx, notes, isNamed)
	if err == nil {
		err = use(database)
	}
	return errors.Join(err, prices.Close())
}

// resolveDatabase takes the database and the network from the settings, unless flags name them.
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

// resolveTiming takes from the settings what the flags don't say. Interval is zero if neither names it.
func (s *SourceFlags) resolveTiming() (store.Pace, error) {
	const day = 24 * time.Hour
	timing, given := s.timing, s.timingFlags
	if given == nil {
		return timing, nil
	}
	if given.Changed("interval") && (timing.Interval < time.Second || timing.Interval > day) {
		return timing, fmt.Errorf("%w: --interval %s, want 1s to 1d", global.ErrUsage, timing.Interval)
	}
	if timing.Heartbeat < 0 || timing.Heartbeat > 366*day {
		return timing, fmt.Errorf("%w: --heartbeat %s, want 0 to a year", global.ErrUsage, timing.Heartbeat)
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

// isSet reports whether a setting is given. An empty one counts as not given.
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

// Series leaves it to the node to reject a pair, because its database may have more pairs than its GP_PAIRS.
func (n nodeSource) Series(ctx context.Context, pair price.Pair) (CandleSeries, error) {
	response, err := n.getPairs(ctx)
	if err != nil {
		return CandleSeries{}, err
	}
	var pairs []price.Pair
	for i := range response.Pairs {
		pairs = append(pairs, response.Pairs[i].Pair)
	}
	pair, err = choosePair(pair, pairs)
	if err != nil {
		return CandleSeries{}, err
	}
	n.noteReplay(&response, pair)
	return CandleSeries{Pair: pair, Candles: n.Candles}, nil
}

func (n nodeSource) getPairs(ctx context.Context) (response api.Pairs, err error) {
	err = n.Get(ctx, "/v1/pairs", nil, &response)
	if errors.Is(err, api.ErrNotFound) {
		err = fmt.Errorf("%w; ask a gossip node of this version, or read its store with --database", err)
	}
	return response, err
}

// noteReplay says if a node's prices are not live: those of a pair, or of all if it is empty.
func (n nodeSource) noteReplay(response *api.Pairs, pair price.Pair) {
	isMadeUp := func(p api.Pair) bool { return p.MadeUp && p.Pair == pair }
	switch {
	case slices.ContainsFunc(response.Pairs, isMadeUp):
		fmt.Fprintf(n.notes, "the prices of %s are made up by this node's source\n", pair)
	case response.Source != "":
		fmt.Fprintln(n.notes, "this node's prices are recorded, not live")
	}
}

// databaseSource reads the prices of one network from a database.
type databaseSource struct {
	prices  store.Prices
	network string
	timing  store.Pace // of the flags or the settings; its Interval may be zero
}

// openPrices opens a price store. It makes no file.
func openPrices(ctx context.Context, url string) (store.Prices, error) {
	if file, embedded := config.EmbeddedStore(url); embedded {
		if _, err := os.Stat(file); err != nil {
			const hint = "name another one with --database sqlite:FILE, or a node with --url http://127.0.0.1:9000"
			return nil, fmt.Errorf("no price store: %w; %s", err, hint)
		}
	}
	return store.OpenReader(ctx, url)
}

// chooseNetwork handles a database without the requested network: it reports which networks are there, and
// switches to the only one if the user named none. It never overrides a network that the user named, so that a
// script can't get another network's prices.
func (d *databaseSource) chooseNetwork(ctx context.Context, notes io.Writer, isNamed bool) error {
	networks, err := d.series(d.timing).Networks(ctx)
	switch {
	case err != nil:
		return err
	case slices.Contains(networks, d.network):
	case len(networks) == 0:
		fmt.Fprintln(notes, "this database has no prices yet")
	case len(networks) == 1 && !isNamed:
		d.network = networks[0]
		fmt.Fprintf(notes, "showing network %.64s, the only one in this database\n", d.network)
	default:
		const note = "no price of network %s in this database; choose another network with --network: %s\n"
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
	if pair != "" && len(pairs) > 0 && !slices.Contains(pairs, pair) {
		return CandleSeries{}, fmt.Errorf("no price of %s; this network has %s", pair, listNames(pairs))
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

// inferTiming fills in a missing interval: the shortest time between the newest rounds of a pair, or of any
// pair if it is empty. With fewer than two rounds it is the default of the nodes.
func (d *databaseSource) inferTiming(ctx context.Context, pair price.Pair) (store.Pace, error) {
	timing := d.timing
	if timing.Interval > 0 {
		return timing, nil
	}
	const sample = 100
	page, err := d.List(ctx, store.Query{Pair: pair, Limit: sample})
	var distances []time.Duration
	for i := 1; i < len(page.Rows); i++ {
		if distance := page.Rows[i-1].RoundTime.Sub(page.Rows[i].RoundTime.Time); distance > 0 {
			distances = append(distances, distance)
		}
	}
	timing.Interval = config.Default().FetchPriceInterval
	if len(distances) > 0 {
		timing.Interval = slices.Min(distances)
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
		return "", fmt.Errorf("%w: --pair is missing; this network has %s", global.ErrUsage, listNames(pairs))
	}
}

// listNames joins names for a message, and truncates a long list.
func listNames[S ~string](names []S) string {
	const most = 10
	var shown []string
	for _, name := range names[:min(len(names), most)] {
		shown = append(shown, fmt.Sprintf("%.64s", name))
	}
	if len(names) > most {
		shown = append(shown, fmt.Sprintf("and %d more", len(names)-most))
	}
	return strings.Join(shown, ", ")
}
