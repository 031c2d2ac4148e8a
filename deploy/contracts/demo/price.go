package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// readTimeout bounds the wait for one chain: another program may have the port, and never answer.
const readTimeout = 10 * time.Second

var errNoDemo = errors.New("no demo runs")

// storedPrice is what the contract's function latest returns.
type storedPrice struct{ Price, Round, ObservedAt *big.Int }

// printPrice prints the price of a pair at the first of some chains that is a demo's.
func printPrice(ctx context.Context, out io.Writer, wanted price.Pair, urls []string) error {
	var failures error
	for _, url := range urls {
		stored, err := fetchPrice(ctx, url, wanted)
		if errors.Is(err, errNoDemo) {
			failures = errors.Join(failures, err)
			continue
		}
		if err != nil {
			return err
		}
		dollars := new(big.Rat).SetFrac(stored.Price, big.NewInt(params.Ether)).FloatString(2)
		observed := input.FormatClock(time.UnixMilli(stored.ObservedAt.Int64()))
		_, err = fmt.Fprintf(out, "%s  %s  observed at %s\n", wanted, dollars, observed)
		return err
	}
	return failures
}

// fetchPrice asks the contract for a price. The error wraps errNoDemo if the contract does not answer.
func fetchPrice(ctx context.Context, url string, wanted price.Pair) (storedPrice, error) {
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		return storedPrice{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	chain, err := ethclient.DialContext(ctx, url)
	if err != nil {
		return storedPrice{}, fmt.Errorf("connect to the chain: %w", err)
	}
	defer chain.Close()
	var stored storedPrice
	contract := bind.NewBoundContract(contractAddress(), compiled.ABI, chain, chain, chain)
	err = contract.Call(&bind.CallOpts{Context: ctx}, &[]any{&stored}, "latest", string(wanted))
	if _, reverted := ethclient.RevertErrorData(err); reverted {
		return storedPrice{}, fmt.Errorf("the contract has no price of %s: %w", wanted, err)
	}
	if err != nil {
		return storedPrice{}, fmt.Errorf("%w at %s: %w", errNoDemo, url, err)
	}
	return stored, nil
}
