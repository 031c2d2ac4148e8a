package main

import (
	"context"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/global"
)

const blockTime = 2 * time.Second

// newChain starts a chain that serves JSON-RPC at a port. Each of the accounts has 1,000 coins.
func newChain(port int, accounts ...common.Address) *simulated.Backend {
	balances := types.GenesisAlloc{}
	for _, account := range accounts {
		balances[account] = types.Account{Balance: new(big.Int).Mul(big.NewInt(1000), big.NewInt(params.Ether))}
	}
	return simulated.NewBackend(balances, func(server *node.Config, chain *ethconfig.Config) {
		server.HTTPHost = loopback
		server.HTTPPort = port
		server.HTTPModules = []string{"eth"}
		rules := *chain.Genesis.Config
		rules.BogotaTime = nil // a fork to come, with other gas prices
		chain.Genesis.Config = &rules
	})
}

// mine makes blocks until ctx ends.
func mine(ctx context.Context, chain *simulated.Backend) {
	for global.Wait(ctx, blockTime) {
		chain.Commit()
	}
}
