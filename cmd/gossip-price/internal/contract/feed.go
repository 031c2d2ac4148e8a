package contract

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// maxDecimals is how many decimals a price has in the contract.
const maxDecimals = 18

// feedFlags are the flags of the command contract feed.
type feedFlags struct {
	pair     price.Pair
	decimals int
	json     bool

	set *pflag.FlagSet
}

// feedDeployment is the creation of a PriceFeed.
type feedDeployment struct {
	creation
	GossipPrice signing.Address `json:"gossip_price"`
	Pair        price.Pair      `json:"pair"`
	Decimals    int             `json:"decimals"`
}

func feedCommand(env *cli.Env) *cobra.Command {
	var flags feedFlags
	c := &cobra.Command{
		Use:   "feed CONTRACT --pair PAIR",
		Short: "Print the data that deploys a PriceFeed: one pair, as Chainlink's feeds show it",
		Long: `Print the data of a transaction that deploys a PriceFeed for one pair of the GossipPrice at the
address CONTRACT. With an RPC it first checks that contract.`,
		Example: `  cast send --private-key KEY --create $(gossip-price contract feed 0x.. --pair ETH-USD)
  gossip-price contract feed 0x.. --pair BTC-ETH --decimals 18 --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return deployFeed(c.Context(), env, &flags, args[0]) },
	}
	f := c.Flags()
	flags.set = f
	cli.PairFlag(f, &flags.pair, "", "`PAIR` of the feed, such as ETH-USD")
	cli.IntFlag(f, &flags.decimals, "decimals", 8, "an answer has `N` decimals; consumers expect 8 for dollars")
	rpcFlag(f)
	f.BoolVar(&flags.json, "json", false, "one JSON object: the data, and what it is made of")
	return c
}

func deployFeed(ctx context.Context, env *cli.Env, flags *feedFlags, contract string) error {
	address, err := parseChainAddress("CONTRACT", contract)
	if err != nil {
		return err
	}
	if flags.pair == "" { // a default would deploy a feed of the wrong pair, and nobody can change a feed
		return fmt.Errorf("%w: want --pair, such as ETH-USD", global.ErrUsage)
	}
	if flags.decimals < 0 || flags.decimals > maxDecimals {
		return fmt.Errorf("%w: --decimals %d, want 0 to %d", global.ErrUsage, flags.decimals, maxDecimals)
	}
	if err := checkFeedSource(ctx, flags.set, address); err != nil {
		return err
	}
	created, err := newCreation("PriceFeed", address, string(flags.pair), uint8(flags.decimals))
	if err != nil {
		return err
	}
	if flags.json {
		return writeJSON(env, feedDeployment{created, address, flags.pair, flags.decimals})
	}
	var words explanation
	words.linef("PriceFeed for %s with %d decimals, of the GossipPrice %s", flags.pair, flags.decimals, address)
	return writeData(env, &words, created.Data)
}

// checkFeedSource refuses an address that a PriceFeed refuses. Without an RPC it can't tell.
func checkFeedSource(ctx context.Context, flags *pflag.FlagSet, address signing.Address) error {
	rpc, err := chooseRPC(flags)
	if err != nil || rpc == "" {
		return err
	}
	state, err := askContract(ctx, rpc, address)
	if err != nil {
		return err
	}
	if state.firstRelease {
		return fmt.Errorf("%s is of the first release, and keeps no past rounds for a feed: "+
			"deploy a new one with 'gossip-price contract deploy'", address)
	}
	return nil
}
