package contract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

// inputsTimeout is short, because the node is asked even if the feeds file would do, and a pause is urgent.
const inputsTimeout = 2 * time.Second

// readInputs returns what each pair is derived from, according to the settings, the feeds file and a node together,
// because any of them may be outdated. doubt is set if neither the file nor the node covers some pair.
func readInputs(
	ctx context.Context, dir, url string, cfg config.Config, state *admin.State, named []price.Pair,
) (inputs price.Inputs, doubt error) {
	cli.FindFeeds(dir, &cfg)
	fileErr := cfg.ReadFeedsWithoutSecrets()
	if fileErr != nil {
		cfg.Feeds = nil
	}
	inputs, required := price.Inputs{}, named
	if knowsPairs(dir) {
		inputs, required = cfg.Inputs(), cfg.Pairs
	}
	fromNode, nodeErr := nodeInputs(ctx, url, cmp.Or(state.Network, cfg.Network), required)
	inputs.Merge(fromNode)
	if nodeErr == nil || knowsPairs(dir) && cfg.Feeds != nil {
		return inputs, nil
	}
	// A network's only pair has nothing to be derived from. Without settings, the contract must show that it is one.
	if len(required) == 1 && (knowsPairs(dir) || state.IsOnlyFeed(ctx, required[0])) {
		return inputs, nil
	}
	return inputs, global.Usagef("can't tell which pairs are derived from others: %w\n"+
		"Pass the network's directory, and either the --url of an up-to-date gossip node or the nodes' feeds file in GP_FEEDS.\n"+
		"If they have none, a file with just 'pairs: {}' says so", errors.Join(nodeErr, fileErr))
}

// knowsPairs reports whether the settings list the network's pairs, and don't just have the default.
func knowsPairs(dir string) bool { return dir != "" || cli.IsSet("GP_PAIRS") }

// nodeInputs asks a node for its inputs. If the node doesn't sign all the pairs, it returns the inputs with an error.
func nodeInputs(ctx context.Context, url, network string, pairs []price.Pair) (price.Inputs, error) {
	var response api.Inputs
	if err := askNode(ctx, inputsTimeout, url, "/v1/inputs", &response); err != nil {
		return nil, fmt.Errorf("ask the node: %w", err)
	}
	if response.Network != network {
		return nil, fmt.Errorf("the node belongs to network %.80q, not %.80q", response.Network, network)
	}
	for _, pair := range pairs {
		if _, found := response.Pairs[pair]; !found {
			return response.Pairs, fmt.Errorf("the node doesn't sign %s", pair)
		}
	}
	return response.Pairs, nil
}

// nodePrices returns a node's latest prices. If the node doesn't respond, there are none, and the caller says so.
func nodePrices(ctx context.Context, url string) map[price.Pair]price.Price {
	var response api.Pairs
	_ = askNode(ctx, admin.UrgentTimeout, url, "/v1/pairs", &response)
	prices := map[price.Pair]price.Price{}
	for _, p := range response.Pairs {
		prices[p.Pair] = *cmp.Or(p.Price, new(price.Price))
	}
	return prices
}

func askNode(ctx context.Context, timeout time.Duration, url, path string, response any) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	node, err := cli.Client(url)
	if err != nil {
		return err
	}
	return node.Get(ctx, path, nil, response)
}
