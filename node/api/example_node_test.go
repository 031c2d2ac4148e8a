package api_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
)

// exampleNode is the only member of the network "example".
type exampleNode struct {
	url    string
	events <-chan node.EventKind
	stop   func()
}

// startNode starts a node for the examples, and waits until it has signed a price.
func startNode() exampleNode {
	dir := orPanic(os.MkdirTemp("", "example"))
	key := orPanic(signing.GenerateKey())
	cfg := orPanic(config.Parse(map[string]string{
		"GP_NETWORK": "example", "GP_MINIMUMSIGNERCOUNT": "1", "GP_FETCHPRICEINTERVAL": "1s",
		"GP_CONNECTIONADDR": "/ip4/127.0.0.1/tcp/0", "GP_DATADIR": dir, "GP_SETTLEPERIOD": "1s", "GP_FLUSHINTERVAL": "1s",
	}))
	cfg.PrivateKey, cfg.Signers = key, []signing.Address{key.Address()}

	ctx, cancel := context.WithCancel(context.Background())
	log := slog.New(slog.DiscardHandler)
	server := orPanic(api.Listen(ctx, api.Options{Addr: "127.0.0.1:0", Log: log}))
	events := make(chan node.EventKind, 100)
	n := orPanic(node.New(ctx, cfg, node.Parts{
		Log: log, Now: time.Now, Source: fixedSource{},
		Observe: func(e node.Event) {
			select {
			case events <- e.Kind:
			default:
			}
		},
	}))
	server.Attach(n)
	var running sync.WaitGroup
	running.Go(func() { panicOn(server.Run(ctx)) })
	running.Go(func() { panicOn(n.Run(ctx)) })
	example := exampleNode{url: server.Addr(), events: events, stop: func() {
		cancel()
		running.Wait()
		panicOn(os.RemoveAll(dir))
	}}
	example.await(node.Certified)
	return example
}

func (n exampleNode) await(want node.EventKind) {
	timeout := time.After(time.Minute)
	for {
		select {
		case kind := <-n.events:
			if kind == want {
				return
			}
		case <-timeout:
			panic(fmt.Sprintf("the example's node has %s no price within a minute", want))
		}
	}
}

type fixedSource struct{}

func (fixedSource) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
	for _, pair := range pairs {
		found(price.Quote{Pair: pair, Price: orPanic(price.Parse("3280.25")), At: time.Now().UTC()})
	}
	return nil
}

func orPanic[T any](value T, err error) T {
	panicOn(err)
	return value
}

func panicOn(err error) {
	if err != nil {
		panic(err)
	}
}
