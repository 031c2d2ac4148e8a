package relay

import (
	"context"
	"errors"
	"math"
	"math/big"
	"net/http"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/ethclient"
	"github.com/ethereum/go-ethereum/rpc"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// Chain is the subset of ethclient.Client that a relay uses. If the implementation also has that client's
// TransactionReceipt method, the relay logs reverted transactions and counts the fees actually paid. Otherwise
// each transaction counts toward the daily limit at its maximum cost. With FeeHistory too, the relay bids what
// other transactions pay instead of guessing.
//
// A Chain need not be safe for concurrent use, because a relay makes one call at a time. The exception is a
// plain *ethclient.Client, which is called concurrently. This matters when pushing many pairs to a v1
// contract, which needs one call per pair.
type Chain interface {
	bind.ContractBackend
	ethereum.ChainIDReader
	ethereum.ChainStateReader
}

// sharedChain makes a Chain safe for concurrent use, and retries its transient errors. It has only the methods that
// the relay calls, and does not embed the Chain, so that no call can bypass the lock.
type sharedChain struct {
	chain      Chain
	concurrent bool // calls may overlap
	calls      *semaphore.Weighted
	exhausted  atomic.Bool // retries didn't help the last call, as when a quota is used up, so they are suspended
}

func newSharedChain(chain Chain) *sharedChain {
	maxCalls := int64(1)
	_, concurrent := chain.(*ethclient.Client)
	if concurrent {
		maxCalls = math.MaxInt64
	}
	return &sharedChain{chain: chain, concurrent: concurrent, calls: semaphore.NewWeighted(maxCalls)}
}

// retryPauses are the waits before each repetition of a call. They outlast a limit on requests per second.
var retryPauses = []time.Duration{500 * time.Millisecond, time.Second, 2 * time.Second}

// request runs call, and repeats it after a transient error. A poll needs about a dozen calls, so starting the whole
// poll again would run into the same rate limit. Every call is safe to repeat, including sending a transaction.
func request[T any](ctx context.Context, c *sharedChain, call func() (T, error)) (T, error) {
	result, err := locked(ctx, c, call)
	if isTransient(err) && !c.exhausted.Load() {
		for i := 0; i < len(retryPauses) && isTransient(err) && global.Wait(ctx, retryPauses[i]); i++ {
			result, err = locked(ctx, c, call)
		}
	}
	c.exhausted.Store(isTransient(err))
	return result, err
}

// codeLimitExceeded is the JSON-RPC error code for a rate limit in EIP-1474.
const codeLimitExceeded = -32005

var (
	rateLimitText    = regexp.MustCompile(`(?i)rate.?limit|too many requests|request limit`)
	missingBlockText = regexp.MustCompile(`(?i)(header|block)( \S+)? not found|unknown block|beyond head`)
)

// isTransient reports whether err comes from a rate limit, or from a server that doesn't have the latest block yet.
// Other errors, such as a revert or an unsupported method, would only recur and delay the push.
func isTransient(err error) bool {
	if err == nil {
		return false
	}
	if response, ok := errors.AsType[rpc.HTTPError](err); ok && response.StatusCode == http.StatusTooManyRequests {
		return true
	}
	if response, ok := errors.AsType[rpc.Error](err); ok {
		if code := response.ErrorCode(); code == codeLimitExceeded || code == http.StatusTooManyRequests {
			return true
		}
	}
	return rateLimitText.MatchString(err.Error()) || missingBlockText.MatchString(err.Error())
}

// locked waits until the chain is free or ctx is canceled, then runs call.
func locked[T any](ctx context.Context, c *sharedChain, call func() (T, error)) (T, error) {
	if err := c.calls.Acquire(ctx, 1); err != nil {
		var zero T
		return zero, err
	}
	defer c.calls.Release(1)
	return call()
}

func (c *sharedChain) ChainID(ctx context.Context) (*big.Int, error) {
	return request(ctx, c, func() (*big.Int, error) { return c.chain.ChainID(ctx) })
}

func (c *sharedChain) HeaderByNumber(ctx context.Context, block *big.Int) (*types.Header, error) {
	return request(ctx, c, func() (*types.Header, error) { return c.chain.HeaderByNumber(ctx, block) })
}

func (c *sharedChain) NonceAt(ctx context.Context, account common.Address, block *big.Int) (uint64, error) {
	return request(ctx, c, func() (uint64, error) { return c.chain.NonceAt(ctx, account, block) })
}

func (c *sharedChain) BalanceAt(ctx context.Context, account common.Address, block *big.Int) (*big.Int, error) {
	return request(ctx, c, func() (*big.Int, error) { return c.chain.BalanceAt(ctx, account, block) })
}

func (c *sharedChain) CodeAt(ctx context.Context, account common.Address, block *big.Int) ([]byte, error) {
	return request(ctx, c, func() ([]byte, error) { return c.chain.CodeAt(ctx, account, block) })
}

func (c *sharedChain) CallContract(ctx context.Context, call ethereum.CallMsg, block *big.Int) ([]byte, error) {
	return request(ctx, c, func() ([]byte, error) { return c.chain.CallContract(ctx, call, block) })
}

func (c *sharedChain) EstimateGas(ctx context.Context, call ethereum.CallMsg) (uint64, error) {
	return request(ctx, c, func() (uint64, error) { return c.chain.EstimateGas(ctx, call) })
}

func (c *sharedChain) SuggestGasPrice(ctx context.Context) (*big.Int, error) {
	return request(ctx, c, func() (*big.Int, error) { return c.chain.SuggestGasPrice(ctx) })
}

func (c *sharedChain) SuggestGasTipCap(ctx context.Context) (*big.Int, error) {
	return request(ctx, c, func() (*big.Int, error) { return c.chain.SuggestGasTipCap(ctx) })
}

func (c *sharedChain) SendTransaction(ctx context.Context, tx *types.Transaction) error {
	_, err := request(ctx, c, func() (struct{}, error) { return struct{}{}, c.chain.SendTransaction(ctx, tx) })
	return err
}

// FeeHistory returns errors.ErrUnsupported if the Chain has no such method.
func (c *sharedChain) FeeHistory(
	ctx context.Context, blocks uint64, last *big.Int, percentiles []float64,
) (*ethereum.FeeHistory, error) {
	reader, ok := c.chain.(ethereum.FeeHistoryReader)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return request(ctx, c, func() (*ethereum.FeeHistory, error) {
		return reader.FeeHistory(ctx, blocks, last, percentiles)
	})
}

// Receipt returns errors.ErrUnsupported if the Chain has no TransactionReceipt method.
func (c *sharedChain) Receipt(ctx context.Context, hash common.Hash) (*sender.Receipt, error) {
	if client, ok := c.chain.(*ethclient.Client); ok { // its TransactionReceipt would drop the rollup fees
		return request(ctx, c, func() (receipt *sender.Receipt, err error) {
			err = client.Client().CallContext(ctx, &receipt, "eth_getTransactionReceipt", hash)
			return receipt, err
		})
	}
	reader, ok := c.chain.(interface {
		TransactionReceipt(ctx context.Context, hash common.Hash) (*types.Receipt, error)
	})
	if !ok {
		return nil, errors.ErrUnsupported
	}
	receipt, err := request(ctx, c, func() (*types.Receipt, error) { return reader.TransactionReceipt(ctx, hash) })
	if receipt == nil {
		return nil, err
	}
	return &sender.Receipt{Receipt: *receipt}, err
}
