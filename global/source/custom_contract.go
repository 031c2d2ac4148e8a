package source

import (
	"context"
	"encoding/json"
	"math/big"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/source/internal/rules"
)

// maxLag limits the age of the latest block if the price has its own time. Otherwise an RPC that has fallen behind
// could hide behind the long max_age of a feed that updates daily.
const maxLag = 10 * time.Minute

// queryContract calls a view function at the chain's latest block. It doesn't use ethclient, so that the
// requests get the same limits, backoff and secret handling as those of other sources.
func (f *fetch) queryContract(ctx context.Context, s *source, r request) ([]rules.Result, *requestError) {
	contract := s.custom.Contract
	var chainID hexutil.Uint64
	if failure := f.callRPC(ctx, s, &chainID, "eth_chainId"); failure != nil {
		return nil, failure
	}
	if uint64(chainID) != contract.ChainID {
		return nil, newRequestError(CauseMalformed, "the RPC serves chain %d, but chain_id is %d",
			uint64(chainID), contract.ChainID)
	}
	var head struct{ Number, Timestamp hexutil.Uint64 }
	if failure := f.callRPC(ctx, s, &head, "eth_getBlockByNumber", "latest", false); failure != nil {
		return nil, failure
	}
	mined := time.Unix(int64(head.Timestamp), 0)
	if failure := checkBlock(s.custom, mined, f.Now()); failure != nil {
		return nil, failure
	}
	// Name the block, because a load balancer may send the call to a server that is further behind.
	var output hexutil.Bytes
	call := map[string]any{"to": contract.Address, "data": contract.Calldata}
	if failure := f.callRPC(ctx, s, &output, "eth_call", call, head.Number); failure != nil {
		return nil, failure
	}
	words, failure := decodeWords(output)
	if failure != nil {
		return nil, failure
	}
	return f.readPrices(s.custom, r, words, mined), nil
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

// callRPC sends one JSON-RPC request and decodes its result.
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
		}
	}
	err := json.Unmarshal(response.body, &reply)
	switch {
	case err == nil && reply.Error != nil && strings.Contains(strings.ToLower(reply.Error.Message), "revert"):
		return newRequestError(CauseMalformed, "the call reverted: check contract, call and args")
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
		n := new(big.Int).SetBytes(word)
		if word[0] >= 0x80 { // two's complement
			n.Sub(n, new(big.Int).Lsh(big.NewInt(1), 8*feeds.WordSize))
		}
		words = append(words, json.Number(n.String()))
	}
	return words, nil
}
