package contract

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/rows"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/relay"
)

const calldataHelp = `Print the data of a transaction to the contract GossipPrice. The prices are those of a
running node or, with -, those on stdin, in any form that 'verify' reads. Prices of several certificates need
a transaction each: a line each. The data suits contracts of all releases.`

// calldataFlags are the flags of the command calldata.
type calldataFlags struct {
	pairs   []string
	json    bool
	signers string
	target  *string
}

// CalldataCommand returns the command calldata.
func CalldataCommand(env *cli.Env) *cobra.Command {
	var flags calldataFlags
	c := &cobra.Command{
		Use:   "calldata ROUND|latest|-",
		Short: "Print what to send to the contract on an EVM chain, to push prices by hand",
		Long:  calldataHelp,
		Example: `  cast send CONTRACT $(gossip-price calldata latest) --rpc-url URL --private-key KEY
  gossip-price calldata 2026-11-27T18:34:00Z --pairs ETH-USD,BTC-USD --json  # ethers: contract.update(report)
  gossip-price calldata latest --contract-signers 0x..,0x..,0x..,0x..        # if it lacks a member
  gossip-price prices --at 2026-11-27T18:34:00Z --json | gossip-price calldata -`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error { return runCalldata(env, c, &flags, args[0]) },
	}
	f := c.Flags()
	f.StringSliceVar(&flags.pairs, "pairs", []string{"ETH-USD"}, "`LIST` of pairs to ask the node for")
	f.BoolVar(&flags.json, "json", false,
		"one JSON object a transaction: its data, and the report that it is made of")
	f.StringVar(&flags.signers, "contract-signers", "",
		"comma `LIST` of the contract's signers for that round: it refuses other signatures, so they are left out")
	flags.target = cli.URLFlag(c)
	return c
}

func runCalldata(env *cli.Env, c *cobra.Command, flags *calldataFlags, when string) (err error) {
	var signers []signing.Address
	if c.Flags().Changed("contract-signers") {
		signers, err = parseContractSigners(flags.signers)
		if err != nil {
			return err
		}
	}
	var prices []consensus.Row
	if when == "-" {
		prices, err = collectRows(env.Stdin)
	} else {
		prices, err = askPrices(c.Context(), *flags.target, when, flags.pairs)
	}
	if err != nil {
		return err
	}
	if len(prices) == 0 {
		return errors.New("no prices were given")
	}
	if err := dropStrangers(prices, signers); err != nil {
		return err
	}
	return writeCalldata(env, prices, flags.json)
}

// collectRows returns all rows of an input, or the first fault in it. A row that was changed is a fault,
// because its transaction would cost gas and fail.
func collectRows(in io.Reader) (prices []consensus.Row, err error) {
	err = rows.Read(in, func(entry *rows.Entry) error {
		if err := entry.CheckContent(); err != nil {
			return fmt.Errorf("line %d: %w", entry.Line, err)
		}
		prices = append(prices, entry.Row)
		return nil
	})
	return prices, err
}

// askPrices asks a node for the prices of some pairs: those of a round, or the latest.
func askPrices(ctx context.Context, target, when string, pairs []string) (prices []consensus.Row, err error) {
	query := url.Values{}
	round, err := cli.ParseRound(when, query)
	if err != nil || query.Has("id") {
		const want = "want latest, - or a round, such as 2026-11-27T18:34:00Z"
		return nil, fmt.Errorf("%w: %.80q: %s", global.ErrUsage, when, want)
	}
	node, err := cli.Client(target)
	if err != nil {
		return nil, err
	}
	for _, pair := range pairs {
		row, err := askPrice(ctx, node, pair, round)
		if err != nil {
			return nil, err
		}
		prices = append(prices, row)
	}
	return prices, nil
}

// askPrice returns the price of exactly this round, or the latest if round is empty.
func askPrice(ctx context.Context, node *api.Client, pair, round string) (consensus.Row, error) {
	var answer struct{ Proof consensus.Row }
	query := url.Values{"pair": {pair}, "at": {round}}
	if err := node.Get(ctx, "/v1/prices/latest", query, &answer); err != nil {
		return consensus.Row{}, err
	}
	newest := strconv.FormatInt(answer.Proof.RoundTime.Unix(), 10)
	if round != "" && newest != round {
		const format = "there is no price of %s for the round %s; the last one before it is %s"
		return consensus.Row{}, fmt.Errorf(format, pair, round, newest)
	}
	return answer.Proof, nil
}

func writeCalldata(env *cli.Env, prices []consensus.Row, asJSON bool) error {
	for _, group := range relay.ByCertificate(prices) {
		report, err := contracts.NewReport(group)
		if err != nil {
			return err
		}
		data, err := report.Calldata()
		if err != nil {
			return err
		}
		if asJSON {
			err = json.NewEncoder(env.Stdout).Encode(map[string]any{"data": hexutil.Bytes(data), "report": report})
		} else {
			_, err = fmt.Fprintln(env.Stdout, hexutil.Encode(data))
		}
		if err != nil {
			return fmt.Errorf("write calldata: %w", err)
		}
	}
	return nil
}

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
