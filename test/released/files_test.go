package released_test

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/test/cluster"
)

const (
	// unstored is how many prices each recorded journal holds that are not in the database.
	unstored = 7
	// shelved is how many of these are on the shelf in the journal "shelved". The others wait to be stored.
	shelved = 5
)

// journals returns the directories with recorded journals, and how many prices wait in each.
func (r release) journals() map[string]int {
	waiting := map[string]int{"stopped": unstored, "killed": unstored}
	if r.datedRoster {
		waiting["shelved"] = unstored - shelved
	}
	return waiting
}

// setting returns the value of a setting.
func setting(t *testing.T, settings []string, name string) string {
	t.Helper()
	i := slices.IndexFunc(settings, func(line string) bool { return strings.HasPrefix(line, name+"=") })
	if i < 0 {
		t.Fatalf("no setting %s", name)
	}
	return strings.TrimPrefix(settings[i], name+"=")
}

// verifier checks rows by the roster and quorum of a node's settings.
func verifier(t *testing.T, settings []string) *consensus.Verifier {
	t.Helper()
	roster := roster(t, settings)
	quorum, err := strconv.Atoi(setting(t, settings, "GP_MINIMUMSIGNERCOUNT"))
	if err != nil {
		t.Fatal(err)
	}
	return consensus.NewVerifier(func(a signing.Address) bool { return slices.Contains(roster, a) }, quorum)
}

func roster(t *testing.T, settings []string) (list []signing.Address) {
	t.Helper()
	for text := range strings.SplitSeq(setting(t, settings, "GP_SIGNERS"), ",") {
		a, err := signing.ParseAddress(text)
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, a)
	}
	slices.SortFunc(list, signing.Address.Compare)
	return list
}

// TestJournals opens the journals of released nodes. No waiting or shelved price is lost.
func TestJournals(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		for name, waiting := range r.journals() {
			t.Run(name, func(t *testing.T) {
				dir := r.copyOf(t, name)
				for range 2 { // the second time, the file has today's version
					checkJournal(t, dir, verifier(t, r.nodeSettings(t)), waiting)
				}
			})
		}
	})
}

func checkJournal(t *testing.T, dir string, v *consensus.Verifier, wantWaiting int) {
	log := new(strings.Builder)
	path := filepath.Join(dir, cluster.Network+".db")
	journal, err := store.OpenJournal(t.Context(), path, cluster.Network, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	list, err := journal.Certificates(t.Context(), 0, 1<<40, 1000)
	if err != nil {
		t.Error(err)
	}
	shelf, err := journal.Shelved(t.Context(), 0)
	if err != nil || len(shelf.Certificates) != unstored-wantWaiting {
		t.Errorf("%d certificates are shelved, want %d; %v", len(shelf.Certificates), unstored-wantWaiting, err)
	}
	waiting, certificates := 0, shelf.Certificates
	for _, k := range list {
		waiting += len(k.Waiting)
		certificates = append(certificates, k.Certificate)
	}
	if waiting != wantWaiting || len(certificates) <= unstored || log.Len() > 0 {
		t.Errorf("%d of %d prices wait, want %d; log: %s", waiting, len(certificates), wantWaiting, log)
	}
	for _, c := range certificates {
		row := c.Row(cluster.Network, recordedPair)
		if err := v.Verify(&row); err != nil {
			t.Error(err)
		}
	}
	if err := journal.Close(); err != nil {
		t.Error(err)
	}
	if left, _ := filepath.Glob(path + "-*"); len(left) > 0 {
		t.Errorf("files are left beside the closed journal: %q", left)
	}
}

// TestPriceFile opens a price store in a file, reads and verifies all rows, and adds one.
func TestPriceFile(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		folder := r.copyOf(t, ".")
		prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(folder, "prices.db"))
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = prices.Close() }()
		page, err := prices.List(t.Context(), store.Query{Network: cluster.Network})
		var want []consensus.Row
		for line := range bytes.Lines(r.read(t, "rows/prices.jsonl")) {
			var row consensus.Row
			if err := json.Unmarshal(line, &row); err != nil {
				t.Fatal(err)
			}
			want = append(want, row)
		}
		if err != nil || !reflect.DeepEqual(page.Rows, want) || page.Junk > 0 {
			t.Errorf("%d rows and %d that are none, %v; want %d", len(page.Rows), page.Junk, err, len(want))
		}
		v := verifier(t, r.nodeSettings(t))
		for i := range page.Rows {
			if err := v.Verify(&page.Rows[i]); err != nil {
				t.Error(err)
			}
		}
		if _, err := prices.Check(t.Context()); err != nil {
			t.Error(err)
		}
		last := want[0]
		last.ID[0]++ // another row, though a false one
		if done, err := prices.Insert(t.Context(), []consensus.Row{last}); err != nil || len(done.New) != 1 {
			t.Errorf("Insert = %+v, %v", done, err)
		}
	})
}
