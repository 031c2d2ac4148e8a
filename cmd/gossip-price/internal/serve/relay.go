package serve

import (
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/relay"
)

// RelayCommand returns the command relay.
func RelayCommand(env *cli.Env) *cobra.Command {
	return &cobra.Command{
		Use:   "relay",
		Short: "Push signed prices to a contract on an EVM chain",
		Long: `Push signed prices to the contract GossipPrice of an EVM chain, when they move or are old. The relay pays with a key
of its own, relay.key in GP_DATADIR, which it makes on its first start. docs/relay.md lists its settings.
If GP_SIGNERS names a file, the relay follows it, and warns before the contract needs other settings.`,
		Example: `  GP_RELAYRPC=https://RPC GP_RELAYCONTRACT=0x.. GP_RELAYNODES=http://10.0.0.7:9000 gossip-price relay`,
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			signal.Ignore(syscall.SIGPIPE) // the reader of the log may go; the relay stays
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
