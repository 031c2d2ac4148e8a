package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/global"
)

func (p *program) contractCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "contract",
		Short: "Print what to send to deploy a contract and to give it the roster, or check one",
		Long: `Print the data of transactions for the contracts GossipPrice and PriceFeed. These commands need no
key and send nothing: give the data to cast, a wallet or a multisig. docs/onchain.md has the steps.`,
		// The general error would name the first command of the alphabet, which is not the one to begin with.
		PreRunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("%w: want a command, such as: contract deploy DIR", global.ErrUsage)
		},
	}
	c.AddCommand(
		p.contractDeployCommand(), p.contractFeedCommand(), p.contractCheckCommand(),
		p.contractScheduleCommand(), p.contractRevokeCommand())
	return c
}
