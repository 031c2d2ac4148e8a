package devnet

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/api"
)

const probeTimeout = 4 * time.Second // how long to wait for Coinbase before using recorded prices

// openSource selects the price source. For recorded prices, it starts a replay server and prints a notice.
// Synthetic pairs and faulty exchanges always use recorded prices, and custom sources never do.
func (d *devnet) openSource(ctx context.Context, g *errgroup.Group, synthetic bool) error {
	notice := "Demo mode: replaying recorded prices from November 2025."
	switch {
	case d.Prices == "live" || len(d.markets()) == 0:
		return nil
	case d.Prices == "auto" && !synthetic && !d.hasFaultyExchange():
		err := d.probe(ctx)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		notice = fmt.Sprintf("Coinbase is unreachable: %v.\n%s", err, notice)
	case d.Prices != "auto":
		notice = fmt.Sprintf("Demo mode: replaying recorded prices from %s.", d.Prices)
	}
	replay, err := d.readReplayInterruptibly(ctx)
	if err != nil {
		return err
	}
	replay.Fault = d.activeFault
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("start replay server: %w", err)
	}
	g.Go(func() error { return api.Serve(ctx, listener, replay) })
	d.sourceURL = "http://" + listener.Addr().String()
	fmt.Fprintln(d.Out, notice)
	if recorded := d.recordedPair(); !slices.Equal(d.markets(), []price.Pair{recorded}) {
		fmt.Fprintf(d.Out, "Only %s is recorded. Prices for other pairs are synthetic.\n", recorded)
	} else if !slices.Contains(d.pairs, recorded) { // a leg, which the user may not have had in mind
		fmt.Fprintf(d.Out, "They are used as the prices of %s.\n", recorded)
	}
	if d.Feeds != "" {
		fmt.Fprintln(d.Out, "This applies only to exchanges. Custom sources use their own URLs.")
	}
	return nil
}

// markets returns the pairs that the nodes request from exchanges.
func (d *devnet) markets() []price.Pair {
	return d.settings.Feeds.ExchangeMarkets(d.pairs, d.settings.Sources)
}

// readReplayInterruptibly is like readReplay, but returns when ctx is canceled even if the read is blocked on
// a pipe.
func (d *devnet) readReplayInterruptibly(ctx context.Context) (*source.Replay, error) {
	var replay *source.Replay
	done := make(chan error, 1)
	go func() {
		var err error
		replay, err = d.readReplay()
		done <- err
	}()
	select {
	case err := <-done:
		return replay, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readReplay loads the --prices file, or else the recording embedded in the binary.
func (d *devnet) readReplay() (*source.Replay, error) {
	csv := source.Recorded()
	if d.Prices != "auto" {
		file, err := os.Open(d.Prices)
		if err != nil {
			return nil, global.Usagef("--prices must be auto, live or a CSV file: %w", err)
		}
		defer func() { _ = file.Close() }()
		csv = file
	}
	pairs := append([]price.Pair{d.recordedPair()}, d.markets()...)
	replay, err := source.NewReplay(csv, pairs, d.Interval, time.Now)
	if err != nil {
		return nil, global.Usagef("--prices %s: %w", d.Prices, err)
	}
	return replay, nil
}

// recordedPair returns the pair that gets the recorded prices. Other pairs get synthetic prices. A CSV file
// doesn't name its pair. If a single pair is selected, the file is assumed to be for that pair, unless the
// file's name says ETH-USD.
func (d *devnet) recordedPair() price.Pair {
	isETH := d.Prices == "auto" || strings.HasPrefix(filepath.Base(d.Prices), "eth-usd-")
	if markets := d.markets(); !isETH && len(markets) == 1 {
		return markets[0]
	}
	return "ETH-USD"
}

// probe makes a single request to Coinbase to see whether it is reachable.
func (d *devnet) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var probeErr error
	stopAtFirstResponse := func(_ string, _ int, err error) {
		probeErr = err
		cancel()
	}
	market := source.New(source.Config{Sources: []string{"coinbase"}, Now: time.Now, Asked: stopAtFirstResponse})
	defer market.Close()
	_ = market.Fetch(ctx, d.markets()[:1], func(price.Quote) {})
	return probeErr
}
