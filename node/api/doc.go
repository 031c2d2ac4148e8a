// Package api reads and streams prices from a gossip-price node. Applications start here, with [Client].
//
// A node can return anything, so verify each price against the network's roster, the file that lists its members.
// Get that file from the network's operators, not from the node. Then check the price's network, pair and age,
// because an old price keeps its valid signatures.
//
// # Stream verified prices
//
// This code needs four packages of this module:
//
//	"github.com/gossip-price/gossip-price/consensus"
//	"github.com/gossip-price/gossip-price/consensus/roster"
//	"github.com/gossip-price/gossip-price/global/price"
//	"github.com/gossip-price/gossip-price/node/api"
//
// The function stream reconnects whenever the stream ends. It doesn't fetch the prices that it missed meanwhile.
//
//	// maxAge should be a few times the interval between the network's prices.
//	const maxAge = time.Minute
//
//	// stream calls use with each new, verified price, until ctx is canceled.
//	func stream(ctx context.Context, nodeURL, network, rosterPath string, use func(consensus.Row)) error {
//		members, err := roster.Open(rosterPath, 3, time.Now()) // the quorum is 3, unless the file sets one
//		if err != nil {
//			return err
//		}
//		verifier := (&consensus.Policy{Dated: members}).Verifier()
//		newest := map[price.Pair]consensus.Round{}
//		onPrice := func(row consensus.Row) error {
//			if err := verifier.Verify(&row); err != nil {
//				return err
//			}
//			if row.Network != network {
//				return fmt.Errorf("it is for the network %q, not %q", row.Network, network)
//			}
//			// A node sends each price twice, and may send an old one.
//			if row.Round() > newest[row.Pair] && time.Since(row.Round().Start()) < maxAge {
//				newest[row.Pair] = row.Round()
//				use(row)
//			}
//			return nil
//		}
//		client := api.NewClient(nodeURL)
//		for {
//			err := client.Follow(ctx, nil, onPrice)
//			select {
//			case <-ctx.Done():
//				return nil
//			case <-time.After(time.Second):
//				log.Printf("reconnecting: %v", err)
//			}
//		}
//	}
//
// To try it, run "gossip-price devnet". Its first node is at http://127.0.0.1:9000, its network is "devnet", and its
// roster is ~/.gossip-price/devnet/roster.txt. To follow changes to the roster file, also run [roster.File.Watch].
//
// # Read prices
//
// This reads a pair's latest price. Only latest.Proof is signed, so verify that row, and take the price from it.
//
//	var latest api.Latest
//	query := url.Values{"pair": {"ETH-USD"}}
//	if err := client.Get(ctx, "/v1/prices/latest", query, &latest); err != nil {
//		fmt.Println(err)
//		return
//	}
//
// For past prices, pass [Client.List] to [store.Pages]. [Client.Candles] returns summaries, which aren't signed.
// docs/reference/api.md describes all routes.
//
// # Other packages for applications
//
//   - [github.com/gossip-price/gossip-price/consensus] verifies a price, also one from Postgres or a file.
//   - [github.com/gossip-price/gossip-price/consensus/roster] reads a roster.
//   - [github.com/gossip-price/gossip-price/consensus/signing] has addresses and keys.
//   - [github.com/gossip-price/gossip-price/global/price] compares and formats prices.
//   - [github.com/gossip-price/gossip-price/node] embeds a node.
//   - [github.com/gossip-price/gossip-price/global/config] has an embedded node's settings.
//
// The module's other packages are its implementation. So is this package's [Server], with the types that it uses.
package api
