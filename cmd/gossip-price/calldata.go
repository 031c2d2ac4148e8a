package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay"
)

func (p *program) calldataCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "calldata ROUND|latest|-",
		Short: "Print what to send to the contract on an EVM chain, to push prices by hand",
		Long: `Print the data of a transaction to the contract GossipPrice. The prices are those of a running node or, with -,
those on stdin, as 'prices --json' writes them. Prices of several certificates need a transaction each: a line each.`,
		Example: `  cast send CONTRACT $(gossip-price calldata latest) --rpc-url URL --private-key KEY
  gossip-price calldata 2026-11-27T18:34:00Z --pairs ETH-USD,BTC-USD --json     # for ethers: contract.update(report)
  gossip-price calldata latest --contract-signers 0x..,0x..,0x..,0x..            # while members change
  gossip-price prices --at 2026-11-27T18:34:00Z --json | gossip-price calldata -`,
		Args: cobra.ExactArgs(1),
	}
	pairs := c.Flags().StringSlice("pairs", []string{"ETH-USD"}, "`LIST` of pairs to ask the node for")
	asJSON := c.Flags().Bool("json", false, "one JSON object a transaction: its data, and the report that it is made of")
	list := c.Flags().String("contract-signers", "",
		"comma `LIST` of the contract's signers: other signatures are left out, because it refuses them")
	target := urlFlag(c)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		var signers []signing.Address
		if c.Flags().Changed("contract-signers") {
			signers, err = parseContractSigners(*list)
			if err != nil {
				return err
			}
		}
		var rows []consensus.Row
		if args[0] == "-" {
			rows, err = collectRows(p.stdin)
		} else {
			rows, err = askPrices(c.Context(), *target, args[0], *pairs)
		}
		if err == nil && len(rows) == 0 {
			err = errors.New("no prices were given")
		}
		if err != nil {
			return err
		}
		if err := dropStrangers(rows, signers); err != nil {
			return err
		}
		return p.writeCalldata(rows, *asJSON)
	}
	return c
}

// collectRows returns all rows of an input, or the first fault in it.
func collectRows(in io.Reader) (rows []consensus.Row, err error) {
	err = readRows(in, func(line int, text []byte, err error) error {
		var row consensus.Row
		if err = cmp.Or(err, json.Unmarshal(text, &row)); err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		rows = append(rows, row)
		return nil
	})
	return rows, err
}

// askPrices asks a node for the prices of some pairs: those of a round, or the latest.
func askPrices(ctx context.Context, target, when string, pairs []string) (rows []consensus.Row, err error) {
	query := url.Values{}
	round, err := parseAsked(when, query)
	if err != nil || query.Has("id") {
		return nil, fmt.Errorf("%w: %.80q: want latest, - or a round, such as 2026-11-27T18:34:00Z", global.ErrUsage, when)
	}
	node, err := client(target)
	if err != nil {
		return nil, err
	}
	for _, pair := range pairs {
		var answer struct{ Proof consensus.Row }
		if err := node.Get(ctx, "/v1/prices/latest", url.Values{"pair": {pair}, "at": {round}}, &answer); err != nil {
			return nil, err
		}
		if newest := strconv.FormatInt(answer.Proof.RoundTime.Unix(), 10); round != "" && newest != round {
			return nil, fmt.Errorf("there is no price of %s for the round %s; the last one before it is %s", pair, round, newest)
		}
		rows = append(rows, answer.Proof)
	}
	return rows, nil
}

func (p *program) writeCalldata(rows []consensus.Row, asJSON bool) error {
	for _, group := range relay.ByCertificate(rows) {
		report, err := contracts.NewReport(group)
		if err != nil {
			return err
		}
		data, err := report.Calldata()
		if err != nil {
			return err
		}
		if asJSON {
			err = json.NewEncoder(p.stdout).Encode(map[string]any{"data": hexutil.Bytes(data), "report": report})
		} else {
			_, err = fmt.Fprintln(p.stdout, hexutil.Encode(data))
		}
		if err != nil {
			return fmt.Errorf("write calldata: %w", err)
		}
	}
	return nil
}
