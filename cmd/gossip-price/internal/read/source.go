package read

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/listing"
)

// sourceFlags selects where a command reads prices from.
type sourceFlags struct {
	node     string
	database string
	network  string
	timing   cli.TimingFlags
}

// register adds --url, --database and --network to a command.
func (s *sourceFlags) register(c *cobra.Command) {
	f := c.Flags()
	cli.TextFlag(f, &s.network, "network", "network `NAME` (default: GP_NETWORK, or the only network in the database)")
	cli.TextFlag(f, &s.node, "url", "read from the node at this `URL` instead of the database")
	f.StringVar(&s.database, "database", "",
		"database `URL`, postgres://... or sqlite:FILE (default: GP_DATABASEURL, prices.db in GP_DATADIR, "+
			"or the devnet's)")
	c.MarkFlagsMutuallyExclusive("url", "database")
	c.MarkFlagsMutuallyExclusive("url", "network")
}

// registerTiming adds the cli.TimingFlags, which Pairs and Series depend on. It must be called after register.
func (s *sourceFlags) registerTiming(c *cobra.Command) {
	s.timing.Register(c.Flags())
	c.MarkFlagsMutuallyExclusive("url", "interval")
	c.MarkFlagsMutuallyExclusive("url", "heartbeat")
}

// read opens the source, calls use, and closes the source. The source is the node at --url if set, and
// otherwise the database given by the flags or settings. Notices about the prices are written to notes.
func (s *sourceFlags) read(ctx context.Context, notes io.Writer, use func(listing.Source) error) error {
	if s.node != "" {
		node, err := cli.Client(s.node)
		if err != nil {
			return err
		}
		return use(listing.Node{Client: node, Notes: notes})
	}
	timing, err := s.timing.Resolve()
	if err != nil {
		return err
	}
	url, network, err := s.resolveDatabase(notes)
	if err != nil {
		return err
	}
	database := &listing.Database{
		Network:     network,
		Explicit:    s.network != "" || cli.IsSet("GP_NETWORK"),
		Pace:        timing,
		DefaultPair: firstPair,
		Notes:       notes,
	}
	return database.Read(ctx, url, use)
}

// firstPair returns the first pair in GP_PAIRS, or "" if that is unset.
func firstPair() (price.Pair, error) {
	if !cli.IsSet("GP_PAIRS") {
		return "", nil
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return "", err
	}
	return cfg.PairOrder()[0], nil
}

// resolveDatabase returns the database URL and network from the flags, falling back to the settings. If nothing
// selects a database or network and the default database doesn't exist, it uses the devnet's.
func (s *sourceFlags) resolveDatabase(notes io.Writer) (url, network string, err error) {
	url, err = cli.ParseDatabase("--database", s.database)
	if err != nil || (url != "" && s.network != "") {
		return url, s.network, err
	}
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return "", "", err
	}
	network = cmp.Or(s.network, cfg.Network)
	isDefault := url == "" && cfg.DatabaseURL == "" && !cli.IsSet("GP_DATADIR")
	wantsDevnet := network == "devnet" || s.network == "" && !cli.IsSet("GP_NETWORK")
	own, _ := config.EmbeddedStore(cfg.StoreURL())
	if file := filepath.Join(cli.DevnetDir(), "prices.db"); isDefault && wantsDevnet && !exists(own) && exists(file) {
		fmt.Fprintf(notes, "reading the devnet's database, %s\n", file)
		return "sqlite:" + file, "devnet", nil
	}
	return cmp.Or(url, cfg.StoreURL()), network, nil
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return !errors.Is(err, os.ErrNotExist)
}
