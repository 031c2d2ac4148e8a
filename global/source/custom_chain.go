package source

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/accounts/abi"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/internal/pool"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// maxLag limits the age of the latest block if the price has its own time. Otherwise an RPC that has fallen behind
// could hide behind the long max_age of a feed that updates daily.
const maxLag = 10 * time.Minute

// queryContract calls a view function at the chain's latest block.
func (f *fetch) queryContract(ctx context.Context, s *source, r request) ([]rules.Result, *requestError) {
	head, failure := f.latestBlock(ctx, s)
	if failure != nil {
		return nil, failure
	}
	output, failure := f.callAt(ctx, s, head, s.custom.Contract.Address, s.custom.Contract.Calldata)
	if failure != nil {
		return nil, failure
	}
	words, failure := decodeWords(output)
	if failure != nil {
		return nil, failure
	}
	return f.readPrices(s.custom, r, words, head.time()), nil
}

// queryPool reads a pool's average price at the chain's latest block.
func (f *fetch) queryPool(ctx context.Context, s *source, r request) ([]rules.Result, *requestError) {
	head, failure := f.latestBlock(ctx, s)
	if failure != nil {
		return nil, failure
	}
	average, err := s.custom.Pool.Read(func(contract common.Address, calldata []byte) ([]byte, error) {
		output, failure := f.callAt(ctx, s, head, contract, calldata)
		if failure != nil { // a nil *requestError is not a nil error
			return nil, failure
		}
		return output, nil
	})
	if failure, ok := errors.AsType[*requestError](err); ok {
		return nil, failure
	}
	if refusal, ok := errors.AsType[*pool.RefusalError](err); ok {
		result := rules.Failed(&requestError{error: refusal, cause: CauseMalformed, remedy: refusal.Remedy()})
		return slices.Repeat([]rules.Result{result}, len(r.listings)), nil
	}
	// From here on, the average is like the result of a function that returns a price.
	return f.readPrices(s.custom, r, []any{json.Number(average.String())}, head.time()), nil
}

type block struct{ Number, Timestamp hexutil.Uint64 }

func (b block) time() time.Time { return time.Unix(int64(b.Timestamp), 0) }

// latestBlock returns the latest block, if the RPC serves the source's chain and is up to date.
func (f *fetch) latestBlock(ctx context.Context, s *source) (head block, _ *requestError) {
	var chainID hexutil.Uint64
	if failure := f.callRPC(ctx, s, &chainID, "eth_chainId"); failure != nil {
		return head, failure
	}
	if uint64(chainID) != s.custom.ChainID {
		return head, newRequestError(CauseMalformed, "the RPC serves chain %d, but chain_id is %d",
			uint64(chainID), s.custom.ChainID)
	}
	if failure := f.callRPC(ctx, s, &head, "eth_getBlockByNumber", "latest", false); failure != nil {
		return head, failure
	}
	return head, checkBlock(s.custom, head.time(), f.Now())
}

// callAt calls a contract. It names the block, because a load balancer may send the call to a server that is further
// behind.
func (f *fetch) callAt(
	ctx context.Context, s *source, at block, contract common.Address, calldata hexutil.Bytes,
) (output hexutil.Bytes, _ *requestError) {
	failure := f.callRPC(ctx, s, &output, "eth_call", map[string]any{"to": contract, "data": calldata}, at.Number)
	return output, failure
}

// checkBlock checks the time of the latest block. An old one is never rules.ErrStale, because it doesn't mean that a
// market is closed.
func checkBlock(s *feeds.Source, at, now time.Time) *requestError {
	limit := s.MaxAge
	if s.Time != "" {
		limit = min(limit, maxLag)
	}
	switch {
	case now.Sub(at) > limit:
		return newServerFault("stale: the latest block's time is %s, more than %s ago", input.FormatTime(at), limit)
	case at.Sub(now) > maxLead:
		return newServerFault("the latest block's time is %s, which is in the future", input.FormatTime(at))
	}
	return nil
}

// callRPC sends one JSON-RPC request and decodes its result. It doesn't use ethclient, so that the requests get the
// same limits, backoff and secret handling as those of other sources.
func (f *fetch) callRPC(ctx context.Context, s *source, result any, method string, params ...any) *requestError {
	request := map[string]any{"jsonrpc": "2.0", "id": 1, "method": method, "params": append([]any{}, params...)}
	body, _ := json.Marshal(request) // the parameters are plain values
	_, response, failure := f.requestJSON(ctx, s, s.request.URL, string(body))
	if failure != nil {
		return failure
	}
	var reply struct {
		Result json.RawMessage
		Error  *struct {
			Code    int
			Message string
			Data    json.RawMessage // where some servers mention a revert
		}
	}
	err := json.Unmarshal(response.body, &reply)
	switch {
	case err == nil && reply.Error != nil && strings.Contains(strings.ToLower(reply.Error.Message+string(reply.Error.Data)), "revert"):
		return newRequestError(CauseMalformed, "%w: check contract, call and args", pool.ErrReverted)
	case err == nil && reply.Error != nil:
		return response.annotate(newServerFault("%s failed with JSON-RPC error %d", method, reply.Error.Code), f.Now())
	case err != nil || string(reply.Result) == "null" || json.Unmarshal(reply.Result, result) != nil:
		return newServerFault("the response to %s is not a valid JSON-RPC result", method)
	}
	return nil
}

// decodeWords converts a function's output to a JSON array of signed integers, which is never empty.
func decodeWords(output []byte) (words []any, _ *requestError) {
	if len(output) == 0 {
		return nil, newRequestError(CauseMalformed, "the call returned nothing: check that the contract exists on this chain")
	}
	if len(output)%feeds.WordSize != 0 {
		return nil, newRequestError(CauseMalformed, "the call returned %d bytes: want whole ABI words", len(output))
	}
	for word := range slices.Chunk(output, feeds.WordSize) {
		n, _ := abi.ReadInteger(abi.Type{T: abi.IntTy, Size: 8 * feeds.WordSize}, word) // any word is an int256
		words = append(words, json.Number(fmt.Sprint(n)))
	}
	return words, nil
}
