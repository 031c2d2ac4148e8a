package health_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
)

// The pair doesn't need its halted source, so the remedy must be about the primary source, which is down.
func TestRemedyIgnoresAHaltedSource(t *testing.T) {
	t.Parallel()
	quote := price.Quote{Pair: "EUR-USD", Sources: []price.SourcePrice{
		{Source: "primary", Err: errors.New("timed out")}, {Source: "backup", Err: price.ErrHalted},
	}}
	source := health.SourceOf(new(consensus.Policy), time.Now(), []price.Pair{quote.Pair}, []price.Quote{quote}, nil)
	got := health.JudgeOne("price", health.Snapshot{Source: source}).Remedy
	if want := "access to primary, and its settings"; !strings.Contains(got, want) {
		t.Errorf("got the remedy %q, want it to contain %q", got, want)
	}
}

// The latest fetch was a retry for one of two pairs.
func TestPriceCheckCountsPairsThatWereNotRetried(t *testing.T) {
	t.Parallel()
	s := healthyNode()
	s.Source.Prices = 1
	if got, want := s.Check("price").Detail, "2 prices fetched"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
