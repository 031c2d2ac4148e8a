package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/eth/ethconfig"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/ethclient/simulated"
	"github.com/ethereum/go-ethereum/node"
	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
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
