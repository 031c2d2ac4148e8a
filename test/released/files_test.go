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
	// unstored is the number of prices in each recorded journal that are not in the database.
	unstored = 7
	// shelved is how many of those are shelved in the journal "shelved". The rest are pending.
	shelved = 5
)

// journals returns the directories with recorded journals, and the number of pending prices in each.
func (r release) journals() map[string]int {
	pending := map[string]int{"stopped": unstored, "killed": unstored}
	if r.since(secondRelease) {
		pending["shelved"] = unstored - shelved
	}
	return pending
}

// setting returns the value of a setting.
func setting(t *testing.T, settings []string, name string) string {
	t.Helper()
	i := slices.IndexFunc(settings, func(line string) bool { return strings.HasPrefix(line, name+"=") })
	if i < 0 {
		t.Fatalf("want the setting %s in %q", name, settings)
	}
	return strings.TrimPrefix(settings[i], name+"=")
}

// verifier returns a verifier with the roster and quorum in a node's settings.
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

// No pending or shelved price may be lost when the current code opens a released node's journal.
func TestReleasedJournalsOpenWithoutLoss(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		for name, pending := range r.journals() {
			t.Run(name, func(t *testing.T) {
				dir := r.copyOf(t, name)
				for range 2 { // the first pass upgrades the file
					checkJournal(t, dir, verifier(t, r.nodeSettings(t)), pending)
				}
			})
		}
	})
}

func checkJournal(t *testing.T, dir string, v *consensus.Verifier, wantPending int) {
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
	if err != nil || len(shelf.Certificates) != unstored-wantPending {
		t.Errorf("%d certificates are shelved, want %d; %v", len(shelf.Certificates), unstored-wantPending, err)
	}
	pending, certificates := 0, shelf.Certificates
	for _, k := range list {
		pending += len(k.Waiting)
		certificates = append(certificates, k.Certificate)
	}
	if pending != wantPending || len(certificates) <= unstored || log.Len() > 0 {
		t.Errorf("%d of %d prices are pending, want %d of more than %d, and an empty log: %s",
			pending, len(certificates), wantPending, unstored, log)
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
		t.Errorf("files next to the closed journal = %q, want none", left)
	}
}

// The test reads and verifies all rows of a released SQLite database, and inserts another.
func TestReleasedSQLiteDatabaseStaysUsable(t *testing.T) {
	t.Parallel()
	forEachRelease(t, func(t *testing.T, r release) {
		dir := r.copyOf(t, ".")
		prices, err := store.Open(t.Context(), "sqlite:"+filepath.Join(dir, "prices.db"))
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
			t.Errorf("got %d rows and %d malformed ones (error: %v), want the %d recorded rows", len(page.Rows), page.Junk, err, len(want))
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
		last.ID[0]++ // a distinct row, which needn't be valid
		if done, err := prices.Insert(t.Context(), []consensus.Row{last}); err != nil || len(done.New) != 1 {
			t.Errorf("Insert = %+v, %v, want one new row", done, err)
		}
	})
}
