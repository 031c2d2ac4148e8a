package serve

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/global/source/mock"
	"github.com/gossip-price/gossip-price/node/api"
)

// replayOptions holds the flags of replay-prices.
type replayOptions struct {
	addr   string
	file   string
	pair   price.Pair
	also   []string
	step   time.Duration
	lie    []string
	silent []string
	status []string
	json   bool
}

// ReplayCommand returns the replay-prices command.
func ReplayCommand(env *cli.Env) *cobra.Command {
	var o replayOptions
	c := &cobra.Command{
		Use:   "replay-prices",
		Short: "Serve recorded prices as a mock of the exchanges",
		Long: `Run a mock exchange server that replays recorded prices, for tests and offline
use. Point a node at it with GP_PRICEURL. Each source's API is served under
/<source>, and you can inject faults with --lie, --silent and --error.`,
		Args: cobra.NoArgs,
		Example: `  gossip-price replay-prices --addr 127.0.0.1:8080
  GP_PRICEURL=http://127.0.0.1:8080 \
    GP_SOURCES=coinbase,kraken,gemini,bitstamp gossip-price

  # Inject faults
  gossip-price replay-prices --lie kraken=+3% --silent gemini \
    --error bitstamp=451`,
		RunE: func(c *cobra.Command, _ []string) error { return runReplay(c.Context(), env, &o) },
	}
	f := c.Flags()
	cli.HostPortFlag(f, &o.addr, "addr", "127.0.0.1:8080", "listen on `HOST:PORT`")
	f.StringVar(&o.file, "file", "", "CSV `FILE` of recorded prices, with time and close columns "+
		"(default: Coinbase ETH-USD, November 2025)")
	cli.PairFlag(f, &o.pair, "ETH-USD", "`PAIR` that the recorded prices belong to")
	f.StringSliceVar(&o.also, "also", nil, "comma-separated `LIST` of extra pairs to serve with synthetic prices")
	cli.DurationFlag(f, &o.step, "step", time.Minute, "serve each recorded price for `DURATION`")
	f.StringSliceVar(&o.lie, "lie", nil, "skew a source's prices; `NAME=PERCENT`, such as kraken=+3%")
	f.StringSliceVar(&o.silent, "silent", nil, "never respond to requests for source `NAME`")
	f.StringSliceVar(&o.status, "error", nil,
		"make a source return an HTTP error; `NAME=STATUS`, such as gemini=429")
	f.BoolVar(&o.json, "json", false, "print the URL as JSON once the server is listening")
	return c
}

func runReplay(ctx context.Context, env *cli.Env, o *replayOptions) error {
	replay, err := o.open()
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", o.addr)
	if err != nil {
		return fmt.Errorf("listen for HTTP: %w", err)
	}
	url := "http://" + listener.Addr().String()
	fmt.Fprintf(env.Stderr, "serving recorded prices (not live) at %s\n", url)
	if o.json {
		if err := json.NewEncoder(env.Stdout).Encode(map[string]any{"url": url, "pair": o.pair}); err != nil {
			return errors.Join(err, listener.Close())
		}
	}
	return api.Serve(ctx, listener, replay)
}

func (o *replayOptions) open() (*source.Replay, error) {
	pairs := []price.Pair{o.pair}
	for _, name := range input.List(strings.Join(o.also, ",")) {
		pair, err := input.Pair(name)
		if err != nil {
			return nil, global.Usagef("--also %q: %w", name, err)
		}
		pairs = append(pairs, pair)
	}
	if o.step < time.Second {
		return nil, global.Usagef("--step must be at least 1s, got %s", o.step)
	}
	faults := mock.Faults{}
	err := cmp.Or(
		faults.Add("--lie", o.lie, source.Names(), mock.SetLie),
		faults.Add("--silent", o.silent, source.Names(), mock.SetSilent),
		faults.Add("--error", o.status, source.Names(), mock.SetStatus),
	)
	if err != nil {
		return nil, err
	}
	return mock.Open(o.file, pairs, o.step, faults)
}
