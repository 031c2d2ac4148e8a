package node

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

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
		{"B-USD", true, "[B-USD A-USD] no B-USD"},
		{"B-USD", false, "[A-USD] the sources returned no price when last queried"},
		{"A-USD", false, "[] <nil>"},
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
