package contract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

const pauseHelp = `

The pair must be in GP_PAIRS, or already be stored or paused in the contract.
GP_PAIRS comes from DIR, a directory created by 'org new', or else from the
environment. If the contract can't be read within 5 seconds, the command still
prints the call. See docs/guides/contracts.md for the whole procedure.` + legacyHelp

// pauseFlags holds the flags of contract pause and contract resume.
type pauseFlags struct {
	pair price.Pair
	json bool

	set *pflag.FlagSet
}

func pauseCommand(env *cli.Env) *cobra.Command {
	return withPauseFlags(env, &cobra.Command{
		Use:   "pause [DIR] --pair PAIR",
		Short: "Print the call that pauses one pair",
		Long: `Print the calldata for pause, which immediately hides one pair's prices from
consumers, until the owner resumes it. The guardian or the owner can send it.
Other pairs aren't affected, and relays keep pushing.` + pauseHelp,
		Example: `  data=$(gossip-price contract pause acme --pair ETH-USD) &&
    cast send CONTRACT $data --ledger`,
	})
}

func resumeCommand(env *cli.Env) *cobra.Command {
	return withPauseFlags(env, &cobra.Command{
		Use:   "resume [DIR] --pair PAIR",
		Short: "Print the call that ends a pair's pause",
		Long: `Print the calldata for resume, which only the owner can send. The call clears
the pair's prices, and consumers get the first one that is observed after it.
The command shows the contract's newest price, so check that it has recovered.` + pauseHelp,
		Example: `  data=$(gossip-price contract resume acme --pair ETH-USD)
  # If the price that it shows is right
  cast send CONTRACT ${data:?} --ledger`,
	})
}

// withPauseFlags completes a command whose name is that of the contract's function.
func withPauseFlags(env *cli.Env, c *cobra.Command) *cobra.Command {
	flags := pauseFlags{set: c.Flags()}
	cli.PairFlag(flags.set, &flags.pair, "", "`PAIR` to "+c.Name()+", such as ETH-USD")
	cli.RejectRepeats(flags.set, "pair")
	targetFlags(flags.set)
	flags.set.BoolVar(&flags.json, "json", false, "print the calldata and the pair's state as JSON")
	c.Args = cli.OptionalArg
	c.RunE = func(c *cobra.Command, args []string) error {
		p, err := preparePause(c.Context(), c.Name(), &flags, strings.Join(args, ""))
		if err != nil {
			return err
		}
		if flags.json {
			return writeJSON(env, p)
		}
		return writeData(env, explainPause(&p), p.Data)
	}
	return c
}

func preparePause(ctx context.Context, function string, flags *pauseFlags, dir string) (admin.Pause, error) {
	if flags.pair == "" {
		return admin.Pause{}, fmt.Errorf("%w: --pair is required, for example --pair ETH-USD", global.ErrUsage)
	}
	var settings map[string]string // not the roster, because a mistake in that must not delay a pause
	if dir != "" {
		var err error
		if settings, err = org.ReadSettings(dir); err != nil {
			return admin.Pause{}, fmt.Errorf("%w: %w", global.ErrUsage, err)
		}
	}
	quick, cancel := context.WithTimeout(ctx, urgentTimeout)
	defer cancel()
	state, readErr := readTarget(quick, flags.set, admin.Query{Pairs: []price.Pair{flags.pair}, Prices: true})
	if ctx.Err() != nil || isMistake(readErr) {
		return admin.Pause{}, cmp.Or(ctx.Err(), readErr)
	}
	if !state.Knows(flags.pair) {
		signed, err := signedPairs(dir)
		if err := cmp.Or(err, admin.CheckSigned(flags.pair, signed)); err != nil {
			return admin.Pause{}, fmt.Errorf("%w: --pair: %w", global.ErrUsage, err)
		}
	}
	if readErr = cmp.Or(readErr, state.PairsErr); readErr != nil {
		return admin.UncheckedPause(function, flags.pair, readErr)
	}
	return admin.Network{Name: settings["GP_NETWORK"]}.Pause(function, flags.pair, state)
}

// isMistake reports whether a failed read shows a wrong flag or address, rather than a missing or unreachable RPC. A
// call to an address without code succeeds, so its sender would believe that the pair is paused.
func isMistake(readErr error) bool {
	isUnset := errors.Is(readErr, errNoRPC) || errors.Is(readErr, errNoContract)
	return errors.Is(readErr, global.ErrUsage) && !isUnset || admin.IsWrongAddress(readErr)
}

func explainPause(p *admin.Pause) *explanation {
	var text explanation
	switch len(p.Senders) {
	case 0:
		text.linef("Send %s to the GossipPrice contract.", p.Text)
	case 1:
		text.linef("Send %s from the owner, %s.", p.Text, p.Senders[0])
	default:
		text.linef("Send %s from the guardian, %s, or the owner, %s.", p.Text, p.Senders[0], p.Senders[1])
	}
	if !p.Round.IsZero() {
		text.linef("The contract's newest %s price is %s, from %s.", p.Pair, p.Price, global.RFC3339(p.Round))
	}
	if p.Function == "pause" {
		text.linef("Consumers get no %s price from then on, until the owner resumes the pair.", p.Pair)
		text.linef("Pairs that are converted from it, or that average it, need their own pause.")
	} else {
		text.linef("The call clears the pair's prices. Consumers get the first price that is observed after it.")
		text.linef("If the pair is an average, wait until the wrong prices have left its window.")
	}
	text.writeWarnings(p.Warnings)
	return &text
}
