// Package keccak computes keccak256 over batches of short inputs. It may use cryptography libraries, but no other
// package of this module.
//
// These hashes are the largest cost in a round with 1,000 pairs, and a CPU with AVX2 computes four of them almost as
// quickly as one.
package keccak

import (
	"encoding/binary"

	"github.com/cloudflare/circl/simd/keccakf1600"
	"github.com/ethereum/go-ethereum/crypto"
)

const (
	lanes      = 4   // hashes computed in parallel
	blockSize  = 136 // input bytes absorbed per permutation
	wordSize   = 8
	stateWords = 25
)

// SumEach sets sums[i] to the keccak256 of input(buffer, i), which must append the data for item i to the
// empty buffer. input may read sums[i], but no other element of sums.
func SumEach[Sum ~[32]byte](sums []Sum, input func(buffer []byte, i int) []byte) {
	var inputs [lanes][]byte
	for first := 0; first < len(sums); first += lanes {
		group := sums[first:min(first+lanes, len(sums))]
		for lane := range group {
			inputs[lane] = input(inputs[lane][:0], first+lane)
		}
		if len(group) == lanes && keccakf1600.IsEnabledX4() && sameBlockCount(&inputs) {
			sumFour(group, &inputs)
			continue
		}
		for lane := range group {
			group[lane] = Sum(crypto.Keccak256Hash(inputs[lane]))
		}
	}
}

func sameBlockCount(inputs *[lanes][]byte) bool {
	for _, input := range inputs {
		if len(input)/blockSize != len(inputs[0])/blockSize {
			return false
		}
	}
	return true
}

// sumFour runs the Keccak sponge on four inputs in parallel, padding them in place. Word w of a lane's state
// is at state[lanes*w + lane].
func sumFour[Sum ~[32]byte](sums []Sum, inputs *[lanes][]byte) {
	var permutation keccakf1600.StateX4
	state := (*[lanes * stateWords]uint64)(permutation.Initialize(false)) // arrays need no bounds checks
	for lane := range inputs {
		inputs[lane] = pad(inputs[lane])
	}
	for start := 0; start < len(inputs[0]); start += blockSize {
		for lane := range inputs {
			block := (*[blockSize]byte)(inputs[lane][start:])
			for w := range blockSize / wordSize {
				state[lanes*w+lane] ^= binary.LittleEndian.Uint64(block[wordSize*w:])
			}
		}
		permutation.Permute()
	}
	for lane := range sums {
		for w := range len(sums[lane]) / wordSize {
			binary.LittleEndian.PutUint64(sums[lane][wordSize*w:], state[lanes*w+lane])
		}
	}
}

// pad applies the original Keccak padding used by Ethereum, which starts with a different byte than SHA-3's.
func pad(input []byte) []byte {
	end := len(input)
	input = append(input, make([]byte, blockSize-end%blockSize)...)
	input[end] |= 0x01
	input[len(input)-1] |= 0x80
	return input
}
