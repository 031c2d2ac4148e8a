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

// TestDamage spoils the file in many ways, also under an open journal: it goes on, with a new file where
// it must, and with nothing false.
func TestDamage(t *testing.T) {
	t.Parallel()
	testDamage(t, 4)
}

func testDamage(t *testing.T, pairs int) {
	random := rand.New(rand.NewPCG(1, 1))
	w := storetest.FixedNetwork(t, network, 3, 2)
	var list []*consensus.Certificate
	for i := range 50 {
		list = append(list, w.Certify(t, first+consensus.Round(i), i+1, storetest.Pairs(pairs)...))
	}
	replaced := 0
	for i, spoil := range []func(file []byte) []byte{
		func([]byte) []byte { return []byte(strings.Repeat("no database ", 1000)) },
		func(file []byte) []byte { return file[:len(file)/2] },
		func(file []byte) []byte { return append(make([]byte, 4096), file[4096:]...) },
		func(file []byte) []byte { return append(file[:8192:8192], make([]byte, len(file)-8192)...) },
		func(file []byte) []byte {
			const page = 4096 // the first one has the definitions of tables: SQLite takes any text there
			for range 50 {
				file[page+random.IntN(len(file)-page)] ^= byte(1 + random.IntN(255))
			}
			return file
		},
	} {
		for _, state := range []string{"closed", "open", "killed"} {
			path, log := filepath.Join(t.TempDir(), "main.db"), new(strings.Builder)
			j := open(t, path)
			keep(t, j, w, list[:20]...)
			_ = j.Close()
			j = openLogged(t, path, log)
			keep(t, j, w, list[20:40]...)
			if state == "killed" { // the log stays behind
				wal, err := os.ReadFile(path + "-wal")
				if err == nil {
					_ = j.Close()
					err = os.WriteFile(path+"-wal", wal, 0o600)
				}
				if err != nil || len(wal) == 0 {
					t.Fatal(err)
				}
			}
			_ = j.Close()
			if state == "open" {
				j = openLogged(t, path, log)
			}
			file, err := os.ReadFile(path)
			if err == nil {
				err = os.WriteFile(path, spoil(file), 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			if state != "open" {
				j = openLogged(t, path, log)
			}
			known := all(t, j)
			keep(t, j, w, list...)
			checkTrue(t, append(known, all(t, j)...), list)
			told := log.String()
			aside, _ := filepath.Glob(path + ".damaged-*")
			if (told != "") != (len(aside) > 0) || (told != "" && !strings.Contains(told, aside[0])) {
				t.Errorf("%d, %s: log %q; files %q", i, state, told, aside)
			}
			replaced += strings.Count(told, "level=WARN")
			keep(t, j, w, list...) // the last look may have found the damage
			if told != "" && len(all(t, j)) != len(list) {
				t.Errorf("%d, %s: %d certificates in the new file", i, state, len(all(t, j)))
			}
		}
	}
	if replaced < 5 {
		t.Errorf("%d journals were replaced", replaced)
	}
}

// TestDamagedTerm: a certificate that lost its pairs or its quorum on the disk is forgotten, and taken again.
func TestDamagedTerm(t *testing.T) {
	t.Parallel()
	w := storetest.NewNetwork(t, network, 3, 2)
	c := w.Certify(t, first, 1, "A-B", "C-D")
	for _, spoilt := range []string{`'"Pairs"', '"Pbirs"'`, `'"Quorum"', '"Quorun"'`, `'A-B', 'A-C'`} {
		path := filepath.Join(t.TempDir(), "main.db")
		j := open(t, path)
		keep(t, j, w, c)
		_ = j.Close()
		onFile(t, "sqlite:"+path, "UPDATE terms SET term = replace(term, "+spoilt+")")
		j = open(t, path)
		if list := all(t, j); len(list) > 0 {
			t.Errorf("%s: it returns %+v", spoilt, list)
		}
		keep(t, j, w, c)
		if list := all(t, j); len(list) != 1 || !reflect.DeepEqual(list[0].Term, w.Term()) {
			t.Errorf("%s: taken again it is %+v", spoilt, list)
		}
	}
}

// TestDamageLasts has a damaged file, and for a while no place for a new one.
func TestDamageLasts(t *testing.T) {
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "folder")
	path := filepath.Join(folder, "main.db")
	w := storetest.NewNetwork(t, network, 1, 1)
	j := open(t, path)
	keep(t, j, w, w.Certify(t, first, 1, storetest.Pairs(100)...))
	_ = j.Close()
	j = open(t, path)
	err := errors.Join(os.WriteFile(path, bytes.Repeat([]byte("no database "), 1000), 0o600),
		os.Rename(folder, folder+".away"), os.WriteFile(folder, nil, 0o600))
	if _, indexErr := j.Index(t.Context(), 0, first); err != nil || indexErr == nil {
		t.Fatalf("%v; read a damaged file: %v", err, indexErr)
	}
	if err := errors.Join(os.Remove(folder), os.Rename(folder+".away", folder)); err != nil {
		t.Fatal(err)
	}
	if kept := keep(t, j, w, w.Certify(t, first, 1)); len(kept) != 1 || len(all(t, j)) != 1 {
		t.Errorf("kept %v with a new file", kept)
	}
}

// TestDamagedValues has values that no program writes. The journal goes on, in the same file where it can.
func TestDamagedValues(t *testing.T) {
	t.Parallel()
	w := storetest.FixedNetwork(t, network, 3, 2)
	list := []*consensus.Certificate{w.Certify(t, first, 1, "C-D"), w.Certify(t, first+1, 2, "C-D")}
	for damage, setAside := range map[string]int{
		"UPDATE reports SET number = 2":                           0,
		"UPDATE certificates SET term = 9":                        0,
		"UPDATE terms SET term = replace(term, 'Pairs', 'Pbirs')": 0,
		"UPDATE terms SET term = replace(term, '0x', '0y')":       1,
		unchecked("UPDATE certificates SET root = 'text'"):        1,
	} {
		path := filepath.Join(t.TempDir(), "main.db")
		j := open(t, path)
		keep(t, j, w, list[0])
		_ = j.Close()
		onFile(t, "sqlite:"+path, damage)
		j = open(t, path)
		useAsNode(t, j, w, list)
		kept := all(t, j)
		checkTrue(t, kept, list)
		aside, _ := filepath.Glob(path + ".damaged-*Z")
		if len(kept) != len(list) || len(aside) != setAside {
			t.Errorf("%s: %d certificates; set aside: %q", damage, len(kept), aside)
		}
	}
}

// unchecked lets a statement write values of any type to certificates, as a disk can.
func unchecked(statement string) string {
	redefine := func(from, to string) string {
		return "PRAGMA writable_schema = ON;" +
			"UPDATE sqlite_schema SET sql = replace(sql, '" + from + "', '" + to + "') WHERE name = 'certificates';" +
			"PRAGMA writable_schema = RESET;"
	}
	return redefine("STRICT", "/* lax */") + statement + ";" + redefine("/* lax */", "STRICT")
}

// TestConstraintIsNoDamage: a whole file that refuses a statement stays, with the prices that wait in it.
func TestConstraintIsNoDamage(t *testing.T) {
	t.Parallel()
	w := storetest.NewNetwork(t, network, 1, 1)
	path := filepath.Join(t.TempDir(), "main.db")
	j := open(t, path)
	keep(t, j, w, w.Certify(t, first, 1))
	_ = j.Close()
	onFile(t, "sqlite:"+path, "CREATE UNIQUE INDEX one_for_each_term ON certificates (term)")
	j = open(t, path)
	_, err := j.Keep(t.Context(), w.Term(), []*consensus.Certificate{w.Certify(t, first+1, 2)})
	if err == nil || !strings.Contains(err.Error(), "UNIQUE") {
		t.Errorf("Keep = %v", err)
	}
	if list := all(t, j); len(list) != 1 || list[0].Round != first {
		t.Errorf("the journal has %+v", list)
	}
}

// TestFlippedBit flips one bit of a journal at a time, and does with it what a node does. The journal goes
// on, with a new file where it must, and gives nothing false. To try all bits:
//
//	TEST_ALLBITS=1 go test ./consensus/store -run TestFlippedBit -timeout 1h
func TestFlippedBit(t *testing.T) {
	t.Parallel()
	testFlippedBits(t, 20)
}

func testFlippedBits(t *testing.T, count int) {
	w := storetest.FixedNetwork(t, network, 3, 2)
	var list []*consensus.Certificate
	for i := range 4 {
		list = append(list, w.Certify(t, first+consensus.Round(i), i+1, "A-B", "C-D"))
	}
	whole := usedJournal(t, w, list[:3])
	bits := usedBits(whole)
	rand.New(rand.NewPCG(1, 1)).Shuffle(len(bits), reflect.Swapper(bits))
	if os.Getenv("TEST_ALLBITS") == "" {
		bits = bits[:count]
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
