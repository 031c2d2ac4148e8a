package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
)

// chainTimeout bounds all questions of a command to a chain together.
const chainTimeout = 30 * time.Second

func rpcFlag(f *pflag.FlagSet, value *string) {
	textFlag(f, value, "rpc", "JSON-RPC `URL` of the chain; default: GP_RELAYRPC or GP_RELAYRPC_FILE")
}

// chooseRPC returns the URL of the flag or of the settings. It may be empty. No error shows a part of it.
func chooseRPC(flagged string) (string, error) {
	if flagged == "" {
		return config.RelayRPC()
	}
	rpc, err := input.HTTPURL(flagged)
	if err != nil {
		return "", fmt.Errorf("%w: --rpc: %w", global.ErrUsage, err)
	}
	return rpc, nil
}

// contractState is what a GossipPrice has at the last block.
type contractState struct {
	contracts.Settings
	network      string
	firstRelease bool
	owner        signing.Address
}

// askContract returns the state of a contract. Its errors have no secret of the URL.
func askContract(ctx context.Context, rpc string, address signing.Address) (contractState, error) {
	ctx, cancel := context.WithTimeout(ctx, chainTimeout)
	defer cancel()
	chain, err := ethclient.DialContext(ctx, rpc)
	if err != nil {
		return contractState{}, contracts.PlainError(err, rpc)
	}
	defer chain.Close()
	state, err := readContract(ctx, chain, address)
	if errors.Is(err, contracts.ErrNoContract) {
		return contractState{}, fmt.Errorf("%w: check the address, and that the RPC is of its chain", err)
	}
	return state, contracts.PlainError(err, rpc)
}

func readContract(ctx context.Context, chain *ethclient.Client, at signing.Address) (contractState, error) {
	deployed, err := contracts.Open(ctx, chain, common.Address(at))
	if _, refused := errors.AsType[contracts.Refusal](err); refused {
		return contractState{}, fmt.Errorf("%s is no GossipPrice: a PriceFeed names one in gossipPrice()", at)
	}
	if err != nil {
		return contractState{}, err
	}
	settings, err := deployed.Settings(ctx, nil)
	if err != nil {
		return contractState{}, err
	}
	if len(settings.Terms) == 0 {
		return contractState{}, fmt.Errorf("%s is no GossipPrice: it has no term", at)
	}
	owner, err := deployed.Owner(ctx)
	return contractState{
		Settings:     settings,
		network:      deployed.Network,
		firstRelease: deployed.FirstRelease,
		owner:        signing.Address(owner),
	}, err
}
