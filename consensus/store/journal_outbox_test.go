package store_test

import (
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// The test marks prices at random, mixed with restarts, failed commits and database rollbacks. The file and the
// caches must agree with a plain map.
func TestMarksAgainstModel(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 1))
	w := storetest.FixedNetwork(t, network, 1, 1)
	pairs := storetest.Pairs(4)
	rivals := storetest.Rows(w.Certify(t, first, 9, pairs...), network)
	path := filepath.Join(t.TempDir(), "main.db")
	j := open(t, path)
	keep(t, j, w, w.Certify(t, first, 1, pairs...))
	now := (first + 100).Start()
	model := map[price.Pair]store.Outcome{}
	for step := range 200 {
		row := &rivals[random.IntN(len(rivals))]
		outcome := []store.Outcome{{}, {Row: row}, {Refused: `a "reason"`}}[random.IntN(3)]
		outcome.Round = first
		outcome.Pair = row.Pair
		switch random.IntN(8) {
		case 0:
			_ = j.Close()
			j = open(t, path)
		case 1:
			j.FailNextCommit()
			_ = j.Mark(t.Context(), now, []store.Outcome{outcome})
		default:
			markPrices(t, j, now, outcome)
			model[row.Pair] = outcome
		}
		var stored, due []price.Pair
		rows := map[price.Pair]*consensus.Row{}
		reason := ""
		for _, pair := range pairs {
			switch o, marked := model[pair]; {
			case !marked:
				due = append(due, pair)
			case o.Refused != "":
				reason = o.Refused
			case o.Row != nil:
				rows[pair] = o.Row
				fallthrough
			default:
				stored = append(stored, pair)
			}
		}
		k := all(t, j)[0]
		backlog, err := j.Backlog(t.Context())
		if err != nil || backlog.Waiting != len(pairs)-len(stored) || backlog.Reason != reason ||
			!slices.Equal(k.Stored, stored) || !reflect.DeepEqual(k.Rows, rows) ||
			!slices.Equal(duePairs(t, j, now), due) {
			t.Fatalf("step %d: got certificate %+v, backlog %+v, %v; want them to match %+v", step, k, backlog, err, model)
		}
		if backlog.Waiting == 0 {
			clear(model)
			if err := j.DueAgain(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// Prune takes several steps here. A new list of pairs then reuses the ID of a deleted one, and must be read back
// unchanged, whatever characters it contains.
func TestPairListsRoundTripAfterPrune(t *testing.T) {
	t.Parallel()
	w := storetest.FixedNetwork(t, network, 1, 1)
	j := open(t, filepath.Join(t.TempDir(), "main.db"))
	report := *w.Certify(t, first, 1).Report
	var list []*consensus.Certificate
	var outcomes []store.Outcome
	for _, pair := range storetest.Pairs(501) {
		list = append(list, &consensus.Certificate{Report: new(report), Pairs: []price.Pair{pair}})
		outcomes = append(outcomes, store.Outcome{Round: report.Round, Pair: pair})
		report.Round++
	}
	keep(t, j, w, list...)
	markPrices(t, j, first.Start(), outcomes...)
	if err := j.Prune(t.Context(), report.Round); err != nil {
		t.Fatal(err)
	}
	for i, pairs := range [][]price.Pair{{"A-B", "C-D"}, {`A","B`, "C&D"}, {"", ",", "]}"}} {
		keep(t, j, w, &consensus.Certificate{Report: &report, Pairs: pairs})
		entries, err := j.Index(t.Context(), 0, report.Round)
		if err != nil || len(entries) != i+1 || !slices.Equal(entries[i].Pairs, pairs) {
			t.Errorf("Index = %v, %v; want %v", entries, err, pairs)
		}
	}
}

// duePairs returns the pairs that DuePrices reports as pending.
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

// The database rejected a price while the clock was ahead. The price is retried as soon as the clock is corrected,
// but not immediately after another rejection.
func TestRejectedPriceIsRetriedAfterClockIsSetBack(t *testing.T) {
	t.Parallel()
	w := storetest.NewNetwork(t, network, 1, 1)
	now := first.Start().Add(2 * time.Hour)
	rejection := store.Outcome{Round: first, Pair: "A-B", Refused: "no"}
	for _, ahead := range []time.Duration{90 * time.Minute, 9 * time.Hour, 365 * 24 * time.Hour} {
		for _, settle := range []time.Duration{0, time.Hour} {
			j := open(t, filepath.Join(t.TempDir(), "main.db"))
			keep(t, j, w, w.Certify(t, first, 1, "A-B"))
			markPrices(t, j, now.Add(ahead), rejection)
			if len(duePairs(t, j, now.Add(-settle))) != 1 {
				t.Errorf("%v ahead, settle period %v: the price isn't due, want a retry", ahead, settle)
			}
			markPrices(t, j, now, rejection)
			if len(duePairs(t, j, now.Add(-settle))) != 0 {
				t.Errorf("%v ahead, settle period %v: the price is due right after a new rejection, want a delay",
					ahead, settle)
			}
		}
	}
}

func TestFutureDatedCertificateIsDueFromItsRound(t *testing.T) {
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
					t.Errorf("%v ahead, %s: due pairs = %v, want %v", ahead, step, got, want)
				}
				if backlog, err := j.Backlog(t.Context()); err != nil || !backlog.Since.Equal(first.Start()) {
					t.Errorf("%v ahead, %s: Backlog = %+v, %v; want it since %v", ahead, step, backlog, err, first.Start())
				}
			}
			check("before its round", now.Add(-time.Hour))
			check("kept", now, "A-B", "C-D")
			markPrices(t, j, now, store.Outcome{Round: first, Pair: "A-B", Refused: "no"})
			check("one rejected", now, "C-D")
			if err := j.DueAgain(t.Context()); err != nil {
				t.Fatal(err)
			}
			check("database rolled back", now, "A-B", "C-D")
		})
	}
}

func TestPendingSinceSkipsStoredAndRejectedPrices(t *testing.T) {
	t.Parallel()
	w, pairs := storetest.FixedNetwork(t, network, 1, 1), storetest.Pairs(2)
	j := open(t, filepath.Join(t.TempDir(), "main.db"))
	keep(t, j, w, w.Certify(t, first, 1, pairs...), w.Certify(t, first+600, 1, pairs[0]))
	for _, step := range []struct {
		outcome store.Outcome
		want    time.Time
	}{
		{store.Outcome{Round: first, Pair: pairs[0], Refused: "too large"}, first.Start()},
		{store.Outcome{Round: first, Pair: pairs[1]}, (first + 600).Start()},
		{store.Outcome{Round: first + 600, Pair: pairs[0]}, time.Time{}},
	} {
		markPrices(t, j, (first + 700).Start(), step.outcome)
		if got, err := j.PendingSince(t.Context()); err != nil || !got.Equal(step.want) {
			t.Errorf("after %+v: got %s, %v; want %s", step.outcome, got, err, step.want)
		}
	}
}
