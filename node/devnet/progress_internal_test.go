package devnet

import (
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node"
)

// Prices left over from an earlier run are stored too, but don't count toward this run's totals.
func TestProgressIgnoresPricesFromEarlierRun(t *testing.T) {
	t.Parallel()
	started := time.Unix(1_795_804_200, 0)
	b := &progress{started: started}
	for _, observed := range []time.Time{started.Add(-time.Second), started.Add(time.Second)} {
		b.observe(node.Event{Kind: node.Certified, Certificate: &consensus.Certificate{Report: &consensus.Report{
			Attempt: consensus.Attempt{Round: consensus.Round(observed.Unix())}, ObservedAt: observed,
			Answers: []consensus.Answer{{Pair: "ETH-USD"}},
		}}})
		b.observe(node.Event{Kind: node.Stored, Rows: []consensus.Row{
			{Pair: "ETH-USD", RoundTime: consensus.Time{Time: observed}, ObservedTime: consensus.Time{Time: observed}},
		}})
	}
	if b.signed.total != 1 || b.stored.total != 1 {
		t.Errorf("%d signed, %d stored, want 1 of each", b.signed.total, b.stored.total)
	}
}
