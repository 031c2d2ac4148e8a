package contract

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

func scheduleCommand(env *cli.Env) *cobra.Command {
	var flags networkFlags
	c := &cobra.Command{
		Use:   "schedule DIR|ROSTER",
		Short: "Print the calls that schedule upcoming roster changes (offline)",
		Long: `Print a schedule call for each upcoming roster change, in the order to send
them. The calldata goes to stdout, one call per line, and a summary to stderr.

This command does not query the chain. It assumes that the contract has the
roster's current members and no scheduled changes. Use 'contract check' to work
from the contract's actual state.` + legacyHelp + networkHelp,
		Example: `  for data in $(gossip-price contract schedule acme); do
    cast send CONTRACT $data --ledger
  done
  gossip-price contract schedule roster.txt --json`,
		Args: cli.OneArg,
	}
	flags.register(c.Flags())
	asJSON := c.Flags().Bool("json", false, "print the calls as JSON")
	c.RunE = func(_ *cobra.Command, args []string) error {
		now := time.Now()
		network, err := flags.read(args[0], now)
		if err != nil {
			return err
		}
		calls, err := network.Schedule(now)
		if err != nil {
			return err
		}
		var text explanation
		text.writeWarnings(network.KeyWarnings(signing.Address{}, now))
		text.writeCalls(calls, false)
		return writeResult(env, *asJSON, map[string]any{"calls": calls}, &text, admin.SendableData(calls)...)
	}
	return c
}
