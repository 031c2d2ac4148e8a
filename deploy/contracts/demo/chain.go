package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/big"
	"net/http"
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
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/transport"
	"github.com/gossip-price/gossip-price/node/api"
)

const blockTime = 2 * time.Second

// newChain starts a simulated chain that serves JSON-RPC on port. It funds each account with 1,000 ETH.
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
		rules.BogotaTime = nil // a future fork with different gas costs
		chain.Genesis.Config = &rules
	})
}

// mine produces blocks until ctx is canceled.
func mine(ctx context.Context, chain *simulated.Backend) {
	for global.Wait(ctx, blockTime) {
		chain.Commit()
	}
}

const maxAge = uint32((roundTime + time.Minute) / time.Second)

// owner returns the account that deploys the contract. Its key is public and has no value outside the demo.
func owner() *bind.TransactOpts {
	key := crypto.ToECDSAUnsafe(crypto.Keccak256([]byte("gossip-price demo")))
	return bind.NewKeyedTransactor(key, params.AllDevChainProtocolChanges.ChainID)
}

// contractAddress returns the contract's address, which is the same in every demo.
func contractAddress() common.Address { return crypto.CreateAddress(owner().From, 0) }

// network holds the devnet details needed to deploy the contract.
type network struct {
	Name    string `json:"network"`
	Members []struct{ Address common.Address }
}

// awaitNetwork polls a node for its network details until the node responds or ctx is canceled.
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

// deploy deploys a GossipPrice for the network, and sends the call that adds the pair's feed.
func deploy(ctx context.Context, chain simulated.Client, n network) error {
	var signers []common.Address
	for _, member := range n.Members {
		signers = append(signers, member.Address)
	}
	slices.SortFunc(signers, common.Address.Cmp)
	data, _, err := contracts.Creation("GossipPrice", n.Name, signers, uint8(roster.SafeQuorum(nodes)), maxAge, owner().From)
	if err != nil {
		return err
	}
	_, tx, err := bind.DeployContract(owner(), data, chain, nil)
	if err != nil {
		return fmt.Errorf("deploy the contract: %w", err)
	}
	if _, err := bind.WaitDeployed(ctx, chain, tx.Hash()); err != nil {
		return fmt.Errorf("wait for the deployment: %w", err)
	}
	compiled, _ := contracts.Read("GossipPrice") // Creation has read it too
	contract := bind.NewBoundContract(contractAddress(), compiled.ABI, chain, chain, chain)
	if _, err := contract.Transact(owner(), "addFeed", pair, uint8(8)); err != nil {
		return fmt.Errorf("add the feed: %w", err)
	}
	return nil
}

// readTimeout limits the wait for one chain, because the port may belong to another program that never responds.
const readTimeout = 10 * time.Second

var errNoDemo = errors.New("no demo is running")

// storedPrice is the result of the contract's latest function.
type storedPrice struct{ Price, Round, ObservedAt *big.Int }

// printPrice prints a pair's price from the first URL that serves a demo chain.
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

// fetchPrice reads a price from the contract. The error wraps errNoDemo if the contract can't be reached.
func fetchPrice(ctx context.Context, url string, wanted price.Pair) (storedPrice, error) {
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		return storedPrice{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()
	guarded := transport.Guard(&http.Transport{Proxy: http.ProxyFromEnvironment}, evmrpc.MayHaveKey(url))
	connection, err := rpc.DialOptions(ctx, url, rpc.WithHTTPClient(&http.Client{Transport: guarded}))
	if err != nil {
		return storedPrice{}, fmt.Errorf("connect to the chain: %w", err)
	}
	defer guarded.CloseIdleConnections()
	chain := ethclient.NewClient(connection)
	var stored storedPrice
	contract := bind.NewBoundContract(contractAddress(), compiled.ABI, chain, chain, chain)
	err = contract.Call(&bind.CallOpts{Context: ctx}, &[]any{&stored}, "latest", string(wanted))
	if _, reverted := ethclient.RevertErrorData(err); reverted {
		return storedPrice{}, fmt.Errorf("the contract has no price for %s: %w", wanted, err)
	}
	if err != nil {
		return storedPrice{}, fmt.Errorf("%w at %s: %w", errNoDemo, url, err)
	}
	return stored, nil
}
