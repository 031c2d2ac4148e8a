package contract

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

const pairsHelp = `

Each pair must be in GP_PAIRS, or have a feed or a pause in the contract. The
settings come from DIR, a directory created by 'org new', or else from the
environment. With several pairs, the command also needs the nodes' feeds file or
a node at --url, to tell which are derived. See docs/guides/contracts.md.` + legacyHelp

// pairFlags holds the flags that contract pause and contract resume share.
type pairFlags struct {
	list string
	url  *string
	json bool

	set *pflag.FlagSet
}

func (p *pairFlags) register(c *cobra.Command) {
	p.set = c.Flags()
	cli.TextFlag(p.set, &p.list, "pair", "comma-separated `PAIRS` to "+c.Name()+", or 'all'")
	cli.RejectRepeats(p.set, "pair")
	targetFlags(p.set)
	p.url = cli.URLFlag(c)
	p.set.BoolVar(&p.json, "json", false, "print the calldata and the pairs' state as JSON")
	c.Args = cli.OptionalArg
}

func (p *pairFlags) isAll() bool { return strings.EqualFold(input.Trim(p.list), "all") }

// read returns the network's settings, and the pairs that the flag names. It doesn't read the roster, because a mistake
// in that must not delay a pause.
func (p *pairFlags) read(dir string) (network admin.Network, cfg config.Config, pairs []price.Pair, err error) {
	if cfg, err = readConfig(dir); err != nil {
		return network, cfg, nil, err
	}
	if dir != "" {
		network.Name, network.Round = cfg.Network, cfg.FetchPriceInterval
	}
	switch {
	case p.isAll() && !knowsPairs(dir):
		return network, cfg, nil, global.Usagef("--pair all needs the network's directory or GP_PAIRS")
	case p.isAll():
		return network, cfg, cfg.Pairs, nil
	case p.list == "":
		return network, cfg, nil, global.Usagef("--pair is required, for example --pair ETH-USD")
	}
	named, err := config.Parse(map[string]string{"GP_PAIRS": p.list})
	if err != nil {
		err = global.Usagef("--pair takes a list like GP_PAIRS: %w", err)
	}
	return network, cfg, named.Pairs, err
}

func pauseCommand(env *cli.Env) *cobra.Command {
	var flags pairFlags
	c := &cobra.Command{
		Use:   "pause [DIR] --pair PAIRS",
		Short: "Print the call that pauses pairs",
		Long: `Print the call that immediately hides the prices of some pairs from consumers,
until the owner resumes them. It includes every pair that averages one of them,
or is converted from it and has fewer than two direct sources. The guardian or
the owner can send it, and relays keep pushing. If the contract can't be read
within 5 seconds, the command still prints the call.` + pairsHelp,
		Example: `  data=$(gossip-price contract pause acme --pair ETH-USD) &&
    cast send CONTRACT $data --ledger
  gossip-price contract pause acme --pair all`,
	}
	flags.register(c)
	only := c.Flags().Bool("only", false, "pause just the named pairs, and not those that are derived from them")
	c.RunE = func(c *cobra.Command, args []string) error {
		p, err := preparePause(c.Context(), &flags, strings.Join(args, ""), *only)
		if err != nil {
			return err
		}
		return flags.write(env, &p, "Consumers get no price for these pairs from then on, until the owner resumes them. "+
			"The stored prices are:")
	}
	return c
}

func preparePause(ctx context.Context, flags *pairFlags, dir string, only bool) (admin.Pause, error) {
	network, cfg, named, err := flags.read(dir)
	if err != nil {
		return admin.Pause{}, err
	}
	state, readErr, err := readUrgently(ctx, flags.set, admin.Query{Pairs: named})
	if err != nil {
		return admin.Pause{}, err
	}
	var inputs price.Inputs
	var doubt error
	if !only {
		inputs, doubt = readInputs(ctx, dir, *flags.url, cfg, &state, named)
	}
	for _, pair := range named {
		if _, isSigned := inputs[pair]; !isSigned && !state.Knows(pair) {
			if err := admin.CheckSigned(pair, cfg.Pairs); err != nil {
				return admin.Pause{}, global.Usagef("--pair: %w; check the spelling, and pass the network's newest directory", err)
			}
		}
	}
	pairs, checked := inputs.WithDerived(named)
	if flags.isAll() && !only {
		pairs, checked = inputs.Pairs(), nil
	} else if doubt != nil {
		return admin.Pause{}, fmt.Errorf("%w.\nTo pause just the pairs that you list, pass --only", doubt)
	}
	if readErr == nil && len(pairs) > len(named) {
		if state, readErr, err = readUrgently(ctx, flags.set, admin.Query{Pairs: pairs}); err != nil {
			return admin.Pause{}, err
		}
	}
	p, err := network.Pause(ctx, pairs, state, readErr)
	if len(checked) > 0 {
		p.Warnings = append(p.Warnings, "the call doesn't pause "+health.Named(checked, ", ")+
			", where direct sources overrule a wrong conversion unless they are down; check those prices, and add any wrong one to --pair")
	}
	if only {
		p.Warnings = append(p.Warnings, "with --only, any pair that averages these or is converted from them needs its own pause")
	}
	return p, err
}

// write prints a call, and the pairs' prices under a heading.
func (p *pairFlags) write(env *cli.Env, call *admin.Pause, heading string) error {
	var text explanation
	switch len(call.Senders) {
	case 0:
		text.linef("Send %s to the GossipPrice contract.", call.Text)
	case 1:
		text.linef("Send %s from the owner, %s.", call.Text, call.Senders[0])
	default:
		text.linef("Send %s from the guardian, %s, or the owner, %s.", call.Text, call.Senders[0], call.Senders[1])
	}
	if len(call.Senders) > 0 {
		text.linef("%s", heading)
		for _, pair := range call.Pairs {
			text.linef("  %s", describePrice(pair))
		}
	}
	text.writeWarnings(call.Warnings)
	return writeResult(env, p.json, call, &text, call.Data)
}
