package price_test

import (
	"fmt"
	"testing"

	"github.com/gossip-price/gossip-price/global/price"
)

// BenchmarkPrice measures what a node does thousands of times in a round.
func BenchmarkPrice(b *testing.B) {
	const count = 256
	var texts [count]string
	var list [count]price.Price
	for i := range count {
		texts[i] = fmt.Sprintf("%d.%d1", 3000+i*7%13, i%10)
		list[i] = parse(b, texts[i])
	}
	buffer := make([]byte, 0, 64)
	b.Run("ParseExact", func(b *testing.B) {
		for i := uint(0); b.Loop(); i++ {
			_, _ = price.ParseExact(texts[i%count])
		}
	})
	b.Run("ParsePair", func(b *testing.B) {
		for b.Loop() {
			_, _ = price.ParsePair("MATIC-USD")
		}
	})
	b.Run("AppendText", func(b *testing.B) {
		for i := uint(0); b.Loop(); i++ {
			list[i%count].AppendText(buffer)
		}
	})
	b.Run("Within", func(b *testing.B) {
		for i := uint(0); b.Loop(); i++ {
			list[i%count].Within(list[0], 2_000)
		}
	})
	b.Run("Parts", func(b *testing.B) {
		for i := uint(0); b.Loop(); i++ {
			list[0].Parts(list[0], list[i%count])
		}
	})
	b.Run("Word", func(b *testing.B) {
		for i := uint(0); b.Loop(); i++ {
			list[i%count].Word()
		}
	})
	b.Run("LowerMedian", func(b *testing.B) {
		for i := uint(0); b.Loop(); i += 4 {
			four := [4]price.Price(list[i%count:])
			price.LowerMedian(four[:])
		}
	})
}
