package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"time"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
)

// fundSource is a node.Source that takes its prices from the application.
type fundSource struct{}

func (fundSource) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
	value, err := price.Parse("102.75")
	if err != nil {
		return err
	}
	for _, pair := range pairs {
		found(price.Quote{Pair: pair, Price: value, At: time.Now().UTC()})
	}
	return nil
}

// Embed a node that signs the application's own prices. It is the only member of its network.
func ExampleServe() {
	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		fmt.Println(err)
		return
	}
	defer os.RemoveAll(dir)
	cfg, err := config.Parse(map[string]string{ // or config.Load, which reads the environment
		"GP_PAIRS":              "FUND-USD",
		"GP_MINIMUMSIGNERCOUNT": "1",
		"GP_FETCHPRICEINTERVAL": "1s",
		"GP_CONNECTIONADDR":     "/ip4/127.0.0.1/tcp/0",
		"GP_APIADDR":            "127.0.0.1:0",
		"GP_DATADIR":            dir,
	})
	if err != nil {
		fmt.Println(err)
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	parts := node.Parts{
		Log:    slog.New(slog.DiscardHandler),
		Now:    time.Now,
		Source: fundSource{},
		Observe: func(e node.Event) {
			if e.Kind == node.Certified && ctx.Err() == nil {
				cancel() // one price is enough for this example
				fmt.Println(e.Certificate.Answers[0].Pair, e.Certificate.Answers[0].Price)
			}
		},
	}
	if err := node.Serve(ctx, cfg, parts, "my-app 1.0"); err != nil {
		fmt.Println(err)
	}
	// Output: FUND-USD 102.75
}
