package rules_test

import (
	"errors"
	"testing"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

func TestPairIsHaltedOnlyIfHaltExplainsMissingPrice(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		feed          feeds.Feed
		results, want string
	}{
		{first, "halted", "halted"},
		{first, "halted 1.1", "halted"},
		{first, "halted 1.1 1.1", "failed"},
		{withMinimum(first, 3), "1.1 1.1 halted", "failed"},
		{first, "halted halted 1.1 1.1", "halted"},
		{first, "halted 1.1:plain 1.1:plain", "halted"}, // these may just repeat the closing price
		{first, "halted down", "halted"},
		{first, "1.1 halted", "halted"},
		{first, "1.1 halted 1.1:plain", "priced"},
		{withMinimum(first, 2), "1.1 halted", "halted"},
		{withLowerBound(first, "5"), "1.1 halted 1.1:plain", "failed"},
		{first, "down halted", "halted"},
		{first, "down halted 1.1:plain", "failed"},
		{first, "stale:plain halted", "halted"},
		{first, "stale:plain", "failed"},
		{median, "halted 1.1 1.1", "priced"},
		{median, "halted halted 1.1", "halted"},
		{median, "halted stale:plain stale:plain", "halted"},
		{median, "halted 1.1 down", "failed"},
		{median, "halted 1.1 2", "failed"},
	} {
		q := quote(c.feed, c.results)
		got := "failed"
		if errors.Is(q.Err, price.ErrHalted) {
			got = "halted"
		} else if !q.Price.IsZero() {
			got = "priced"
		}
		if got != c.want {
			t.Errorf("%s with %+v: the pair is %s (%v), want %s", c.results, c.feed, got, q.Err, c.want)
		}
	}
}
