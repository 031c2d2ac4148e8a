package serve

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/devnet"
)

// DevnetCommand returns the command devnet.
func DevnetCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "devnet",
		Short: "Run a whole network in this process, with nothing to install",
		Args:  cobra.NoArgs,
		Example: `  gossip-price devnet
  gossip-price devnet --nodes 8 --interval 10s --duration 2m
  gossip-price devnet --pairs ETH-USD,BTC-USD,SOL-USD
  gossip-price devnet --pairs 100 --data ./net`,
	}
	o := devnet.Options{Version: env.Version, Program: cli.CalledAs()}
	f := c.Flags()
	cli.IntFlag(f, &o.Nodes, "nodes", 4,
		fmt.Sprintf("`N` gossip nodes, %d to %d", devnet.MinNodes, devnet.MaxNodes))
	cli.DurationFlag(f, &o.Interval, "interval", 5*time.Second, "`TIME` that a round takes")
	cli.DurationFlag(f, &o.Settle, "settle", 2*time.Second,
		"`TIME` after its last signature at which a price is saved")
	cli.DurationFlag(f, &o.Flush, "flush", 2*time.Second, "`TIME` between two savings")
	cli.DurationFlag(f, &o.Duration, "duration", 0, "stop after this `TIME`; 0: run until ctrl-C")
	f.StringVar(&o.Data, "data", "",
		"`DIR` for keys, journals, prices and roster.txt; default ~/.gossip-price/devnet")
	f.StringVar(&o.Database, "database", "", "price store `URL`; default GP_DATABASEURL, else a file in --data")
	f.StringVar(&o.Pairs, "pairs", "ETH-USD", "`LIST` of pairs, or how many made-up ones to try")
	f.StringVar(&o.Prices, "prices", "auto",
		"`auto|live|FILE`: Coinbase, or recorded prices if it can't be reached; "+
			"Coinbase alone; or recorded prices of your own, a CSV file with columns such as time and close")
	cli.HostPortFlag(f, &o.API, "api", "127.0.0.1:9000", "`HOST:PORT` of the page and the API")
	level := f.String("log", "warn", "lowest `LEVEL` of the nodes' logs on stderr: debug, info, warn or error")
	c.RunE = func(c *cobra.Command, _ []string) error {
		lowest, err := input.LogLevel(*level)
		if err != nil {
			return fmt.Errorf("%w: --log %q: %w", global.ErrUsage, *level, err)
		}
		if err := locateDevnet(&o); err != nil {
			return err
		}
		out := cli.NewQueue(env.Stdout) // ctrl-S stops the output and no node
		defer out.Close()
		o.Out = out
		o.Log = env.Logger(lowest, "text")
		gossip.RouteLogs(o.Log.Handler())
		err = devnet.Run(c.Context(), o)
		if errors.Is(err, global.ErrSchema) || errors.Is(err, global.ErrInUse) {
			return fmt.Errorf("%w; choose another folder with --data", err)
		}
		return err
	}
	return c
}

// locateDevnet sets where a devnet keeps its prices and its other files.
func locateDevnet(o *devnet.Options) (err error) {
	o.Database, err = cli.ParseDatabase("--database", o.Database)
	if err == nil && o.Database == "" {
		o.Database, err = databaseOfSettings()
	}
	if err != nil {
		return err
	}
	o.Data, err = devnetFolder(o.Data)
	return err
}

func databaseOfSettings() (string, error) {
	url, err := config.DatabaseURL()
	if err != nil {
		return "", err
	}
	return cli.ParseDatabase("GP_DATABASEURL", url)
}

func devnetFolder(flagged string) (string, error) {
	if strings.HasPrefix(flagged, "~") { // a shell does not expand it in --data=~/net
		if _, err := input.Path(flagged); err != nil {
			return "", fmt.Errorf("%w: --data %q: %w", global.ErrUsage, flagged, err)
		}
	}
	if flagged != "" {
		return flagged, nil
	}
	home, err := os.UserHomeDir()
	if err != nil {
		return "", fmt.Errorf("%w: this user has no home; name a folder with --data", global.ErrUsage)
	}
	return filepath.Join(home, ".gossip-price", "devnet"), nil
}
