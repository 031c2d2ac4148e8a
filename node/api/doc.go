// Package api is a node's HTTP API, with a low-level [Client] for all its routes. It may use consensus, the store,
// and a node's status and health checks, but not its keys, its repair of missed rounds or package client.
//
// To read or stream prices, use [github.com/gossip-price/gossip-price/node/client] instead. That package verifies
// every price, and links far fewer modules. This package's Client verifies nothing, so use it for data that isn't
// signed. [Client.Candles] reads candles, and [Client.Get] reads any JSON route:
//
//	var result struct{ Checks []health.Check }
//	if err := api.NewClient(nodeURL).Get(ctx, "/v1/checks", nil, &result); err != nil {
//		fmt.Println(err)
//		return
//	}
//
// docs/reference/api.md describes all routes. [Server], with the types that it uses, is the node's implementation.
package api
