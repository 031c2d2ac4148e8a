package contract

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
)

// deployFlags holds the flags of contract deploy.
type deployFlags struct {
	networkFlags
	owner     string
	testChain bool
	json      bool
}

func deployCommand(env *cli.Env) *cobra.Command {
	var flags deployFlags
	c := &cobra.Command{
		Use:   "deploy DIR|ROSTER --owner ADDRESS",
		Short: "Print the transaction data to deploy a GossipPrice contract",
		Long: `Print the transaction data to deploy a GossipPrice contract with the roster's
current members. The data goes to stdout and a summary to stderr. If the roster
has upcoming changes, run 'contract check' afterward to get the calls that
schedule them.` + legacyHelp + networkHelp,
		Example: `  data=$(gossip-price contract deploy acme --owner 0x..) &&
    cast send --private-key KEY --create $data
  gossip-price contract deploy roster.txt --network acme --interval 1m \
    --owner 0x.. --json`,
		Args: cli.OneArg,
		RunE: func(_ *cobra.Command, args []string) error { return deployContract(env, &flags, args[0]) },
	}
	f := c.Flags()
	flags.register(f)
	cli.TextFlag(f, &flags.owner, "owner",
		"owner `ADDRESS`, which can change the signers; use a multisig or timelock")
	f.BoolVar(&flags.testChain, "test-chain", false, "allow publicly known keys, such as anvil's test accounts")
	f.BoolVar(&flags.json, "json", false, "print the data and constructor arguments as JSON")
	return c
}

func deployContract(env *cli.Env, flags *deployFlags, source string) error {
	now := time.Now()
	network, err := flags.read(source, now)
	if err != nil {
		return err
	}
	owner, err := parseChainAddress("--owner", flags.owner)
	if err != nil {
		return err
	}
	if network.Name == "" {
		return global.Usagef("--network is required; use the nodes' GP_NETWORK")
	}
	if err := requireMaxAge(network); err != nil {
		return err
	}
	d, err := network.Deploy(owner, flags.testChain, now)
	if err != nil {
		return err
	}
	var text explanation
	text.linef("GossipPrice for network %s: quorum %d of %d, maxAge %d s, owner %s",
		d.Network, d.Quorum, len(d.Signers), d.MaxAge, d.Owner)
	text.writeMembers(network.Roster, d.Signers)
	if len(d.UpcomingDates) > 0 {
		text.linef("The roster changes at %s. Before then, send the calls from 'gossip-price contract check'.",
			global.RFC3339(d.UpcomingDates[0]))
	}
	if network.Round > time.Minute {
		text.linef("Rounds last %d s, so a price move can take that long to reach consumers. For volatile collateral, "+
			"use the settings of 'org new --preset onchain'.", network.Round/time.Second)
	}
	text.writeWarnings(d.Warnings)
	return writeResult(env, flags.json, d, &text, d.Data)
}
