package main

import (
	"fmt"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

// parseContractSigners refuses an empty list: it is what a failed call of cast leaves.
func parseContractSigners(list string) ([]signing.Address, error) {
	signers, err := roster.ParseList(list)
	if err != nil {
		return nil, fmt.Errorf("%w: --contract-signers: %w", global.ErrUsage, err)
	}
	if len(signers) == 0 {
		return nil, fmt.Errorf("%w: --contract-signers is empty: want the signers that the contract has",
			global.ErrUsage)
	}
	return signers, nil
}

// dropStrangers leaves only the signatures of the contract's signers in the rows. One other signature would
// make the contract refuse the report. It fails for a row that keeps too few. Without signers the rows stay
// as they are.
func dropStrangers(rows []consensus.Row, signers []signing.Address) error {
	if len(signers) == 0 {
		return nil
	}
	isStranger := func(a consensus.Attestation) bool { return !slices.Contains(signers, a.Signer) }
	for i := range rows {
		row := &rows[i]
		row.SignData = slices.DeleteFunc(row.SignData, isStranger)
		if 3*len(row.SignData) < 2*len(signers) { // no contract has a lower quorum, so the gas would be wasted
			return fmt.Errorf("%s of %s: %d of the contract's %d signers have signed, want two thirds or more: "+
				"take another round, or see 'gossip-price contract check'",
				row.Pair, input.FormatTime(row.RoundTime.Time), len(row.SignData), len(signers))
		}
	}
	return nil
}
