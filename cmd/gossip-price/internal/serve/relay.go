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
		Use:   "relay [DIR]",
		Short: "Push signed prices to a contract on an EVM chain",
		Long: `Push signed prices to a GossipPrice contract on an EVM chain, whenever a price
moves or the contract's price gets too old.

DIR is the directory that 'org new' created. The relay pushes its pairs, and
watches its roster to warn you before the contract or DIR needs updating.
Variables such as GP_PAIRS and GP_SIGNERS override it.

The relay pays for gas from its own account. Unless GP_RELAYKEYFILE or
GP_RELAYREMOTEKEY is set, it generates the key on first start, as relay.key in
GP_DATADIR.

GP_RELAYMAXFEE and GP_RELAYMAXSPEND limit what it pays, and have no default.
See docs/guides/relay.md to choose them, and for the other settings.`,
		Example: `  GP_RELAYRPC=https://RPC GP_RELAYCONTRACT=0x... \
    GP_RELAYMAXFEE=1500 GP_RELAYMAXSPEND=30 \
    GP_RELAYNODES=http://10.0.0.7:9000 gossip-price relay acme`,
		Args: cli.OptionalArg,
		RunE: func(c *cobra.Command, args []string) error {
			signal.Ignore(syscall.SIGPIPE) // keep running if the log consumer exits
			cfg, settings, err := loadRelay(args)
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

// loadRelay loads the settings, with defaults from the directory in args, if there is one.
func loadRelay(args []string) (config.Config, config.Relay, error) {
	if len(args) == 0 {
		return config.LoadRelay()
	}
	dir, err := cli.ReadDirectory(args[0])
	if err != nil {
		return config.Config{}, config.Relay{}, err
	}
	dir.Settings["GP_RELAYHEARTBEAT"] = dir.RelayHeartbeat().String()
	return dir.Settings.LoadRelay()
}
