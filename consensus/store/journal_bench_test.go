package store_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// BenchmarkKeep measures the journal's part of a round. With TMPDIR=/dev/shm the time is that of the CPU.
func BenchmarkKeep(b *testing.B) {
	for _, size := range []struct{ pairs, scopes int }{{1, 1}, {1000, 1}, {1000, 300}} {
		b.Run(fmt.Sprintf("pairs=%d/scopes=%d", size.pairs, size.scopes), func(b *testing.B) {
			w := storetest.FixedNetwork(b, network, 4, 3)
			j := open(b, filepath.Join(b.TempDir(), "main.db"))
			c := w.Certify(b, first, 1, storetest.Pairs(size.pairs)...)
			report := *c.Report
			domain := signing.NewDomain(network)
			lists := make([][]price.Pair, size.scopes)
			for i := range lists {
				lists[i] = c.Pairs[i:]
			}
			b.ReportAllocs()
			for b.Loop() {
				report.Round++
				report.Root = consensus.PricesDigest(domain, report.Root)
				pairs := lists[int(report.Round)%len(lists)]
				keep(b, j, w, &consensus.Certificate{Report: new(report), Pairs: pairs})
			}
		})
	}
}
