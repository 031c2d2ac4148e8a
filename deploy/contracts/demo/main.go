// Command demo shows prices that arrive in a contract: it runs a network of four nodes, an Ethereum chain for tests with
// the contract on it, and a relay, all in this process. With a pair as its argument it reads the price from the contract of
// a demo that runs.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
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
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/devnet"
	"github.com/gossip-price/gossip-price/node/relay"
)

const (
	pair     = "ETH-USD"
	nodeAddr = "127.0.0.1:9000"
	rpcAddr  = "127.0.0.1:8545"
	interval = 5 * time.Second // of rounds
	block    = 2 * time.Second
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal ends the process at once
	var err error
	if len(os.Args) > 1 {
		err = show(ctx, os.Stdout, os.Args[1])
	} else {
		err = run(ctx, os.Stdout)
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "demo: %v\n", err)
		os.Exit(1) //nolint:forbidigo // this is main
	}
}

// owner returns who deploys the contract, and where it is then. The key is no secret: it is worth nothing elsewhere.
func owner() (opts *bind.TransactOpts, contract common.Address) {
	key := crypto.ToECDSAUnsafe(crypto.Keccak256([]byte("gossip-price demo")))
	opts = bind.NewKeyedTransactor(key, params.AllDevChainProtocolChanges.ChainID)
	return opts, crypto.CreateAddress(opts.From, 0)
}

// show reads the price of a pair from the contract.
func show(ctx context.Context, out io.Writer, pair string) error {
	chain, err := ethclient.DialContext(ctx, "http://"+rpcAddr)
	if err != nil {
		return err
	}
	defer chain.Close()
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		return err
	}
	_, address := owner()
	var latest struct{ Price, Round, ObservedAt *big.Int }
	contract := bind.NewBoundContract(address, compiled.ABI, chain, chain, chain)
	err = contract.Call(&bind.CallOpts{Context: ctx}, &[]any{&latest}, "latest", pair)
	if _, answered := errors.AsType[rpc.Error](err); answered {
		return fmt.Errorf("the contract has no price of %s: %w", pair, err)
	}
	if err != nil {
		return fmt.Errorf("no demo runs: %w", err)
	}
	dollars := new(big.Rat).SetFrac(latest.Price, big.NewInt(params.Ether))
	observed := time.UnixMilli(latest.ObservedAt.Int64())
	at := input.FormatClock(observed)
	_, err = fmt.Fprintf(out, "%s  %s  observed at %s\n", pair, dollars.FloatString(2), at)
	return err
}

func run(ctx context.Context, out io.Writer) error {
	began := time.Now()
	home, err := os.UserHomeDir()
	if err != nil {
		return err
	}
	_, contract := owner()
	settings := config.Relay{
		Nodes: []string{nodeAddr}, RPC: "http://" + rpcAddr, Contract: signing.Address(contract), Pairs: []price.Pair{pair},
		Threshold: 100, Heartbeat: 6 * interval, MaxFee: 100 * params.GWei, MaxSpend: big.NewInt(params.Ether),
		APIAddr: "127.0.0.1:9001", DataDir: filepath.Join(home, ".gossip-price", "demo"),
	}
	key, _, err := signing.LoadOrCreateKey(settings.KeyPath())
	if err != nil {
		return err
	}
	chain, err := newChain(ctx, common.Address(key.Address()))
	if err != nil {
		return err
	}
	defer func() { _ = chain.Close() }()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return devnet.Run(ctx, devnet.Options{
			Nodes: 4, Interval: interval, Settle: 2 * time.Second, Flush: 2 * time.Second, Data: settings.DataDir, Pairs: pair,
			Prices: "auto", API: nodeAddr, Program: "go run ./cmd/gossip-price", Out: out, Log: slog.New(slog.DiscardHandler),
		})
	})
	g.Go(func() error {
		for global.Wait(ctx, block) {
			chain.Commit()
		}
		return nil
	})
	g.Go(func() error {
		if err := deploy(ctx, chain.Client()); err != nil || ctx.Err() != nil {
			return err
		}
		return relay.Serve(ctx, settings, slog.New(relayLog{slog.NewTextHandler(out, nil), out}), "demo")
	})
	for global.Wait(ctx, time.Second) {
		if show(ctx, io.Discard, pair) == nil {
			fmt.Fprintf(out, "\nThe contract has a price, %s after the start. Read it, in another terminal:\n\n"+
				"    go run ./deploy/contracts/demo %s\n\n", time.Since(began).Round(time.Second), pair)
			break
		}
	}
	return g.Wait()
}

// relayLog writes what the relay logs in the style of the devnet's lines.
type relayLog struct {
	slog.Handler
	out io.Writer
}

// Handle implements slog.Handler.
func (l relayLog) Handle(_ context.Context, r slog.Record) error {
	line := input.FormatClock(r.Time) + "  relay: " + r.Message
	r.Attrs(func(a slog.Attr) bool {
		line += "  " + a.String()
		return true
	})
	_, err := fmt.Fprintln(l.out, line)
	return err
}

// newChain starts a chain on which the contract's owner and the relay have coins.
func newChain(ctx context.Context, relay common.Address) (*simulated.Backend, error) {
	free, err := new(net.ListenConfig).Listen(ctx, "tcp", rpcAddr)
	if err != nil {
		return nil, fmt.Errorf("the chain needs this port; end what has it: %w", err)
	}
	_ = free.Close()
	opts, _ := owner()
	coins := types.Account{Balance: new(big.Int).Mul(big.NewInt(1000), big.NewInt(params.Ether))}
	return simulated.NewBackend(types.GenesisAlloc{opts.From: coins, relay: coins}, func(n *node.Config, c *ethconfig.Config) {
		n.HTTPHost, n.HTTPPort, n.HTTPModules = "127.0.0.1", 8545, []string{"eth"}
		genesis, rules := *c.Genesis, *c.Genesis.Config
		rules.BogotaTime = nil // a fork to come, with other gas prices
		genesis.Config, c.Genesis = &rules, &genesis
	}), nil
}

// deploy waits for the network and deploys a contract that takes its prices.
func deploy(ctx context.Context, chain simulated.Client) error {
	var network struct {
		Network string
		Members []struct{ Address common.Address }
	}
	for api.NewClient(nodeAddr).Get(ctx, "/v1/network", nil, &network) != nil {
		if !global.Wait(ctx, time.Second/10) {
			return nil
		}
	}
	signers := make([]common.Address, len(network.Members))
	for i, m := range network.Members {
		signers[i] = m.Address
	}
	compiled, err := contracts.Read("GossipPrice")
	if err != nil {
		return err
	}
	opts, _ := owner()
	input, err := compiled.ABI.Pack("", network.Network, signers, uint8(3), uint32(65), opts.From) // a round and a minute
	if err != nil {
		return err
	}
	_, tx, err := bind.DeployContract(opts, compiled.Bytecode, chain, input)
	if err == nil {
		_, err = bind.WaitDeployed(ctx, chain, tx.Hash())
	}
	return err
}
