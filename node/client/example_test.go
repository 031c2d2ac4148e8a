package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/node/client"
)

// Get a verified price.
func Example() {
	nodeURL, rosterPath, stop := startNode() // a stand-in for "gossip-price devnet"
	ctx := context.Background()

	roster, err := os.ReadFile(rosterPath)
	if err != nil {
		log.Fatal(err)
	}
	c, err := client.New(nodeURL, client.Config{Network: "devnet", Roster: roster, MaxAge: time.Minute})
	if err != nil {
		log.Fatal(err)
	}
	p, err := c.Latest(ctx, "ETH-USD")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(p.Pair, p.Price)
	stop()
	// Output: ETH-USD 3280.25
}

// stream calls use with each new price, until ctx is canceled or the node sends an invalid row.
func stream(ctx context.Context, c *client.Client, use func(client.Price)) error {
	for p, err := range c.Stream(ctx, "ETH-USD", "BTC-USD") {
		switch {
		case errors.Is(err, client.ErrStale):
			log.Printf("stop using %s: %v", p.Pair, err)
		case err != nil:
			return err
		default:
			use(p)
		}
	}
	return nil
}

func ExampleClient_Stream() {
	c, _, stop := connect()
	defer stop()

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	err := stream(ctx, c, func(p client.Price) {
		fmt.Println(p.Pair, p.Price)
		if p.Pair == "BTC-USD" {
			cancel()
		}
	})
	fmt.Println(err)
	// Output:
	// ETH-USD 3280.25
	// BTC-USD 97000.5
	// context canceled
}

// settle waits until the price at the time of a trade can no longer change.
func settle(ctx context.Context, c *client.Client, tradeTime time.Time) (client.Price, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	for {
		p, final, err := c.At(ctx, "ETH-USD", tradeTime)
		if final || err != nil && !errors.Is(err, client.ErrStale) {
			return p, err
		}
		time.Sleep(2 * time.Second)
	}
}

// Settle a trade on a final price.
func ExampleClient_At() {
	c, _, stop := connect()
	defer stop()

	p, err := settle(context.Background(), c, time.Now())
	fmt.Println(p.Price, err)
	// Output: 3280.25 <nil>
}

// List the prices of the last hour.
func ExampleClient_Range() {
	c, _, stop := connect()
	defer stop()

	for p, err := range c.Range(context.Background(), "ETH-USD", time.Now().Add(-time.Hour), time.Now()) {
		if err != nil {
			fmt.Println(err)
			return
		}
		fmt.Println(p.Price)
	}
	// Output: 3280.25
}

// Keep a price's row as proof, and verify it later. It fails once its price has been changed.
func ExampleVerifier() {
	c, config, stop := connect()
	defer stop()
	p, err := c.Latest(context.Background(), "ETH-USD")
	if err != nil {
		fmt.Println(err)
		return
	}
	row := p.Row()

	verifier, err := client.NewVerifier(config)
	if err != nil {
		fmt.Println(err)
		return
	}
	p, err = verifier.Verify(row, "ETH-USD")
	fmt.Println(p.Price, err)
	_, err = verifier.Verify([]byte(strings.Replace(string(row), "3280.25", "9999", 1)), "ETH-USD")
	fmt.Println(errors.Is(err, client.ErrMalformed))
	// Output:
	// 3280.25 <nil>
	// true
}
