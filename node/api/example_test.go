package api_test

import (
	"context"
	"fmt"

	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/health"
)

// Read a node's health checks.
func ExampleClient_Get() {
	node := startNode() // a real node that signs a price every second
	defer node.stop()
	ctx, nodeURL := context.Background(), node.url

	var result struct{ Checks []health.Check }
	if err := api.NewClient(nodeURL).Get(ctx, "/v1/checks", nil, &result); err != nil {
		fmt.Println(err)
		return
	}
	for _, check := range result.Checks {
		if check.Name == "journal" {
			fmt.Println(check.Name, check.State)
		}
	}
	// Output: journal ok
}
