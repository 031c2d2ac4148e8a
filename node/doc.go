// Package node runs a gossip-price node inside your program, for example to sign prices that only your program knows.
// To read prices from a node that runs elsewhere, use [github.com/gossip-price/gossip-price/node/client] instead.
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
// A price flows through four components: the observer fetches it, the signer collects a quorum, the keeper
// writes the certificate to the journal, and the writer (in consensus/store/writer) stores the row in the database.
// docs/internals/architecture.md has a diagram of these and the other components.
// Rule numbers refer to docs/internals/protocol.md.
package node
