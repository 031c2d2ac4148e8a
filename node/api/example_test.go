package api_test

import (
	"context"
	"fmt"
	"log"
	"net/url"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// maxAge should be a few times the interval between the network's prices.
const maxAge = time.Minute

// stream calls use with each new, verified price, until ctx is canceled.
func stream(ctx context.Context, nodeURL, network, rosterPath string, use func(consensus.Row)) error {
	members, err := roster.Open(rosterPath, 3, time.Now()) // the quorum is 3, unless the file sets one
	if err != nil {
		return err
	}
	verifier := (&consensus.Policy{Dated: members}).Verifier()
	newest := map[price.Pair]consensus.Round{}
	onPrice := func(row consensus.Row) error {
		if err := verifier.Verify(&row); err != nil {
			return err
		}
		if row.Network != network {
			return fmt.Errorf("it is for the network %q, not %q", row.Network, network)
		}
		// A node sends each price twice, and may send an old one.
		if row.Round() > newest[row.Pair] && time.Since(row.Round().Start()) < maxAge {
			newest[row.Pair] = row.Round()
			use(row)
		}
		return nil
	}
	client := api.NewClient(nodeURL)
	for {
		err := client.Follow(ctx, nil, onPrice)
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
			log.Printf("reconnecting: %v", err)
		}
	}
}

// Stream verified prices, and reconnect whenever the stream ends.
func Example() {
	node := startNode() // a real node that signs a price every second
	defer node.stop()

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	err := stream(ctx, node.url, "example", node.rosterPath, func(row consensus.Row) {
		if ctx.Err() == nil {
			fmt.Println(row.Pair, row.Price)
		}
		cancel() // one price is enough for this example
	})
	if err != nil {
		fmt.Println(err)
	}
	// Output: ETH-USD 3280.25
}

// Read a pair's latest price. Only the response's Proof is signed, so take the price from there.
func ExampleClient_Get() {
	node := startNode()
	defer node.stop()

	ctx, client := context.Background(), api.NewClient(node.url)
	var latest api.Latest
	query := url.Values{"pair": {"ETH-USD"}}
	if err := client.Get(ctx, "/v1/prices/latest", query, &latest); err != nil {
		fmt.Println(err)
		return
	}
	members, err := roster.Open(node.rosterPath, 3, time.Now())
	if err != nil {
		fmt.Println(err)
		return
	}
	row := latest.Proof
	if err := (&consensus.Policy{Dated: members}).Verifier().Verify(&row); err != nil {
		fmt.Println(err)
		return
	}
	if row.Network == "example" && row.Pair == "ETH-USD" && time.Since(row.Round().Start()) < maxAge {
		fmt.Println(row.Pair, row.Price)
	}
	// Output: ETH-USD 3280.25
}

// Find the highest price of the last hour. store.Pages requests one page after another, newest first.
func ExampleClient_List() {
	node := startNode()
	defer node.stop()
	node.awaitStoredPrice()

	members, err := roster.Open(node.rosterPath, 3, time.Now())
	if err != nil {
		fmt.Println(err)
		return
	}
	verifier := (&consensus.Policy{Dated: members}).Verifier()
	query := store.Query{Pair: "ETH-USD", Since: time.Now().Add(-time.Hour)}
	var highest price.Price
	for page, err := range store.Pages(context.Background(), api.NewClient(node.url).List, query) {
		if err != nil {
			fmt.Println(err)
			return
		}
		for _, row := range page.Rows {
			isWanted := row.Network == "example" && row.Pair == query.Pair && !row.Round().Start().Before(query.Since)
			if isWanted && verifier.Verify(&row) == nil {
				highest = price.Max(highest, row.Price)
			}
		}
	}
	fmt.Println(highest)
	// Output: 3280.25
}
