package metrics

import (
	"errors"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestMissedRoundsRecoverWhenClockIsSetBack(t *testing.T) {
	t.Parallel()
	policy := &consensus.Policy{Interval: time.Minute}
	now := time.Unix(6000, 0)
	missed := newMissedRounds(policy, now.Add(24*time.Hour))
	if got := missed.total(now); got != 0 {
		t.Errorf("missed rounds after the clock was set back = %d, want 0", got)
	}
	if got := missed.total(now.Add(3*time.Minute + lateCertificate)); got != 2 {
		t.Errorf("missed rounds = %d, want 2", got)
	}
}

// A source that fails for only some of a round's pairs is not silent.
func TestSourceIsSilentAfterRoundWithoutPrices(t *testing.T) {
	t.Parallel()
	now := time.Unix(6000, 0)
	m := &Metrics{
		now:           func() time.Time { return now },
		policy:        &consensus.Policy{Interval: time.Minute},
		requests:      map[string]lastRequests{},
		sourceAnswers: newCounters(nil, "answers", "", "source", nil),
		sourceErrors:  newSourceErrors(nil, nil),
	}
	failure := errors.New("status 503")
	for i, step := range []struct {
		elapsed time.Duration
		prices  int
		err     error
		silent  bool
	}{
		{0, 1, nil, false},
		{0, 0, failure, false},
		{time.Minute, 0, failure, true},
		{time.Minute, 0, failure, true},
		{0, 1, nil, false},
		{0, 0, failure, false},
	} {
		now = now.Add(step.elapsed)
		m.CountRequest("kraken", step.prices, step.err)
		if m.isSilent("kraken") != step.silent || m.isSilent("gemini") {
			t.Errorf("request %d: isSilent = %t for kraken and %t for gemini, want %t and false",
				i, m.isSilent("kraken"), m.isSilent("gemini"), step.silent)
		}
	}
}

// Pairs without a label of their own share a series, which follows the newest round of any of them.
func TestExcessPairsShareOneLastRoundSeries(t *testing.T) {
	t.Parallel()
	w := storetest.NewNetwork(t, "test", 1, 1)
	pairs := storetest.Pairs(maxSeries + 2)
	now := time.Unix(6000, 0)
	m := New(Config{Settings: config.Config{Pairs: pairs}, Policy: w.Policy, Now: func() time.Time { return now }})
	now = now.Add(time.Minute)
	rounds := []consensus.Round{6002, 6001, 6003}
	m.recordSteps(Stored, 3, func(i int) (consensus.Round, price.Pair) {
		return rounds[i], pairs[maxSeries-1+i]
	})
	for label, want := range map[string]consensus.Round{
		string(pairs[0]): 6000, string(pairs[maxSeries-1]): 6002, allOthers: 6003,
	} {
		if got := m.lastRounds[pairStep{label, Stored}]; got != want {
			t.Errorf("%s: round %d, want %d", label, got, want)
		}
	}
}
