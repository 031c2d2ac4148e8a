package store_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// TestFlippedBit flips one bit of a journal at a time, and does with it what a node does. The journal goes
// on, with a new file where it must, and gives nothing false. To try all bits:
//
//	TEST_ALLBITS=1 go test ./consensus/store -run TestFlippedBit -timeout 1h
func TestFlippedBit(t *testing.T) {
	t.Parallel()
	w := storetest.FixedNetwork(t, network, 3, 2)
	var list []*consensus.Certificate
	for i := range 4 {
		list = append(list, w.Certify(t, first+consensus.Round(i), i+1, "A-B", "C-D"))
	}
	whole := usedJournal(t, w, list[:3])
	bits := usedBits(whole)
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(bits), reflect.Swapper(bits))
	if os.Getenv("TEST_ALLBITS") == "" {
		bits = bits[:100]
	}
	for _, bit := range bits {
		t.Run(fmt.Sprintf("byte %d bit %d", bit/8, bit%8), func(t *testing.T) {
			t.Parallel()
			spoilt := bytes.Clone(whole)
			spoilt[bit/8] ^= 1 << (bit % 8)
			path := filepath.Join(t.TempDir(), "main.db")
			if err := os.WriteFile(path, spoilt, 0o600); err != nil {
				t.Fatal(err)
			}
			j := open(t, path)
			useAsNode(t, j, w, list)
			checkTrue(t, all(t, j), list)
		})
	}
}

// TestFlippedHeader flips bits of the file's header, where its version stands. The journal goes on, or it
// refuses the file and says what to do.
func TestFlippedHeader(t *testing.T) {
	t.Parallel()
	w := storetest.FixedNetwork(t, network, 3, 2)
	list := []*consensus.Certificate{w.Certify(t, first, 1, "A-B", "C-D")}
	whole := usedJournal(t, w, list)
	for name, c := range map[string]struct {
		place   int
		bit     byte
		refused bool
	}{
		"SQLite's format":    {47, 0x08, false},
		"version below zero": {60, 0x80, true},
		"later version":      {62, 0x01, true},
	} {
		spoilt := bytes.Clone(whole)
		spoilt[c.place] ^= c.bit
		path := filepath.Join(t.TempDir(), "main.db")
		if err := os.WriteFile(path, spoilt, 0o600); err != nil {
			t.Fatal(err)
		}
		if !c.refused {
			useAsNode(t, open(t, path), w, list)
			continue
		}
		_, err := store.OpenJournal(t.Context(), path, network, slog.New(slog.DiscardHandler))
		if !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), "move the file away") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// usedJournal returns the file of a journal with a price that is stored, one that is refused, and others that
// wait.
func usedJournal(t *testing.T, w *storetest.Network, list []*consensus.Certificate) []byte {
	t.Helper()
	path := filepath.Join(t.TempDir(), "main.db")
	j := open(t, path)
	keep(t, j, w, list...)
	_, err := j.Begin(t.Context(), w.Term(), first)
	outcomes := []store.Outcome{{Round: first, Pair: "A-B"}, {Round: first, Pair: "C-D", Refused: "no"}}
	if err := errors.Join(err, j.Mark(t.Context(), first.Start(), outcomes), j.Close()); err != nil {
		t.Fatal(err)
	}
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// usedBits returns the places of all bits but those of free space, and of the first page. That one has the
// definitions of the tables: a change there can't be told from an error in SQL.
func usedBits(file []byte) (bits []int) {
	const page = 4096
	free := make([]byte, 8)
	for bit := 8 * page; bit < 8*len(file); bit++ {
		if !bytes.HasSuffix(file[:bit/8+1], free) {
			bits = append(bits, bit)
		}
	}
	return bits
}

// useAsNode makes each call that a node makes on certificates.
func useAsNode(t *testing.T, j *store.Journal, w *storetest.Network, list []*consensus.Certificate) {
	t.Helper()
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	const later = first + 10
	check(j.Begin(ctx, w.Term(), later))
	check(j.Backlog(ctx))
	check(j.Index(ctx, 0, later))
	check(j.Keep(ctx, w.Term(), list))
	check(nil, j.Mark(ctx, later.Start(), []store.Outcome{{Round: first, Pair: "C-D"}}))
	check(nil, j.Prune(ctx, later))
	check(nil, j.DueAgain(ctx))
	check(j.DuePrices(ctx, later.Start(), 0, 100))
	check(j.Keep(ctx, w.Term(), list))
}

// checkTrue compares certificates of a journal with those that it was given, one for each round.
func checkTrue(t *testing.T, kept []store.Kept, given []*consensus.Certificate) {
	t.Helper()
	for _, k := range kept {
		if len(k.Pairs) == 0 {
			t.Errorf("the certificate of round %d has no pairs", k.Round)
		}
		for _, pair := range k.Pairs {
			got := k.Row(network, pair)
			want := given[k.Round-first].Row(network, pair)
			got.LastSignedTime = want.LastSignedTime // nobody signs it, so damage to it is not noticed
			if !reflect.DeepEqual(got, want) {
				t.Errorf("a certificate changed: %+v, want %+v", got, want)
			}
		}
	}
}
