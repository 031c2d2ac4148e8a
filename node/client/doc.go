// Package client reads verified prices from a gossip-price node or mirror. Applications start here.
//
// A node can return anything, so a [Client] checks the signatures, network, pair and age of every price, and returns
// only what the network's members signed. For that it needs the roster, the file that lists those members. Get the
// roster from the network's operators, not from the node.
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
// [Client.Stream] follows one or several pairs, and reconnects as needed. If a pair has no fresh price, the stream
// reports [ErrStale] and continues. Any other error ends it.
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
// [Client.At] returns the price at a time, and tells whether that price is final. [Client.Range] lists the prices
// between two times. [Price.Row] returns a price with its signatures, which a [Verifier] can check later without a
// node.
//
// # Errors
//
// Each error's message suggests a fix. Unless it is the error of your context, it matches exactly one kind with
// errors.Is, such as [ErrStale] or [ErrConnection]. It may also match [ErrHalted].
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
