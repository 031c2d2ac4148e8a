package monitor_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/monitor"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// Pairs are fetched in turn. The log warns only once.
func TestPairStaysMissingUntilItIsFetchedAgain(t *testing.T) {
	t.Parallel()
	var log strings.Builder
	env := environment.Env{Log: slog.New(slog.NewTextHandler(&log, nil))}
	tracker := sources.NewTracker(env.Policy)
	one, _ := price.Parse("1")
	for i, step := range []struct {
		pair    price.Pair
		missing bool
		want    string
	}{
		{"A-USD", true, "[A-USD] kraken: no A-USD"},
		{"B-USD", false, "[A-USD] kraken: no A-USD"},
		{"B-USD", true, "[A-USD B-USD] kraken: no A-USD"},
		{"A-USD", false, "[B-USD] kraken: no B-USD"},
		{"B-USD", false, "[] <nil>"},
	} {
		quote := price.Quote{Pair: step.pair, Price: one}
		if step.missing {
			quote.Price, quote.Sources = price.Price{}, []price.SourcePrice{{Source: "kraken", Err: errors.New("no " + string(step.pair))}}
		}
		before := tracker.Latest()
		tracker.Record(time.Now(), fetch.Result{Pairs: []price.Pair{step.pair}, Responses: []price.Quote{quote}})
		source := monitor.DescribeSource(env, tracker.Latest(), true)
		if step.missing {
			monitor.LogMissing(env.Log, 0, source, before)
		}
		if got := fmt.Sprint(source.Missing, source.Err); got != step.want {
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
	tracker := sources.NewTracker(consensus.Policy{})
	both := []price.Pair{"A-USD", "B-USD"}
	responses := []price.Quote{{Pair: both[0]}, {Pair: both[1], Recorded: true}}
	tracker.Record(time.Now(), fetch.Result{Pairs: both, Responses: responses})
	tracker.Record(time.Now(), fetch.Result{Attempt: consensus.Attempt{Number: 1}, Pairs: both[:1], Responses: responses[:1]})
	if !monitor.DescribeSource(environment.Env{}, tracker.Latest(), true).Recorded {
		t.Error("the retry ended demo mode, want it to last")
	}
}
