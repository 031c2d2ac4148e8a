// Package node assembles a gossip-price node from its stages, and runs their goroutines. It may use every stage, and
// none of them uses it.
//
// Use it to run a node inside your program, for example to sign prices that only your program knows. To read prices
// from a node that runs elsewhere, use [github.com/gossip-price/gossip-price/node/client] instead.
//
// [Serve] runs a node and its HTTP API until ctx is canceled. It takes the settings from [config.Load] or
// [config.Parse], and its dependencies as [Parts]:
//
//	parts := node.Parts{
//		Log:    slog.New(slog.DiscardHandler),
//		Now:    time.Now,
//		Source: fundSource{},
//	}
//	if err := node.Serve(ctx, cfg, parts, "my-app 1.0"); err != nil {
//		fmt.Println(err)
//	}
//
// Set Parts.Observe to be told of each signed price. [New] and [Node.Run] run a node without the HTTP API.
//
// Without a [Source], the node queries the exchanges in its settings. Your own Source reports each price with the
// time at which it fetched it:
//
//	func (fundSource) Fetch(_ context.Context, pairs []price.Pair, found func(price.Quote)) error {
//		value, err := price.Parse("102.75")
//		if err != nil {
//			return err
//		}
//		for _, pair := range pairs {
//			found(price.Quote{Pair: pair, Price: value, At: time.Now().UTC()})
//		}
//		return nil
//	}
//
// # Inside a node
//
// docs/internals/architecture.md has a diagram of the stages.
// Rule numbers refer to docs/internals/protocol.md.
package node
