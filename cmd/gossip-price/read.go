package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
)

// The commands that read stored prices share this file. It chooses the store, and the network in it.

// storeFlags name a price store, or a node that is asked in its place.
type storeFlags struct {
	network  string
	database string
	node     string
}

func (s *storeFlags) register(c *cobra.Command) {
	f := c.Flags()
	textFlag(f, &s.network, "network", "`NAME` of the network; default GP_NETWORK, else the database's only one")
	textFlag(f, &s.node, "url", "ask the node at this `URL`, such as http://10.0.0.7:9000, not the database")
	f.StringVar(&s.database, "database", "",
		"price store `URL`, postgres://.. or sqlite:FILE; default GP_DATABASEURL, else prices.db in GP_DATADIR")
	c.MarkFlagsMutuallyExclusive("url", "database")
	c.MarkFlagsMutuallyExclusive("url", "network")
}

// networkStore is one network in a price store.
type networkStore struct {
	prices  store.Prices
	network string
}

func (s *networkStore) series(pace store.Pace) *store.Series {
	return store.NewSeries(s.prices, s.network, pace, time.Now)
}

// readStore opens the price store of the flags or the settings, and closes it when read has returned.
func (p *program) readStore(ctx context.Context, flags *storeFlags, read func(*networkStore) error) error {
	database, network, err := flags.withSettings()
	if err != nil {
		return err
	}
	prices, err := openPrices(ctx, database)
	if err != nil {
		return err
	}
	s := &networkStore{prices: prices, network: network}
	isNamed := flags.network != "" || isSet("GP_NETWORK")
	err = p.chooseNetwork(ctx, s, isNamed)
	if err == nil {
		err = read(s)
	}
	return errors.Join(err, prices.Close())
}

// isSet reports whether a setting is given. An empty one counts as not given.
func isSet(name string) bool { return input.Trim(os.Getenv(name)) != "" }

// withSettings takes the database and the network from the settings, unless flags name them.
func (s *storeFlags) withSettings() (database, network string, err error) {
	database, err = parseDatabase("--database", s.database)
	if err != nil || (database != "" && s.network != "") {
		return database, s.network, err
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return "", "", err
	}
	return cmp.Or(database, cfg.StoreURL()), cmp.Or(s.network, cfg.Network), nil
}

// openPrices opens a price store. It makes no file.
func openPrices(ctx context.Context, url string) (store.Prices, error) {
	if file, embedded := config.EmbeddedStore(url); embedded {
		if _, err := os.Stat(file); err != nil {
			const wayOut = "name another one with --database sqlite:FILE, or a node with --url http://127.0.0.1:9000"
			return nil, fmt.Errorf("no price store: %w; %s", err, wayOut)
		}
	}
	return store.OpenReader(ctx, url)
}

// chooseNetwork says what the store has if it lacks the network, and takes its only one in place of the
// default. A network that the user has named stays: a script must not get the prices of another one.
func (p *program) chooseNetwork(ctx context.Context, s *networkStore, isNamed bool) error {
	networks, err := s.series(store.Pace{}).Networks(ctx)
	switch {
	case err != nil:
		return err
	case slices.Contains(networks, s.network):
	case len(networks) == 0:
		fmt.Fprintln(p.stderr, "this database has no prices yet")
	case len(networks) == 1 && !isNamed:
		s.network = networks[0]
		fmt.Fprintf(p.stderr, "showing network %.64s, the only one in this database\n", s.network)
	default:
		const note = "no price of network %s in this database; choose another network with --network: %s\n"
		fmt.Fprintf(p.stderr, note, s.network, listNames(networks))
	}
	return nil
}

// listNames joins the first of some names.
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
