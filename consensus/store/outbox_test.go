package store_test

import (
	"math/rand/v2"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// TestMarksAgainstModel marks prices at random, between restarts, failed commits and a store that is set
// back. The file and the caches must agree with a plain map.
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
			t.Fatalf("step %d: %+v, %+v, %v; want %+v", step, k, backlog, err, model)
		}
		if backlog.Waiting == 0 {
			clear(model)
			if err := j.DueAgain(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// TestPairsAfterPrune: Prune takes several steps. A new list of pairs then gets the number of a deleted one,
// and is read back as it was written, whatever its characters.
func TestPairsAfterPrune(t *testing.T) {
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
