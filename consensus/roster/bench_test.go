package roster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/roster"
)

// The input beyond the limit has a million members.
func BenchmarkInputRoster(b *testing.B) {
	benchmarkSizes(b, namedMembers(100), namedMembers(1000), strings.Repeat(namedMembers(1000), 1000))
}

// The input beyond the limit has 1 GiB of comments.
func BenchmarkInputRosterGzip(b *testing.B) {
	mebibyte := gzipped(strings.Repeat("#"+strings.Repeat("-", 1022)+"\n", 1024))
	beyond := gzipped(namedMembers(1)) + strings.Repeat(mebibyte, 1024)
	benchmarkSizes(b, gzipped(namedMembers(100)), gzipped(namedMembers(1000)), beyond)
}

// The input beyond the limit has a million addresses on one line.
func BenchmarkInputRosterLine(b *testing.B) {
	item := expand("<1>,")
	benchmarkSizes(b, strings.Repeat(item, 100), strings.Repeat(item, 1000), strings.Repeat(item, 1_000_000))
}

func namedMembers(count int) string {
	var text strings.Builder
	for n := range count {
		fmt.Fprintf(&text, "%s,node%d,from=2026-12-23 17:40\r\n", address(n), n)
	}
	return text.String()
}

func benchmarkSizes(b *testing.B, usual, tenfold, beyond string) {
	b.Helper()
	sizes := []struct{ name, text string }{{"usual", usual}, {"tenfold", tenfold}, {"beyond", beyond}}
	for _, size := range sizes {
		b.Run(size.name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				_, err := roster.Parse(strings.NewReader(size.text), 1)
				if (err != nil) != (size.name == "beyond") {
					b.Fatalf("%s: Parse = %v, want an error only beyond the limit", size.name, err)
				}
			}
		})
	}
}
