package contract

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

// resumeFlags holds the flags of contract resume.
type resumeFlags struct {
	pairFlags
	from, until  string
	nothingWrong bool
}

func resumeCommand(env *cli.Env) *cobra.Command {
	var flags resumeFlags
	c := &cobra.Command{
		Use:   "resume [DIR] --pair PAIRS",
		Short: "Print the call that ends a pause",
		Long: `Print the call that ends the pause of some pairs, which only the owner can send.
Name the first and the last round whose signed price was wrong, whether or not
it was pushed. The contract never accepts those rounds again. After a mistaken
pause, pass --nothing-wrong, and no price is lost.

The command shows the price that consumers will then get, so check it. The call
reverts if one of the pairs is paused again before it is mined.` + pairsHelp,
		Example: `  data=$(gossip-price contract resume acme --pair ETH-USD \
    --wrong-from 2027-01-09T12:00:00Z --wrong-until 2027-01-09T12:20:00Z)
  # If the price that it shows is right
  cast send CONTRACT ${data:?} --ledger
  gossip-price contract resume acme --pair all --nothing-wrong`,
	}
	flags.register(c)
	cli.StartFlag(flags.set, &flags.from, "wrong-from", "`TIME` of the first wrong round")
	cli.TimeFlag(flags.set, &flags.until, "wrong-until", "`TIME` of the last wrong round")
	flags.set.BoolVar(&flags.nothingWrong, "nothing-wrong", false, "the pause was a mistake, and every signed price was right")
	c.RunE = func(c *cobra.Command, args []string) error {
		p, err := prepareResume(c.Context(), &flags, strings.Join(args, ""))
		if err != nil {
			return err
		}
		return flags.write(env, &p, "Consumers then get these prices at once:")
	}
	return c
}

// wrongRounds returns the arguments of resume. round may be zero.
func (f *resumeFlags) wrongRounds(round time.Duration) (from, until uint32, _ error) {
	start, end, err := input.Range(f.from, f.until, time.Now())
	switch {
	case err != nil:
		return 0, 0, global.Usagef("--wrong-from and --wrong-until: %w", err)
	case start.IsZero() != f.nothingWrong || end.IsZero() != f.nothingWrong:
		return 0, 0, global.Usagef("name the wrong rounds with --wrong-from and --wrong-until, or else pass --nothing-wrong; " +
			"'gossip-price prices --url NODE --pair PAIR' lists the signed prices")
	case end.After(time.Now()):
		return 0, 0, global.Usagef("--wrong-until is in the future, at %s", global.RFC3339(end))
	}
	from, until = uint32(max(start.Unix(), 0)), uint32(max(end.Unix(), 0))
	length := uint32(max(round/time.Second, 1))
	return from - from%length, until - until%length, nil
}

func prepareResume(ctx context.Context, flags *resumeFlags, dir string) (admin.Pause, error) {
	network, cfg, pairs, readErr := flags.read(dir)
	from, until, err := flags.wrongRounds(network.Round)
	if err := cmp.Or(readErr, err); err != nil {
		return admin.Pause{}, err
	}
	state, err := readTarget(ctx, flags.set, admin.Query{Pairs: pairs})
	if err != nil {
		return admin.Pause{}, err
	}
	inputs, doubt := readInputs(ctx, dir, *flags.url, cfg, &state, pairs)
	known := slices.Compact(slices.Sorted(slices.Values(slices.Concat(pairs, inputs.Pairs()))))
	state, err = readTarget(ctx, flags.set, admin.Query{Pairs: known})
	if err := cmp.Or(err, state.PairsErr); err != nil {
		return admin.Pause{}, err
	}
	paused := slices.DeleteFunc(known, func(pair price.Pair) bool { return !state.Pairs[pair].Paused })
	if flags.isAll() && len(paused) > 0 {
		pairs = slices.Clone(paused)
	}
	network.Latest = nodePrices(ctx, *flags.url)
	p, err := network.Resume(ctx, pairs, inputs, state, from, until)
	if others := slices.DeleteFunc(paused, func(pair price.Pair) bool { return slices.Contains(pairs, pair) }); len(others) > 0 {
		p.Warnings = append(p.Warnings, "the call doesn't resume "+health.Named(others, ", "))
	}
	return p, cmp.Or(err, doubt)
}
