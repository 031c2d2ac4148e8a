package contract

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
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
		calls, err := planSchedules(network, now)
		if err != nil {
			return err
		}
		if *asJSON {
			return writeJSON(env, map[string]any{"calls": calls})
		}
		var text explanation
		text.writeWarnings(network.keyWarnings(signing.Address{}, now))
		text.writeCalls(calls, false)
		return writeData(env, &text, sendableData(calls)...)
	}
	return c
}

func planSchedules(network contractNetwork, now time.Time) ([]printedCall, error) {
	periods := network.Roster.PeriodsFrom(now)
	if len(periods) == 1 {
		return nil, errors.New("the roster has no upcoming changes; 'contract check' compares the current members")
	}
	for _, period := range periods[1:] {
		if err := contracts.CheckTerm(period.Term); err != nil {
			return nil, fmt.Errorf("the contract would reject the change at %s: %w",
				global.RFC3339(period.From), err)
		}
	}
	assumed := contracts.Settings{
		Terms:  []contracts.Term{{Term: periods[0].Term}},
		MaxAge: cmp.Or(network.MaxAge, longestMaxAge),
	}
	return encodeCalls(assumed.Plan(network.Goal, now).Calls...)
}
