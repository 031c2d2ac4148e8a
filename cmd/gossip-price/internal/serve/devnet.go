package serve

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/source/mock"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/devnet"
)

// DevnetCommand returns the devnet command.
func DevnetCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "devnet",
		Short: "Run a complete local network in one process",
		Long: `Run a complete network in one process: a bootstrap node, member nodes, a SQLite
database and the status page. No setup is required.

Prices come from the exchanges. If Coinbase is unreachable, the devnet runs in
demo mode and replays recorded prices.

To see what a faulty node or exchange does to the price, use --lie or --offline.
The nodes are named node1, node2 and so on. Each round's line names the culprit
and shows the safety margin, which is how many more nodes can fail.

To try your own sources, pass a feeds file (see docs/guides/feeds.md). The
devnet then signs every pair in the file, unless you select some with --pairs.

These settings apply as they do on a node:
  ` + strings.Join(config.Tagged("devnet"), "\n  "),
		Args: cobra.NoArgs,
		Example: `  gossip-price devnet
  gossip-price devnet --lie node4=+5%
  gossip-price devnet --offline node3 --lie kraken=-3%
  gossip-price devnet --nodes 8 --interval 10s --duration 2m
  gossip-price devnet --pairs ETH-USD,BTC-USD,SOL-USD
  gossip-price devnet --feeds feeds.yaml
  gossip-price devnet --pairs 100 --data ./net`,
	}
	o := devnet.Options{Version: env.Version, Program: cli.CalledAs()}
	f := c.Flags()
	cli.IntFlag(f, &o.Nodes, "nodes", 4,
		fmt.Sprintf("run `N` member nodes, from %d to %d", devnet.MinNodes, devnet.MaxNodes))
	cli.DurationFlag(f, &o.Interval, "interval", 5*time.Second, "`DURATION` of a round")
	cli.DurationFlag(f, &o.Settle, "settle", 2*time.Second,
		"`DURATION` to wait after a price's last signature before storing it")
	cli.DurationFlag(f, &o.Flush, "flush", 2*time.Second, "`DURATION` between database writes")
	cli.DurationFlag(f, &o.Duration, "duration", 0, "stop after `DURATION` (default: run until interrupted)")
	f.StringVar(&o.Data, "data", "",
		"keep keys, journals, prices and roster.txt in `DIR` (default: ~/.gossip-price/devnet)")
	f.StringVar(&o.Database, "database", "", "database `URL` (default: GP_DATABASEURL, or a SQLite file in --data)")
	f.StringVar(&o.Pairs, "pairs", "",
		"comma-separated `LIST` of pairs, or a number of synthetic pairs (default: GP_PAIRS, or ETH-USD)")
	f.StringVar(&o.Prices, "prices", "auto",
		"price `SOURCE`: live, auto (live, or recorded if Coinbase is unreachable), "+
			"or the path of a CSV file with time and close columns")
	f.StringVar(&o.Feeds, "feeds", "", "YAML `FILE` with sources and rules per pair (default: GP_FEEDS)")
	cli.HostPortFlag(f, &o.API, "api", "127.0.0.1:9000", "serve the status page and API on `HOST:PORT`")
	lie := f.StringSlice("lie", nil, "skew the prices of a node or exchange; `NAME=PERCENT`, such as node4=+5%")
	offline := f.StringSlice("offline", nil, "take the node or exchange `NAME` offline")
	cli.DurationFlag(f, &o.FaultsAfter, "faults-after", 15*time.Second,
		"start --lie and --offline after `DURATION`")
	level := f.String("log", "warn", "node log `LEVEL`: debug, info, warn or error")
	c.RunE = func(c *cobra.Command, _ []string) error {
		minLevel, err := input.LogLevel(*level)
		if err != nil {
			return global.Usagef("--log %q: %w", *level, err)
		}
		if err := resolveDevnetPaths(&o); err != nil {
			return err
		}
		faults := mock.Faults{}
		err = cmp.Or(faults.Add("--lie", *lie, nil, mock.SetLie), faults.Add("--offline", *offline, nil, mock.SetSilent))
		if err != nil {
			return err
		}
		o.Faults = faults
		if err := applyEnvironment(&o, f.Changed("pairs")); err != nil {
			return err
		}
		out := cli.NewQueue(env.Stdout) // pausing the terminal with Ctrl-S must not block the nodes
		defer out.Close()
		o.Out = out
		o.Log = env.Logger(minLevel, "text")
		gossip.RouteLogs(o.Log.Handler())
		err = devnet.Run(c.Context(), o)
		if errors.Is(err, global.ErrSchema) || errors.Is(err, global.ErrInUse) {
			return fmt.Errorf("%w; choose another directory with --data", err)
		}
		return err
	}
	return c
}

// applyEnvironment applies the GP_ variables that are defaults for flags, and leaves the rest to the devnet.
func applyEnvironment(o *devnet.Options, hasPairs bool) error {
	settings := map[string]string{}
	o.Settings = settings
	for _, entry := range os.Environ() {
		if name, value, _ := strings.Cut(entry, "="); strings.HasPrefix(name, "GP_") && input.Trim(value) != "" {
			settings[name] = input.Trim(value)
		}
	}
	// --pairs and --feeds override GP_PAIRS. It then stays in settings, so the devnet reports it as ignored.
	if !hasPairs && o.Feeds == "" {
		o.Pairs = settings["GP_PAIRS"]
		delete(settings, "GP_PAIRS")
		if err := config.Validate(map[string]string{"GP_PAIRS": o.Pairs}); err != nil {
			return err
		}
	}
	o.Feeds = cmp.Or(o.Feeds, settings["GP_FEEDS"])
	if !hasPairs && o.Pairs == "" && o.Feeds == "" {
		o.Pairs = "ETH-USD"
	}
	for _, name := range []string{"GP_FEEDS", "GP_DATABASEURL", "GP_DATABASEURL" + config.FileSuffix} {
		delete(settings, name)
	}
	return nil
}

// resolveDevnetPaths resolves the devnet's database URL and data directory.
func resolveDevnetPaths(o *devnet.Options) (err error) {
	name := "--database"
	if input.Trim(o.Database) == "" {
		name = "GP_DATABASEURL"
		if o.Database, err = config.DatabaseURL(); err != nil {
			return err
		}
	}
	if o.Database, err = cli.ParseDatabase(name, o.Database); err != nil {
		return err
	}
	if strings.HasPrefix(o.Data, "~") { // shells don't expand the tilde in --data=~/net
		if _, err := input.Path(o.Data); err != nil {
			return global.Usagef("--data %q: %w", o.Data, err)
		}
	}
	if o.Data = cmp.Or(o.Data, cli.DevnetDir()); o.Data == "" {
		return global.Usagef("this user has no home directory; choose a data directory with --data")
	}
	return nil
}
