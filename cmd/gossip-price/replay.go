package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/api"
)

// replayOptions are the flags of replay-prices.
type replayOptions struct {
	file, pair          string
	also                []string
	step                time.Duration
	lie, silent, status []string
}

func (p *program) replayCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "replay-prices",
		Short: "Serve recorded prices in place of all sources, for tests or without internet",
		Long: "Serve recorded prices in place of all sources, for tests or without internet.\n\n" +
			"It answers at /NAME as the source NAME does, and can do so wrongly.",
		Args: cobra.NoArgs,
		Example: `  gossip-price replay-prices --addr 127.0.0.1:8080
  GP_PRICEURL=http://127.0.0.1:8080 GP_SOURCES=coinbase,kraken,bitstamp,gemini gossip-price
  gossip-price replay-prices --lie kraken=+3% --silent gemini --error bitstamp=451`,
	}
	f, o := c.Flags(), replayOptions{}
	addr := f.String("addr", "127.0.0.1:8080", "`HOST:PORT` to serve at")
	f.StringVar(&o.file, "file", "",
		"recorded prices, a `CSV` file with the header time,close; default: ETH-USD at Coinbase in November 2025")
	f.StringVar(&o.pair, "pair", "ETH-USD", "the `PAIR` that was recorded")
	f.StringSliceVar(&o.also, "also", nil, "`LIST` of other pairs to serve, with made-up prices")
	durationFlag(f, &o.step, "step", time.Minute, "`TIME` for which each price is served")
	f.StringSliceVar(&o.lie, "lie", nil, "`NAME=PERCENT` to add to the prices of a source, such as kraken=+3%")
	f.StringSliceVar(&o.silent, "silent", nil, "`NAME` of a source that never answers")
	f.StringSliceVar(&o.status, "error", nil, "`NAME=STATUS` that a source answers instead of prices, such as gemini=429")
	asJSON := f.Bool("json", false, "one JSON object with the URL, as soon as it is served")
	c.RunE = func(c *cobra.Command, _ []string) error {
		replay, err := o.open()
		if err != nil {
			return err
		}
		listener, err := new(net.ListenConfig).Listen(c.Context(), "tcp", *addr)
		if err != nil {
			return fmt.Errorf("listen for HTTP: %w", err)
		}
		url := "http://" + listener.Addr().String()
		fmt.Fprintf(p.stderr, "replaying recorded prices, not live ones, at %s\n", url)
		if *asJSON {
			if err := json.NewEncoder(p.stdout).Encode(map[string]string{"url": url, "pair": o.pair}); err != nil {
				return errors.Join(err, listener.Close())
			}
		}
		return api.Serve(c.Context(), listener, replay)
	}
	return c
}

func (o *replayOptions) open() (*source.Replay, error) {
	var pairs []price.Pair
	for _, name := range append([]string{o.pair}, o.also...) {
		pair, err := price.ParsePair(strings.TrimSpace(name))
		if err != nil {
			return nil, fmt.Errorf("%w: --pair or --also: %w", global.ErrUsage, err)
		}
		pairs = append(pairs, pair)
	}
	if o.step < time.Second {
		return nil, fmt.Errorf("%w: --step %s, want at least 1s", global.ErrUsage, o.step)
	}
	faults, err := o.faults()
	if err != nil {
		return nil, err
	}
	csv := source.Recorded()
	if o.file != "" {
		f, err := os.Open(o.file)
		if err != nil {
			return nil, fmt.Errorf("open recorded prices: %w", err)
		}
		defer func() { _ = f.Close() }()
		csv = io.Reader(f)
	}
	replay, err := source.NewReplay(csv, pairs, o.step, time.Now)
	if err != nil {
		return nil, err
	}
	replay.Fault = func(name string) source.Fault { return faults[name] }
	return replay, nil
}

// faults returns what the flags say that is wrong with each source.
func (o *replayOptions) faults() (map[string]source.Fault, error) {
	faults := make(map[string]source.Fault)
	for flag, values := range map[string][]string{"--lie": o.lie, "--silent": o.silent, "--error": o.status} {
		for _, value := range values {
			name, what, _ := strings.Cut(value, "=")
			fault, bad := faults[name], false
			switch flag {
			case "--lie":
				percent, err := strconv.ParseFloat(strings.TrimSuffix(what, "%"), 64)
				fault.Lie, bad = int64(math.Round(percent*10_000)), err != nil || !(percent > -100 && percent <= 1000) // NaN too
			case "--silent":
				fault.Silent, bad = true, what != ""
			case "--error":
				status, err := strconv.Atoi(what)
				fault.Status, bad = status, err != nil || status < 400 || status > 599
			}
			if bad || !slices.Contains(source.Names(), name) {
				return nil, fmt.Errorf("%w: %s %s: see the examples; the sources are %s",
					global.ErrUsage, flag, value, strings.Join(source.Names(), ", "))
			}
			faults[name] = fault
		}
	}
	return faults, nil
}
