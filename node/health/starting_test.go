package health_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/health"
)

func TestNodeIsStartingUntilItHasEvidenceOfFault(t *testing.T) {
	t.Parallel()
	unheard := func(s *health.Snapshot) { s.Network.Members[3].LastHeard = consensus.Time{} }
	fetching := func(age time.Duration) func(*health.Snapshot) {
		return func(s *health.Snapshot) {
			s.Network.Members[3].BlockedBy, s.Network.Members[3].Started.Time = health.PriceCheck, s.Now.Add(-age)
		}
	}
	for name, test := range map[string]struct {
		round    string
		age      time.Duration
		change   func(*health.Snapshot)
		headline string
		isReady  bool
	}{
		"all heard":              {healthy, time.Second, func(*health.Snapshot) {}, "Healthy", true},
		"one not heard yet":      {healthy, time.Second, unheard, "Starting", true},
		"one never heard":        {healthy, 10 * time.Second, unheard, "Degraded", true},
		"one is starting too":    {healthy, time.Second, fetching(time.Second), "Starting", true},
		"one has long no prices": {healthy, time.Second, fetching(time.Hour), "Degraded", true},
		"outlier":                {outlier, time.Second, unheard, "Degraded", true},
		"no peer yet":            {healthy, time.Second, func(s *health.Snapshot) { s.Peers = 0 }, "Starting", false},
		"no fetch yet":           {healthy, time.Second, func(s *health.Snapshot) { s.Source = health.Source{} }, "Starting", false},
		"windows not loaded yet": {healthy, time.Second, func(s *health.Snapshot) { s.Loading = true }, "Starting", false},
		"failed fetch": {
			healthy, time.Second, func(s *health.Snapshot) { s.Source = health.Source{Err: errors.New("refused")} }, "Unhealthy", false,
		},
		"no database": {
			healthy, time.Second, func(s *health.Snapshot) { s.Store = errors.New("refused") }, "Prices are being signed but not stored", false,
		},
	} {
		s := snapshotOf(network("", test.round))
		s.Started = s.Now.Add(-test.age)
		test.change(&s)
		r := health.Judge(s, nil)
		got, isReady := r.Summary("P1-USD"), len(r.Failing()) == 0
		if !strings.HasPrefix(got.Headline, test.headline) || isReady != test.isReady {
			t.Errorf("%s: got %q and ready = %t with the problems %v, want %q and %t",
				name, got.Headline, isReady, got.Problems, test.headline, test.isReady)
		}
	}
}
