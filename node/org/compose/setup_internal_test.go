package compose

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/test/storetest"
)

const (
	network   = "gossip-price"
	lastOld   = consensus.Round(1_763_800_200)
	published = "0x70997970C51812dc3A010C7d01b50e0d17dc79C8"
)

var now = lastOld.Start().Add(time.Hour)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// newVolumes returns empty volumes, and clears the settings.
func newVolumes(t *testing.T) Volumes {
	for _, name := range []string{"GP_NETWORK", "GP_SIGNERS", "GP_MINIMUMSIGNERCOUNT", "POSTGRES_PASSWORD"} {
		t.Setenv(name, "")
	}
	v := Volumes(t.TempDir())
	for _, file := range []string{v.roster(), v.password("owner"), v.password("node"), v.password("grafana")} {
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	return v
}

func setUp(t *testing.T, v Volumes, at time.Time) (log string) {
	t.Helper()
	var out strings.Builder
	if err := v.SetUp(&out, at); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func (v Volumes) files() map[string]string {
	files := map[string]string{}
	_ = filepath.WalkDir(string(v), func(path string, entry fs.DirEntry, _ error) error {
		if !entry.IsDir() {
			files[path] = string(must(os.ReadFile(path)))
		}
		return nil
	})
	return files
}

func (v Volumes) addresses() (list []signing.Address) {
	for _, service := range nodes {
		list = append(list, must(v.keyOf(service)).Address())
	}
	return list
}

func wantTerm(t *testing.T, v Volumes, round time.Time, quorum int, members []signing.Address) {
	t.Helper()
	want := roster.Term{Members: slices.SortedFunc(slices.Values(members), signing.Address.Compare), Quorum: quorum}
	if got := must(roster.Open(v.roster(), 0, now)).Current().At(round); !got.Equal(want) {
		t.Errorf("round %s has the term %v, want %v, in:\n%s", round, got, want, v.files()[v.roster()])
	}
}

func TestNewClusterTrustsOnlyItsOwnKeys(t *testing.T) { //nolint:paralleltest // sets variables
	v, other := newVolumes(t), newVolumes(t)
	log := setUp(t, v, now)
	setUp(t, other, now)
	wantTerm(t, v, time.Unix(0, 0), 3, v.addresses())
	wantTerm(t, v, now, 3, v.addresses())
	for path, text := range v.files() {
		if slices.Contains(slices.Collect(maps.Values(other.files())), text) {
			t.Errorf("another cluster has the same %s", path)
		}
		if filepath.Dir(path) != v.path("cluster") && strings.Contains(log, strings.TrimSpace(text)) {
			t.Errorf("the log contains %s:\n%s", path, log)
		}
	}
}

// Each missing file stands for a first start that was interrupted before it was written.
func TestSetupKeepsWhatAnEarlierRunWrote(t *testing.T) { //nolint:paralleltest // sets variables
	v := newVolumes(t)
	setUp(t, v, now)
	want := v.files()
	for _, missing := range []string{v.roster(), v.bootstrapAddr(), v.passfile("node")} {
		if err := os.Remove(missing); err != nil {
			t.Fatal(err)
		}
		setUp(t, v, now.Add(time.Hour))
		if got := v.files(); !maps.Equal(got, want) {
			t.Errorf("without %s, setup left %v, want %v", missing, got, want)
		}
	}
}

// Such a cluster has journals, but none of the files that setup generates.
func TestClusterOnPublishedKeysIsLeftAlone(t *testing.T) { //nolint:paralleltest // sets variables
	v := newVolumes(t)
	journal := must(store.OpenJournal(t.Context(), v.path("nodes", "node1", network+".db"), network, slog.New(slog.DiscardHandler)))
	if err := journal.Close(); err != nil {
		t.Fatal(err)
	}
	want := v.files()
	for _, err := range []error{v.CheckMigration(), v.SetUp(io.Discard, now)} {
		if err == nil || !strings.Contains(err.Error(), "4d813ca") {
			t.Errorf("got %v, want an error that names 4d813ca", err)
		}
	}
	if got := v.files(); !maps.Equal(got, want) {
		t.Errorf("setup left the files %q, want no change", slices.Collect(maps.Keys(got)))
	}
}

func TestChangesLeaveEarlierRoundsAlone(t *testing.T) {
	v := newVolumes(t)
	setUp(t, v, now)
	first, fifth := v.addresses(), must(signing.GenerateKey()).Address()
	t.Setenv("NODE2_PRIVATEKEY", fmt.Sprintf("%x", must(signing.GenerateKey()).Secret()))
	t.Setenv("EXTRA_SIGNERS", fifth.String())
	setUp(t, v, now)
	t.Setenv("GP_MINIMUMSIGNERCOUNT", "5")
	setUp(t, v, now.Add(-time.Hour)) // the clock was set back
	change := now.Add(notice)
	wantTerm(t, v, change.Add(-time.Second), 3, first)
	wantTerm(t, v, change, 4, append(v.addresses(), fifth))
	wantTerm(t, v, change.Add(time.Second), 5, append(v.addresses(), fifth))
}

// Release 0609fee's manual exports the roster as a plain list.
func TestInstalledListIsRetired(t *testing.T) { //nolint:paralleltest // sets variables
	v, old := newVolumes(t), storetest.NewNetwork(t, network, 4, 3).Term().Roster
	if err := write(v.roster(), fmt.Sprintf("%s,%s,%s,%s\n", old[0], old[1], old[2], old[3])); err != nil {
		t.Fatal(err)
	}
	setUp(t, v, now)
	wantTerm(t, v, now, 3, old)
	wantTerm(t, v, now.Add(notice), 3, v.addresses())
}

func TestSetupRejectsUnsafeSettings(t *testing.T) {
	for name, value := range map[string]string{
		"EXTRA_SIGNERS":         published,
		"BOOTSTRAP_PRIVATEKEY":  "0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80",
		"NODE3_PRIVATEKEY":      "0xac0974bec39a17e36ba4a6b4d238ff944bacb478cbed5efcae784d7bf4f2ff80",
		"NODE4_PRIVATEKEY":      strings.Repeat("7", 63),
		"POSTGRES_PASSWORD":     publishedPassword,
		"NODE_DB_PASSWORD":      publishedPassword,
		"GRAFANA_PASSWORD":      publishedPassword,
		"GP_MINIMUMSIGNERCOUNT": "5",
	} {
		t.Run(name, func(t *testing.T) {
			v := newVolumes(t)
			t.Setenv(name, value)
			err := v.SetUp(io.Discard, now)
			if err == nil || !strings.Contains(err.Error(), name) || exists(v.roster()) {
				t.Fatalf("got %v (roster written: %t), want an error that names %s", err, exists(v.roster()), name)
			}
			if strings.HasSuffix(name, "KEY") && strings.Contains(err.Error(), value) {
				t.Errorf("the error contains the key: %v", err)
			}
		})
	}
}

// A rolling restart skips setup, so it works only for a node that has all of its own settings.
func TestNodeWaitsOnlyForGeneratedFiles(t *testing.T) { //nolint:paralleltest // sets variables
	v := newVolumes(t)
	own := map[string]string{
		"GP_DATADIR":       v.path("nodes", "node1"),
		"GP_SIGNERS":       "/etc/roster.txt",
		"GP_BOOTSTRAPADDR": "/dns/bootstrap/tcp/8000/p2p/16Uiu2HAmMUjGmiUhJeiZgu6ZZnLRkE2VViR2JgjqtW9aTZnHQqgg",
		"GP_DATABASEURL":   "postgres://node:own@db/prices",
		"GP_PRIVATEKEY":    strings.Repeat("7", 64),
	}
	check := func(changes map[string]string) error {
		settings := maps.Clone(own)
		maps.Copy(settings, changes)
		cfg := must(config.Parse(settings))
		return v.checkFiles(&cfg)
	}
	if err := check(nil); err != nil {
		t.Errorf("with its own settings: %v", err)
	}
	generated := map[string]string{
		"GP_SIGNERS": v.roster(), "GP_BOOTSTRAPADDR": "", "GP_DATABASEURL": "postgres://node:@db/prices", "GP_PRIVATEKEY": "",
	}
	for name, value := range generated {
		if err := check(map[string]string{name: value}); !errors.Is(err, errNotSetUp) {
			t.Errorf("with %s=%s before setup: got %v, want errNotSetUp", name, value, err)
		}
	}
	setUp(t, v, now)
	if err := check(generated); err != nil {
		t.Errorf("after setup: %v", err)
	}
	generated["GP_MINIMUMSIGNERCOUNT"] = "4"
	if err := check(generated); !errors.Is(err, errNotSetUp) {
		t.Errorf("with a quorum that setup hasn't recorded: got %v, want errNotSetUp", err)
	}
}
