// Package evmrpc is a JSON-RPC client for EVM chains that makes few assumptions about the server. It also retries calls
// and classifies their errors. Price sources and the relay share it. It may use the network, but knows nothing of
// contracts, settings or keys.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// go-ethereum's ethclient expects a server like its own. It sends calldata as "input", which GoQuorum and Viction
// silently ignore, and it rejects a block or receipt that is missing any of Ethereum's fields. This client has the
// same method signatures, but sends "data" and decodes only the fields that we use.
package evmrpc

import (
	"context"
	"encoding/json"
	"errors"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"
)

// Connection makes JSON-RPC calls. Dial and Post provide one, and go-ethereum's *rpc.Client is one too.
type Connection interface {
	CallContext(ctx context.Context, result any, method string, params ...any) error
}

// Client is safe for concurrent use. In all methods, a nil block number means the latest block.
type Client struct{ connection Connection }

// New returns a client that uses connection, but doesn't close it.
func New(connection Connection) *Client { return &Client{connection: connection} }

// ChainID returns the ID that transactions must be signed for.
func (c *Client) ChainID(ctx context.Context) (*big.Int, error) { return c.number(ctx, "eth_chainId") }

// Block identifies a block.
type Block struct {
	Number *big.Int
	Time   time.Time
}

// StalledAfter is the age of a latest block that suggests a stalled chain or a lagging server.
const StalledAfter = 15 * time.Second

// IsBehind reports whether a server whose latest block is b has stalled, given another server's latest block. A gap of
// one block doesn't count, because that block may just have been mined.
func (b Block) IsBehind(other Block) bool {
	return other.Number.Uint64() > b.Number.Uint64()+1 && min(other.Time.Sub(b.Time), time.Since(b.Time)) > StalledAfter
}

// Block returns a block's number and time. It ignores the other fields, even if they are malformed.
func (c *Client) Block(ctx context.Context, number *big.Int) (Block, error) {
	block, _, err := c.block(ctx, number)
	return block, err
}

// block is like Block, but also returns the block's JSON.
func (c *Client) block(ctx context.Context, number *big.Int) (_ Block, whole json.RawMessage, _ error) {
	if err := c.connection.CallContext(ctx, &whole, "eth_getBlockByNumber", blockName(number), false); err != nil {
		return Block{}, nil, err
	}
	var fields *struct {
		Number    *quantity
		Timestamp *hexUint64
	}
	switch err := json.Unmarshal(whole, &fields); {
	case err != nil:
		return Block{}, nil, err
	case fields == nil:
		return Block{}, nil, ethereum.NotFound
	case fields.Number == nil || fields.Timestamp == nil:
		return Block{}, nil, errors.New("the RPC returned a block without a number or a timestamp")
	}
	return Block{fields.Number.toBig(), time.Unix(int64(*fields.Timestamp), 0).UTC()}, whole, nil
}

// HeaderByNumber returns a header with only Number, Time, GasLimit, GasUsed and BaseFee, so its Hash is meaningless.
// The last three are zero or nil if the chain doesn't report them.
func (c *Client) HeaderByNumber(ctx context.Context, number *big.Int) (*types.Header, error) {
	block, whole, err := c.block(ctx, number)
	if err != nil {
		return nil, err
	}
	var gas struct {
		GasLimit, GasUsed *hexUint64
		BaseFeePerGas     *quantity
	}
	if err := json.Unmarshal(whole, &gas); err != nil {
		return nil, err
	}
	return &types.Header{
		Number:   block.Number,
		Time:     uint64(block.Time.Unix()),
		GasLimit: gas.GasLimit.toUint64(),
		GasUsed:  gas.GasUsed.toUint64(),
		BaseFee:  gas.BaseFeePerGas.toBig(),
	}, nil
}

// NonceAt returns the number of transactions that an account has sent.
func (c *Client) NonceAt(ctx context.Context, account common.Address, block *big.Int) (uint64, error) {
	var nonce hexUint64
	err := c.connection.CallContext(ctx, &nonce, "eth_getTransactionCount", account, blockName(block))
	return uint64(nonce), err
}

// BalanceAt returns an account's balance in wei.
func (c *Client) BalanceAt(ctx context.Context, account common.Address, block *big.Int) (*big.Int, error) {
	return c.number(ctx, "eth_getBalance", account, blockName(block))
}

// CodeAt returns a contract's code, which is empty if there is no contract.
func (c *Client) CodeAt(ctx context.Context, account common.Address, block *big.Int) ([]byte, error) {
	var code hexutil.Bytes
	err := c.connection.CallContext(ctx, &code, "eth_getCode", account, blockName(block))
	return code, err
}

// CallContract returns a call's output. It uses only the call's From, To and Data.
func (c *Client) CallContract(ctx context.Context, call ethereum.CallMsg, block *big.Int) ([]byte, error) {
	var output hexutil.Bytes
	err := c.connection.CallContext(ctx, &output, "eth_call", callObject(call), blockName(block))
	return output, err
}

// EstimateGas returns the gas that a call needs. It uses only the call's From, To and Data.
func (c *Client) EstimateGas(ctx context.Context, call ethereum.CallMsg) (uint64, error) {
	var gas hexUint64
	err := c.connection.CallContext(ctx, &gas, "eth_estimateGas", callObject(call))
	return uint64(gas), err
}

// SuggestGasPrice returns the server's suggestion for a legacy transaction, in wei.
func (c *Client) SuggestGasPrice(ctx context.Context) (*big.Int, error) {
	return c.number(ctx, "eth_gasPrice")
}

// SuggestGasTipCap returns the server's suggestion for a tip, in wei.
func (c *Client) SuggestGasTipCap(ctx context.Context) (*big.Int, error) {
	return c.number(ctx, "eth_maxPriorityFeePerGas")
}

// FeeHistory returns a history with only Reward and GasUsedRatio.
func (c *Client) FeeHistory(
	ctx context.Context, blocks uint64, last *big.Int, percentiles []float64,
) (*ethereum.FeeHistory, error) {
	var response struct {
		Reward       [][]*quantity
		GasUsedRatio []float64
	}
	err := c.connection.CallContext(ctx, &response, "eth_feeHistory", hexutil.Uint64(blocks), blockName(last), percentiles)
	if err != nil {
		return nil, err
	}
	history := &ethereum.FeeHistory{Reward: make([][]*big.Int, len(response.Reward)), GasUsedRatio: response.GasUsedRatio}
	for i, tips := range response.Reward {
		for _, tip := range tips {
			history.Reward[i] = append(history.Reward[i], tip.toBig())
		}
	}
	return history, nil
}

// SendTransaction submits a signed transaction.
func (c *Client) SendTransaction(ctx context.Context, tx *types.Transaction) error {
	raw, err := tx.MarshalBinary()
	if err != nil {
		return err
	}
	return c.connection.CallContext(ctx, nil, "eth_sendRawTransaction", hexutil.Bytes(raw))
}

// number calls a method that returns one number.
func (c *Client) number(ctx context.Context, method string, params ...any) (*big.Int, error) {
	var result quantity
	if err := c.connection.CallContext(ctx, &result, method, params...); err != nil {
		return nil, err
	}
	return result.toBig(), nil
}

func blockName(number *big.Int) string {
	if number == nil {
		return "latest"
	}
	return hexutil.EncodeBig(number)
}

func callObject(call ethereum.CallMsg) map[string]any {
	object := map[string]any{"to": call.To}
	if call.From != (common.Address{}) {
		object["from"] = call.From
	}
	if len(call.Data) > 0 {
		object["data"] = hexutil.Bytes(call.Data)
	}
	return object
}
