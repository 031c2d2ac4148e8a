package health

import (
	"slices"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
)

// A survey calls largestGroup twice per member.
func BenchmarkLargestGroup(b *testing.B) {
	const all = memberSet(1<<consensus.MaxSigners - 1)
	connected := slices.Repeat(links{all}, consensus.MaxSigners)
	for b.Loop() {
		if got := connected.largestGroup(all, all); got != consensus.MaxSigners {
			b.Fatalf("largest group = %d, want %d", got, consensus.MaxSigners)
		}
	}
}
