package relay

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/relay/internal/evmrpc"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// Chain is the subset of ethclient.Client that a relay uses. If the implementation also has that client's
// TransactionReceipt method, the relay logs reverted transactions and counts the fees actually paid. Otherwise
// each transaction counts toward the daily limit at its maximum cost. With FeeHistory too, the relay bids what
// other transactions pay instead of guessing.
//
// A Chain need not be safe for concurrent use, because a relay makes one call at a time.
//
// Prefer a plain *ethclient.Client. The relay then uses only its connection, and makes its own concurrent
// requests, which also work with servers that differ from go-ethereum's.
type Chain interface {
	bind.ContractBackend
	ethereum.ChainIDReader
	ethereum.ChainStateReader
}

// DialCaller returns a client for contracts.Open that reads a chain with the same requests as a relay. The client
// does not need to be closed.
//
// The URL is an HTTP or HTTPS one, or a list as in GP_RELAYRPC. With a single URL, only its context limits how long
// a call takes. With a list, a call moves to the next provider after a third of the time that ctx has left.
func DialCaller(ctx context.Context, url string) (bind.ContractCaller, error) {
	urls, err := config.RPCURLs(url)
	if err != nil {
		return nil, err
	}
	if len(urls) == 1 {
		connection, err := evmrpc.Dial(ctx, urls[0], 0)
		if err != nil {
			return nil, err
		}
		return evmrpc.New(connection), nil
	}
	timeout := providerTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline) / 3
	}
	providers, err := evmrpc.DialProviders(ctx, urls, timeout)
	if err != nil {
		return nil, err
	}
	if err := providers.Connect(ctx, nil); err != nil {
		faults, _ := providers.Faults()
		return nil, fmt.Errorf("%w: %s", err, faults)
	}
	return evmrpc.New(providers), nil
}

// dial returns a relay's connection to the provider or providers in a value of GP_RELAYRPC.
func dial(ctx context.Context, rpc string) (evmrpc.Connection, error) {
	urls, err := config.RPCURLs(rpc)
	if err != nil {
		return nil, err
	}
	if len(urls) > 1 {
		return evmrpc.DialProviders(ctx, urls, providerTimeout)
	}
	return evmrpc.Dial(ctx, urls[0], callTimeout)
}

// chainClient has all the calls that a relay makes.
type chainClient interface {
	sender.Chain
	bind.ContractCaller
	ethereum.ChainIDReader
	HeaderByNumber(ctx context.Context, block *big.Int) (*types.Header, error)
	NonceAt(ctx context.Context, account common.Address, block *big.Int) (uint64, error)
	BalanceAt(ctx context.Context, account common.Address, block *big.Int) (*big.Int, error)
}

// chainAdapter makes a chainClient of any Chain. A call that the Chain doesn't have returns errors.ErrUnsupported.
type chainAdapter struct{ Chain }

func (c chainAdapter) FeeHistory(
	ctx context.Context, blocks uint64, last *big.Int, percentiles []float64,
) (*ethereum.FeeHistory, error) {
	reader, ok := c.Chain.(ethereum.FeeHistoryReader)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return reader.FeeHistory(ctx, blocks, last, percentiles)
}

func (c chainAdapter) Receipt(ctx context.Context, hash common.Hash) (*evmrpc.Receipt, error) {
	reader, ok := c.Chain.(interface {
		TransactionReceipt(ctx context.Context, hash common.Hash) (*types.Receipt, error)
	})
	if !ok {
		return nil, errors.ErrUnsupported
	}
	r, err := reader.TransactionReceipt(ctx, hash)
	if r == nil || err != nil {
		return nil, err
	}
	return &evmrpc.Receipt{
		Status: r.Status, GasUsed: r.GasUsed, BlockNumber: r.BlockNumber, EffectiveGasPrice: r.EffectiveGasPrice,
	}, nil
}
