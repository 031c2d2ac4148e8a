package keccak_test

import (
	"math/rand/v2"
	"testing"

	"github.com/ethereum/go-ethereum/crypto"

	"github.com/gossip-price/gossip-price/consensus/internal/keccak"
)

// The test covers every input length up to three blocks, in batches of equal and of mixed lengths.
func TestSumEachMatchesGoEthereum(t *testing.T) {
	t.Parallel()
	random := rand.NewChaCha8([32]byte{})
	for length := range 3*136 + 2 {
		for _, growth := range []int{0, 1, 50} {
			inputs := make([][]byte, 8+length%4)
			for i := range inputs {
				inputs[i] = make([]byte, length+growth*i)
				_, _ = random.Read(inputs[i])
			}
			sums := make([][32]byte, len(inputs))
			keccak.SumEach(sums, func(buffer []byte, i int) []byte { return append(buffer, inputs[i]...) })
			for i := range sums {
				if want := crypto.Keccak256Hash(inputs[i]); sums[i] != want {
					t.Fatalf("input %d of %d bytes: %x, want %x", i, len(inputs[i]), sums[i], want)
				}
			}
		}
	}
}

// BenchmarkSumEach hashes 1,000 tree nodes, both as a batch and one at a time.
func BenchmarkSumEach(b *testing.B) {
	sums := make([][32]byte, 1000)
	node := make([]byte, 64)
	b.Run("each", func(b *testing.B) {
		for b.Loop() {
			keccak.SumEach(sums, func(buffer []byte, _ int) []byte { return append(buffer, node...) })
		}
	})
	b.Run("singly", func(b *testing.B) {
		for b.Loop() {
			for i := range sums {
				sums[i] = crypto.Keccak256Hash(node)
			}
		}
	})
}
