package node

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
)

// Pairs are fetched in turn. The log warns only once.
func TestPairStaysMissingUntilItIsFetchedAgain(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	status := &fetchStatus{log: slog.New(slog.NewTextHandler(&log, nil))}
	for i, step := range []struct {
		pair    price.Pair
		missing bool
		want    string
	}{
		{"A-USD", true, "[A-USD] no A-USD"},
		{"B-USD", false, "[A-USD] no A-USD"},
		{"B-USD", true, "[A-USD B-USD] no A-USD"},
		{"A-USD", false, "[B-USD] the sources returned no price when last queried"},
		{"B-USD", false, "[] <nil>"},
	} {
		fetched := []price.Pair{step.pair}
		var result health.Source
		if step.missing {
			result = health.Source{Missing: fetched, Err: errors.New("no " + string(step.pair))}
		}
		status.recordFetch(fetchResult{pairs: fetched}, result)
		if got := fmt.Sprint(status.result().Missing, status.result().Err); got != step.want {
			t.Errorf("fetch %d: %s, want %s", i, got, step.want)
		}
	}
	if strings.Count(log.String(), "WARN") != 1 {
		t.Errorf("want one warning, got the log:\n%s", &log)
	}
}

// The first attempt gets replayed prices for A and B. The retries for A fail once, and then succeed.
func TestRetryKeepsTheOtherPairsFetchResults(t *testing.T) {
	t.Parallel()
	status := &fetchStatus{log: slog.New(slog.DiscardHandler)}
	both := []price.Pair{"A-USD", "B-USD"}
	quotes := []price.Quote{{Pair: both[0]}, {Pair: both[1]}}
	for number, step := range []struct {
		fetch  fetchResult
		result health.Source
		want   int
	}{
		{fetchResult{pairs: both, responses: quotes, quotes: quotes}, health.Source{Prices: 2, Recorded: true}, 2},
		{fetchResult{pairs: both[:1], responses: quotes[:1]}, health.Source{Missing: both[:1]}, 1},
		{fetchResult{pairs: both[:1], responses: quotes[:1], quotes: quotes[:1]}, health.Source{Prices: 1}, 2},
	} {
		step.fetch.attempt = consensus.Attempt{Round: 600, Number: uint64(number)}
		status.recordFetch(step.fetch, step.result)
		if got := status.result(); got.Prices != step.want || !got.Recorded {
			t.Errorf("attempt %d: got %+v, want %d recorded prices", number, got, step.want)
		}
	}
}
