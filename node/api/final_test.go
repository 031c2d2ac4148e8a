package api_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// The fake implements only Node, so nothing is known to be final.
func TestFinalIsPresentOnlyWithAt(t *testing.T) {
	t.Parallel()
	_, get := serve(t, restartedInHalt{newFake(t)})
	for query, want := range map[string]bool{"": false, "?at=2026-01-02T12:20:07Z": true} {
		got := get("/v1/prices/latest" + query).Body.String()
		if strings.Contains(got, `"final":false`) != want || strings.Contains(got, "pending_since") {
			t.Errorf("%q: got %s, want final present: %t, and no pending_since", query, got, want)
		}
	}
}

type withBacklog struct{ *fake }

func (n withBacklog) AnswerAt(context.Context, price.Pair, time.Time) (consensus.Row, bool, time.Time, error) {
	return n.rows[2], true, time.Unix(firstRound, 0), nil
}

func TestAtReportsFinalAndPendingSince(t *testing.T) {
	t.Parallel()
	_, get := serve(t, withBacklog{newFake(t)})
	const want = `"final":true,"pending_since":"2026-01-02T12:00:00.000Z"`
	if got := get("/v1/prices/latest?at=2026-01-02T12:10:07Z").Body.String(); !strings.Contains(got, want) {
		t.Errorf("got %s, want it to contain %s", got, want)
	}
}
