package history_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/status/history"
)

// Rounds from before a member joined count as received, even before its first round is tallied. Otherwise a node
// that got the roster file late would report a bad link for a whole round.
func TestNewMemberHasNoMissedObservations(t *testing.T) {
	t.Parallel()
	self := signing.Address{1}
	joined := signing.Address{2}
	change := time.Unix(1_800_000_000, 0).UTC()
	text := fmt.Sprintf("%s\n%s from=%s", self, joined, change.Format(time.RFC3339))
	dated, err := roster.Parse(strings.NewReader(text), 1)
	if err != nil {
		t.Fatal(err)
	}
	policy := consensus.Policy{Interval: 10 * time.Minute, Dated: dated}
	h := history.NewWithClock(policy, self, func() time.Time { return change })
	h.Ended([]consensus.AttemptState{{Attempt: policy.AttemptAt(change.Add(-policy.Interval))}})
	if rounds, counts := h.Received(); rounds != 1 || counts[joined] != 1 {
		t.Errorf("received %d of %d rounds, want 1 of 1", counts[joined], rounds)
	}
}
