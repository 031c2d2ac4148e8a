package contract

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
)

func scheduleCommand(env *cli.Env) *cobra.Command {
	var flags networkFlags
	c := &cobra.Command{
		Use:   "schedule DIR|ROSTER",
		Short: "Print the calls for the roster's coming dates, without asking a chain",
		Long: `Print the data of a call of schedule for each coming date of the roster, a line each, in the order to
send them. What is in the data goes to stderr. This is for a contract that has today's members and no other
plan; 'contract check' asks the contract instead.` + networkHelp,
		Example: `  for data in $(gossip-price contract schedule acme); do cast send CONTRACT $data --ledger; done
  gossip-price contract schedule roster.txt --json`,
		Args: cobra.ExactArgs(1),
	}
	flags.register(c.Flags())
	asJSON := c.Flags().Bool("json", false, "one JSON object with the calls")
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
		var words explanation
		words.writeCalls(calls, false)
		return writeData(env, &words, dueData(calls)...)
	}
	return c
}

func planSchedules(network contractNetwork, now time.Time) ([]printedCall, error) {
	periods := network.Roster.PeriodsFrom(now)
	if len(periods) == 1 {
		return nil, errors.New("the roster has no coming date: 'contract check' compares today's members")
	}
	for _, period := range periods[1:] {
		if err := contracts.CheckTerm(period.Term); err != nil {
			return nil, fmt.Errorf("the contract would refuse the change of %s: %w", global.RFC3339(period.From), err)
		}
	}
	assumed := contracts.Settings{
		Terms:  []contracts.Term{{Term: periods[0].Term}},
		MaxAge: cmp.Or(network.MaxAge, longestMaxAge),
	}
	return encodeCalls(assumed.Plan(network.Goal, now).Calls...)
}
