package listing

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// Database reads the prices of one network from a database.
type Database struct {
	Network     string
	Explicit    bool                       // the user named the network
	Pace        store.Pace                 // Interval may be zero
	DefaultPair func() (price.Pair, error) // picks one of several pairs, or returns ""
	Notes       io.Writer                  // receives notices about the prices

	prices   store.Prices
	wasEmpty bool // the database had no rows so far, so the choice of network is still open
}

// Read opens the database at url, calls use, and closes the database. It never creates a SQLite file.
func (d *Database) Read(ctx context.Context, url string, use func(Source) error) (err error) {
	if file, embedded := config.EmbeddedStore(url); embedded {
		if _, err := os.Stat(file); err != nil {
			const hint = "select a database with --database sqlite:FILE, or a node with --url http://127.0.0.1:9000"
			return fmt.Errorf("open database: %w; %s", err, hint)
		}
	}
	if d.prices, err = store.OpenReader(ctx, url); err != nil {
		return err
	}
	if err = d.chooseNetwork(ctx); err == nil {
		err = use(d)
	}
	return errors.Join(err, d.prices.Close())
}

// chooseNetwork handles a database that doesn't contain the requested network. If the database has exactly
// one network and the user named none, it switches to that network. Otherwise it lists the available ones. It
// never overrides an explicit choice, so a script can't get another network's prices.
func (d *Database) chooseNetwork(ctx context.Context) error {
	networks, err := d.series(d.Pace).Networks(ctx)
	if d.wasEmpty && len(networks) == 0 {
		return err
	}
	var restriction string
	if db, ok := d.prices.(store.Restricted); ok && err == nil {
		restriction, err = db.Restriction(ctx)
	}
	if restriction != "" {
		fmt.Fprintln(d.Notes, "warning:", restriction)
	}
	if err != nil {
		return err
	}
	d.wasEmpty = len(networks) == 0
	switch {
	case slices.Contains(networks, d.Network):
	case d.wasEmpty:
		fmt.Fprintln(d.Notes, "this database has no prices yet")
	case len(networks) == 1 && !d.Explicit:
		d.Network = networks[0]
		fmt.Fprintf(d.Notes, "showing network %.64s, the only one in this database\n", d.Network)
	case restriction == "": // otherwise the network may only be hidden
		const note = "this database has no prices for network %s; use --network to select one of: %s\n"
		fmt.Fprintf(d.Notes, note, d.Network, listNames(networks))
	}
	return nil
}

// List implements Source.
func (d *Database) List(ctx context.Context, q store.Query) (store.Page, error) {
	if d.wasEmpty { // prices --follow may start before the first row
		if err := d.chooseNetwork(ctx); err != nil {
			return store.Page{}, err
		}
	}
	q.Network = d.Network
	return d.prices.List(ctx, q)
}

// Pairs implements Source.
func (d *Database) Pairs(ctx context.Context) ([]api.Pair, error) {
	timing, err := d.inferPace(ctx, "")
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

// Series implements Source.
func (d *Database) Series(ctx context.Context, pair price.Pair) (CandleSeries, error) {
	pairs, err := d.series(d.Pace).Pairs(ctx)
	if err != nil {
		return CandleSeries{}, err
	}
	if pair == "" && len(pairs) > 1 {
		if pair, err = d.DefaultPair(); err != nil {
			return CandleSeries{}, err
		}
	}
	if pair, err = choosePair(pair, pairs); err != nil {
		return CandleSeries{}, err
	}
	timing, err := d.inferPace(ctx, pair)
	return CandleSeries{Pair: pair, Pace: timing, Candles: d.series(timing).Candles}, err
}

func (d *Database) inferPace(ctx context.Context, pair price.Pair) (store.Pace, error) {
	q := store.Query{Network: d.Network, Pair: pair}
	return d.Pace.Infer(ctx, d.prices, q, config.Default().FetchPriceInterval)
}

func (d *Database) series(timing store.Pace) *store.Series {
	return store.NewSeries(d.prices, d.Network, timing, time.Now)
}

// choosePair returns the named pair, or the network's only pair if none is named.
func choosePair(named price.Pair, pairs []price.Pair) (price.Pair, error) {
	switch {
	case len(pairs) == 0 || slices.Contains(pairs, named):
		return named, nil
	case named != "":
		return "", fmt.Errorf("no prices for %s; available pairs: %s", named, listNames(pairs))
	case len(pairs) == 1:
		return pairs[0], nil
	default:
		return "", global.Usagef("--pair is required; available pairs: %s", listNames(pairs))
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
