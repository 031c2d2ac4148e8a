package monitor

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

// Pairs are fetched in turn. The log warns only once.
func TestPairStaysMissingUntilItIsFetchedAgain(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	status := NewFetches(environment.Env{Log: slog.New(slog.NewTextHandler(&log, nil))})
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
		status.recordFetch(fetch.Result{Pairs: fetched}, result)
		if got := fmt.Sprint(status.result().Missing, status.result().Err); got != step.want {
			t.Errorf("fetch %d: %s, want %s", i, got, step.want)
		}
	}
	if strings.Count(log.String(), "WARN") != 1 {
		t.Errorf("want one warning, got the log:\n%s", &log)
	}
}

// Only B's price is replayed, and only A is retried.
func TestRetryKeepsDemoMode(t *testing.T) {
	t.Parallel()
	status := NewFetches(environment.Env{Log: slog.New(slog.DiscardHandler)})
	both := []price.Pair{"A-USD", "B-USD"}
	responses := []price.Quote{{Pair: both[0]}, {Pair: both[1]}}
	status.recordFetch(fetch.Result{Pairs: both, Responses: responses}, health.Source{Recorded: true})
	retry := fetch.Result{Attempt: consensus.Attempt{Number: 1}, Pairs: both[:1], Responses: responses[:1]}
	status.recordFetch(retry, health.Source{})
	if !status.IsReplay() {
		t.Error("the retry ended demo mode, want it to last until the next round")
	}
}
