package serve

import (
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/relay"
)

// RelayCommand returns the relay command.
func RelayCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "relay",
		Short: "Push signed prices to a contract on an EVM chain",
		Long: `Push signed prices to a GossipPrice contract on an EVM chain, whenever a price
moves or the contract's price gets too old.

The relay pays for gas from its own account. Unless GP_RELAYKEYFILE is set, it
generates the key on first start, as relay.key in GP_DATADIR. If GP_SIGNERS is
a roster file, the relay watches it and warns you before the contract's signers
or quorum need updating.

See docs/guides/relay.md for the settings.`,
		Example: `  GP_RELAYRPC=https://RPC GP_RELAYCONTRACT=0x... \
    GP_RELAYNODES=http://10.0.0.7:9000 gossip-price relay`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			signal.Ignore(syscall.SIGPIPE) // keep running if the log consumer exits
			cfg, settings, err := config.LoadRelay()
			if err != nil {
				return err
			}
			log := env.Logger(cfg.LogLevel, cfg.LogFormat)
			for _, warning := range cfg.Warnings() {
				log.Warn(warning)
			}
			return relay.Serve(c.Context(), settings, log, env.Version)
		},
	}
}
