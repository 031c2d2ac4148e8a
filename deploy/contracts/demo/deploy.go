package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
)

const (
	quorum = uint8(2*nodes/3 + 1)
	maxAge = uint32((roundTime + time.Minute) / time.Second)
)

// owner returns the account that deploys the contract. Its key is no secret: it is worth nothing elsewhere.
func owner() *bind.TransactOpts {
	key := crypto.ToECDSAUnsafe(crypto.Keccak256([]byte("gossip-price demo")))
	return bind.NewKeyedTransactor(key, params.AllDevChainProtocolChanges.ChainID)
}

// contractAddress returns where the contract is, on the chain of each demo.
func contractAddress() common.Address { return crypto.CreateAddress(owner().From, 0) }

// network is what the contract must know of the devnet.
type network struct {
	Name    string `json:"network"`
	Members []struct{ Address common.Address }
}

// awaitNetwork asks a node for its network until the node has started, or ctx ends.
func awaitNetwork(ctx context.Context, nodeURL string) (network, error) {
	var n network
	node := api.NewClient(nodeURL)
	for node.Get(ctx, "/v1/network", nil, &n) != nil {
		if !global.Wait(ctx, time.Second/10) {
			return network{}, ctx.Err()
		}
	}
	return n, nil
}

// deploy deploys a contract that takes the prices of a network, and waits until it is mined.
func deploy(ctx context.Context, chain simulated.Client, n network) error {
	var signers []common.Address
	for _, member := range n.Members {
		signers = append(signers, member.Address)
	}
	slices.SortFunc(signers, common.Address.Cmp)
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		return err
	}
	arguments, err := compiled.ABI.Pack("", n.Name, signers, quorum, maxAge, owner().From)
	if err != nil {
		return fmt.Errorf("encode the contract's settings: %w", err)
	}
	_, tx, err := bind.DeployContract(owner(), compiled.Bytecode, chain, arguments)
	if err != nil {
		return fmt.Errorf("deploy the contract: %w", err)
	}
	if _, err := bind.WaitDeployed(ctx, chain, tx.Hash()); err != nil {
		return fmt.Errorf("wait for the contract: %w", err)
	}
	return nil
}
