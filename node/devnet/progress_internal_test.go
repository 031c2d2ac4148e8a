package devnet

import (
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node"
)

// What an earlier run has left is saved too, but this run has not signed it: it is neither told nor counted.
func TestLeftovers(t *testing.T) {
	t.Parallel()
	started := time.Unix(1_795_804_200, 0)
	var out strings.Builder
	b := &progress{out: &out, started: started}
	for _, observed := range []time.Time{started.Add(-time.Second), started.Add(time.Second)} {
		b.observe(node.Event{Kind: node.Certified, Certificate: &consensus.Certificate{Report: &consensus.Report{
			Attempt: consensus.Attempt{Round: consensus.Round(observed.Unix())}, ObservedAt: observed,
			Answers: []consensus.Answer{{Pair: "ETH-USD"}},
		}}})
		b.observe(node.Event{Kind: node.Stored, Rows: []consensus.Row{
			{Pair: "ETH-USD", RoundTime: consensus.Time{Time: observed}, ObservedTime: consensus.Time{Time: observed}},
		}})
	}
	if b.signed.total != 1 || b.stored.total != 1 || strings.Count(out.String(), "\n") != 2 {
		t.Errorf("%d signed, %d stored:\n%s", b.signed.total, b.stored.total, out.String())
	}
}
