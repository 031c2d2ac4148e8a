package store_test

import (
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// duePairs returns the pairs that Due finds waiting.
func duePairs(t testing.TB, j *store.Journal, before time.Time) (pairs []price.Pair) {
	t.Helper()
	list, err := j.DuePrices(t.Context(), before, 0, 4000)
	if err != nil {
		t.Fatal(err)
	}
	for _, k := range list {
		pairs = append(pairs, k.Waiting...)
	}
	return pairs
}

func markPrices(t testing.TB, j *store.Journal, now time.Time, list ...store.Outcome) {
	t.Helper()
	if err := j.Mark(t.Context(), now, list); err != nil {
		t.Fatal(err)
	}
}

// TestRefusedWhileClockWasAhead: the price is tried again when the clock is right, and then hourly.
func TestRefusedWhileClockWasAhead(t *testing.T) {
	t.Parallel()
	w := storetest.NewNetwork(t, network, 1, 1)
	now := first.Start().Add(2 * time.Hour)
	refusal := store.Outcome{Round: first, Pair: "A-B", Refused: "no"}
	for _, ahead := range []time.Duration{90 * time.Minute, 9 * time.Hour, 365 * 24 * time.Hour} {
		for _, settle := range []time.Duration{0, time.Hour} {
			j := open(t, filepath.Join(t.TempDir(), "main.db"))
			keep(t, j, w, w.Certify(t, first, 1, "A-B"))
			markPrices(t, j, now.Add(ahead), refusal)
			if len(duePairs(t, j, now.Add(-settle))) != 1 {
				t.Errorf("%v ahead, settle period %v: not tried again", ahead, settle)
			}
			markPrices(t, j, now, refusal)
			if len(duePairs(t, j, now.Add(-settle))) != 0 {
				t.Errorf("%v ahead, settle period %v: a new refusal is tried again at once", ahead, settle)
			}
		}
	}
}

// TestCompletedWhileClockWasAhead: a certificate with a date in the future counts from its round.
func TestCompletedWhileClockWasAhead(t *testing.T) {
	t.Parallel()
	for _, ahead := range []time.Duration{90 * time.Minute, 9 * time.Hour, 365 * 24 * time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			<-time.After(time.Until(first.Start()) + time.Minute)
			now := time.Now()
			w := storetest.NewNetwork(t, network, 1, 1)
			j := open(t, filepath.Join(t.TempDir(), "main.db"))
			c := w.Certify(t, first, 1, "A-B", "C-D")
			c.Completed = now.Add(ahead)
			keep(t, j, w, c)
			check := func(step string, before time.Time, want ...price.Pair) {
				t.Helper()
				if got := duePairs(t, j, before); !slices.Equal(got, want) {
					t.Errorf("%v ahead, %s: due are %v, want %v", ahead, step, got, want)
				}
				if backlog, err := j.Backlog(t.Context()); err != nil || !backlog.Since.Equal(first.Start()) {
					t.Errorf("%v ahead, %s: backlog %+v, %v", ahead, step, backlog, err)
				}
			}
			check("before its round", now.Add(-time.Hour))
			check("kept", now, "A-B", "C-D")
			markPrices(t, j, now, store.Outcome{Round: first, Pair: "A-B", Refused: "no"})
			check("one refused", now, "C-D")
			if err := j.DueAgain(t.Context()); err != nil {
				t.Fatal(err)
			}
			check("set back", now, "A-B", "C-D")
		})
	}
}
