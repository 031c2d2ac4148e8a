// Package client reads verified prices from a gossip-price node or mirror, and is where applications start. It may
// use consensus and the HTTP client for nodes, but no server, database or libp2p code, so it links few modules.
//
// A [Client] doesn't trust the node. It checks every price's network, pair and age, and that a quorum of the network's
// members signed it. For that it needs the roster, the file that lists those members. Get the roster from the
// network's operators, not from the node.
//
//	roster, err := os.ReadFile(rosterPath)
//	if err != nil {
//		log.Fatal(err)
//	}
//	c, err := client.New(nodeURL, client.Config{Network: "devnet", Roster: roster, MaxAge: time.Minute})
//	if err != nil {
//		log.Fatal(err)
//	}
//	p, err := c.Latest(ctx, "ETH-USD")
//	if err != nil {
//		log.Fatal(err)
//	}
//	fmt.Println(p.Pair, p.Price)
//
// To try it, run "gossip-price devnet". Its first node is at http://127.0.0.1:9000, and its roster is
// ~/.gossip-price/devnet/roster.txt.
//
// # Stream prices
//
// [Client.Stream] follows one or more pairs, and reconnects as needed. If a pair has no fresh price, the stream
// yields [ErrStale] and continues. Any other error ends it.
//
//	for p, err := range c.Stream(ctx, "ETH-USD", "BTC-USD") {
//		switch {
//		case errors.Is(err, client.ErrStale):
//			log.Printf("stop using %s: %v", p.Pair, err)
//		case err != nil:
//			return err
//		default:
//			use(p)
//		}
//	}
//
// # Past prices
//
// The network signs prices in rounds, which start at fixed intervals. [Client.At] returns the price at a given time,
// and reports whether that price is final. [Client.Range] lists the prices between two times.
//
// # Offline verification
//
// A row is a price with its signatures, as JSON. [Price.Row] returns one, and a [Verifier] can check it later without
// a node.
//
// # Errors
//
// Test errors with errors.Is. If your context ends, you get its error. Any other error matches exactly one kind, such
// as [ErrStale] or [ErrConnection], and may also match [ErrHalted].
//
// # Other packages for applications
//
//   - [github.com/gossip-price/gossip-price/global/price] compares and formats prices.
//   - [github.com/gossip-price/gossip-price/node/api] reads a node's other routes, such as candles and health checks.
//   - [github.com/gossip-price/gossip-price/consensus] checks only a row's signatures.
//   - [github.com/gossip-price/gossip-price/consensus/roster] reads a roster.
//   - [github.com/gossip-price/gossip-price/consensus/signing] has addresses and keys.
//   - [github.com/gossip-price/gossip-price/node] embeds a node.
//   - [github.com/gossip-price/gossip-price/global/config] has an embedded node's settings.
//
// The module's other packages are its implementation.
package client
