package pool

import (
	"errors"
	"math/big"
	"slices"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/crypto"
)

const wordSize = 32 // bytes in an ABI value

// Caller calls a view function, always at the same block. It must be safe for concurrent use.
type Caller func(contract common.Address, calldata []byte) (output []byte, _ error)

// ErrReverted is what a Caller's error wraps if the function reverts.
var ErrReverted = errors.New("the call reverted")

// result is the outcome of a call. If it has no words and hasn't reverted, the address has no contract.
type result struct {
	words    []*big.Int // unsigned
	reverted bool
}

// do calls a function whose arguments are the given words.
func (call Caller) do(contract common.Address, signature string, args ...*big.Int) (r result, _ error) {
	calldata := crypto.Keccak256([]byte(signature))[:4]
	for _, arg := range args {
		calldata = append(calldata, common.BigToHash(arg).Bytes()...)
	}
	output, err := call(contract, calldata)
	switch {
	case errors.Is(err, ErrReverted):
		return result{reverted: true}, nil
	case err != nil:
		return r, err
	case len(output)%wordSize != 0:
		return r, invalidResult(signature)
	}
	for word := range slices.Chunk(output, wordSize) {
		r.words = append(r.words, new(big.Int).SetBytes(word))
	}
	return r, nil
}

// encodeArray returns the words of a function's only argument, if that is an array: its offset, length and items.
func encodeArray(items ...int64) []*big.Int {
	words := []*big.Int{big.NewInt(wordSize), big.NewInt(int64(len(items)))}
	for _, item := range items {
		words = append(words, big.NewInt(item))
	}
	return words
}

// decodeObservations decodes the result of observe for three times. It has two offsets, followed by an array of tick
// sums and an array of liquidity sums, each of which starts with its length.
func decodeObservations(words []*big.Int) (observations [3]observation, ok bool) {
	const n = len(observations)
	if len(words) != 2+2*(1+n) {
		return observations, false
	}
	ticks, liquidities := words[2:][:1+n], words[3+n:]
	for i := range observations {
		observations[i] = observation{tickSum: ticks[1+i], liquiditySum: liquidities[1+i]}
	}
	length := big.NewInt(int64(n))
	return observations, ticks[0].Cmp(length) == 0 && liquidities[0].Cmp(length) == 0
}
