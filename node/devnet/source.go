package devnet

import (
	"context"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node/api"
)

const probeTimeout = 4 * time.Second // twice what Coinbase gets to show that it can be reached

// openSource chooses where prices come from, and says so unless they are live. Made-up pairs have no live
// prices.
func (d *devnet) openSource(ctx context.Context, g *errgroup.Group, madeUp bool) error {
	why := "Recorded prices of November 2025 are replayed: they are not live."
	switch {
	case d.Prices == "live":
		return nil
	case d.Prices == "auto" && !madeUp:
		err := d.probe(ctx)
		if err == nil || ctx.Err() != nil {
			return ctx.Err()
		}
		why = fmt.Sprintf("Coinbase can't be reached: %v.\n%s", err, why)
	case d.Prices != "auto":
		why = fmt.Sprintf("The prices of %s are replayed: they are not live.", d.Prices)
	}
	replay, err := d.readReplayInterruptibly(ctx)
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return fmt.Errorf("listen for the replay: %w", err)
	}
	g.Go(func() error { return api.Serve(ctx, listener, replay) })
	d.sourceURL = "http://" + listener.Addr().String()
	fmt.Fprintln(d.Out, why)
	if recorded := d.recordedPair(); len(d.pairs) > 1 || d.pairs[0] != recorded {
		fmt.Fprintf(d.Out, "Only %s is recorded: the prices of other pairs are made up.\n", recorded)
	}
	return nil
}

// readReplayInterruptibly returns when ctx ends, even if the file is a pipe that nobody writes to.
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

// readReplay reads the file of --prices, or else the prices that the program has recorded.
func (d *devnet) readReplay() (*source.Replay, error) {
	csv := source.Recorded()
	if d.Prices != "auto" {
		file, err := os.Open(d.Prices)
		if err != nil {
			return nil, fmt.Errorf("%w: --prices takes auto, live or a CSV file: %w", global.ErrUsage, err)
		}
		defer func() { _ = file.Close() }()
		csv = file
	}
	pairs := append([]price.Pair{d.recordedPair()}, d.pairs...)
	replay, err := source.NewReplay(csv, pairs, d.Interval, time.Now)
	if err != nil {
		return nil, fmt.Errorf("%w: --prices %s: %w", global.ErrUsage, d.Prices, err)
	}
	return replay, nil
}

// recordedPair returns the pair that gets the recorded prices. The other pairs get made-up ones.
func (d *devnet) recordedPair() price.Pair {
	if d.Prices != "auto" && len(d.pairs) == 1 {
		return d.pairs[0]
	}
	return "ETH-USD"
}

// probe asks Coinbase for a price, once.
func (d *devnet) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	var failed error
	stopAtFirstAnswer := func(_ string, _ int, err error) {
		failed = err
		cancel()
	}
	market := source.New(source.Config{Sources: []string{"coinbase"}, Now: time.Now, Asked: stopAtFirstAnswer})
	defer market.Close()
	_ = market.Fetch(ctx, d.pairs[:1], func(price.Quote) {})
	return failed
}
