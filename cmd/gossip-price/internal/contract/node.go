package contract

import (
	"cmp"
	"context"
	"fmt"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

// readInputs returns what each pair is derived from, according to the feeds file or else a node. Without either, it
// returns what the settings show, and a doubt, because the nodes may have a feeds file.
func readInputs(ctx context.Context, dir, url string, cfg config.Config) (inputs price.Inputs, doubt, err error) {
	cli.FindFeeds(dir, &cfg)
	if err := cfg.ReadFeedsWithoutSecrets(); err != nil {
		return nil, nil, fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if cfg.Feeds != nil {
		return cfg.Inputs(), nil, nil
	}
	var response api.Inputs
	if err = askNode(ctx, url, "/v1/inputs", &response); err == nil && response.Network != cfg.Network {
		err = fmt.Errorf("the node belongs to network %.80q, not %q", response.Network, cfg.Network)
	}
	if err != nil {
		return cfg.Inputs(), global.Usagef("can't tell which pairs are derived from others: %w\n"+
			"Pass the network's directory and a node's --url, or set GP_FEEDS to the nodes' feeds file", err), nil
	}
	return response.Pairs, nil, nil
}

// nodePrices returns a node's latest prices. If the node doesn't respond, there are none, and the caller says so.
func nodePrices(ctx context.Context, url string) map[price.Pair]price.Price {
	var response api.Pairs
	_ = askNode(ctx, url, "/v1/pairs", &response)
	prices := map[price.Pair]price.Price{}
	for _, p := range response.Pairs {
		prices[p.Pair] = *cmp.Or(p.Price, new(price.Price))
	}
	return prices
}

func askNode(ctx context.Context, url, path string, response any) error {
	ctx, cancel := context.WithTimeout(ctx, admin.UrgentTimeout)
	defer cancel()
	node, err := cli.Client(url)
	if err != nil {
		return err
	}
	return node.Get(ctx, path, nil, response)
}
