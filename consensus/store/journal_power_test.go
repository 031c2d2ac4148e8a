//go:build slow && linux && !race

package store_test

import (
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// These tests simulate power loss. strace records the system calls of a process that writes a real file, and a model
// of a disk replays them. At each sync, the data that would survive must include every acknowledged write.
// One goroutine does all of that, so the race detector would only make them slow.
//
// The tests run in virtual time, because a traced process on a busy machine can exceed the store's disk timeouts.

const (
	// powerPath is the environment variable that makes a test act as the traced process. Its value is the file to
	// write.
	powerPath = "STORE_TEST_POWER"
	// powerFile is in directories that the process has to create.
	powerFile = "new/data/main.db"
	// announcement is what the process prints to acknowledge a round's write.
	announcement = "on disk\n"
	powerRounds  = 20
)

func TestJournalSurvivesPowerLoss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, cutPowerToJournal)
}

func cutPowerToJournal(t *testing.T) {
	w := storetest.FixedNetwork(t, network, 3, 2)
	var list []*consensus.Certificate
	for i := range powerRounds {
		list = append(list, w.Certify(t, first+consensus.Round(i), i+1))
	}
	write := func(path string, announce func()) {
		j := open(t, path)
		for i, c := range list {
			keep(t, j, w, c)
			announce()
			filler := strings.Repeat(strconv.Itoa(1+i%9), 300_000) // grows the WAL until it is checkpointed
			if err := j.SavePeers(t.Context(), []byte(filler)); err != nil {
				t.Fatal(err)
			}
		}
	}
	count := func(path string) int {
		log := new(strings.Builder)
		j := openLogged(t, path, log)
		kept := all(t, j)
		checkUnchanged(t, kept, list)
		if err := j.Close(); err != nil || log.Len() > 0 {
			t.Fatalf("Close = %v with log %q, want no error and no log", err, log)
		}
		if len(kept) > 0 && kept[0].Round != list[len(kept)-1].Round {
			t.Fatalf("a round before %d is missing", kept[0].Round)
		}
		return len(kept)
	}
	cutPower(t, write, count)
}

// Once Insert returns, the journal marks a price as stored and later deletes it, so the insert must be durable.
func TestSQLitePricesSurvivePowerLoss(t *testing.T) {
	t.Parallel()
	synctest.Test(t, cutPowerToPrices)
}

func cutPowerToPrices(t *testing.T) {
	const pairs = 150
	w := storetest.FixedNetwork(t, network, 3, 2)
	write := func(path string, announce func()) {
		prices, err := store.Open(t.Context(), "sqlite:"+path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = prices.Close() }()
		for round := first; round < first+powerRounds; round++ {
			rows := storetest.Rows(w.Certify(t, round, 1, storetest.Pairs(pairs)...), network)
			if _, err := prices.Insert(t.Context(), rows); err != nil {
				t.Fatal(err)
			}
			announce()
		}
	}
	count := func(path string) int {
		db, err := file.Open(t.Context(), path, file.Prices())
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = db.Close() }()
		const query = "SELECT (SELECT count(*) FROM prices), quick_check FROM pragma_quick_check"
		var rows int
		var finding string
		if err := db.QueryRowContext(t.Context(), query).Scan(&rows, &finding); err != nil || finding != "ok" {
			t.Fatalf("quick_check = %q, %v; want ok", finding, err)
		}
		return rows / pairs
	}
	cutPower(t, write, count)
}

// cutPower traces write in a child process. It simulates power loss just before each sync completes and after the
// run, and calls count for the number of rounds that survive.
func cutPower(t *testing.T, write func(path string, announce func()), count func(path string) int) {
	if path := os.Getenv(powerPath); path != "" {
		write(path, func() { _, _ = os.Stdout.WriteString(announcement) })
		return
	}
	root, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	model := modelDisk{root: root, names: map[string]*modelFile{}, synced: map[string]*modelFile{}}
	random := rand.New(rand.NewPCG(1, 1))
	var announced, cuts, checkpoints int
	cut := func() {
		cuts++
		for _, share := range []float64{0, 0.7} {
			dir := t.TempDir()
			model.restore(t, dir, func() bool { return random.Float64() < share })
			if got := count(filepath.Join(dir, powerFile)); got < announced {
				t.Fatalf("power cut %d, keeping %v of unsynced writes: %d rounds survived, want at least %d",
					cuts, share, got, announced)
			}
			_ = os.RemoveAll(dir)
		}
	}
	path := filepath.Join(root, powerFile)
	for _, call := range recordCalls(t, path) {
		if call.name == "write" && call.data == announcement {
			announced++
		}
		if !strings.HasPrefix(call.path, root) {
			continue
		}
		if strings.HasSuffix(call.name, "sync") {
			cut()
			if call.path == path && announced > 0 && announced < powerRounds-1 {
				checkpoints++
			}
		}
		model.replay(t, call)
	}
	cut()
	t.Logf("%d cuts, %d rounds, %d checkpoints between them", cuts, announced, checkpoints)
	if announced != powerRounds || checkpoints == 0 {
		t.Errorf("traced %d rounds and %d checkpoints, want %d and at least 1", announced, checkpoints, powerRounds)
	}
}

// systemCall is a call that succeeded.
type systemCall struct {
	name   string
	path   string
	data   string
	offset int // of pwrite64 and ftruncate
}

// recordCalls runs the test in a child process, and returns its file system calls in order of completion.
func recordCalls(t *testing.T, path string) (calls []systemCall) {
	trace := filepath.Join(t.TempDir(), "trace")
	child := exec.CommandContext(t.Context(), "strace", "--output="+trace, "--signal=none",
		"--follow-forks", "--seccomp-bpf", "--successful-only", "--decode-fds=path", "-xx", "--string-limit=200000",
		"--trace=/^(open|mkdir|unlink|rename|p?write|ftruncate|fsync|fdatasync)",
		os.Args[0], "-test.run=^"+t.Name()+"$")
	child.Env = append(os.Environ(), powerPath+"="+path)
	if out, err := child.CombinedOutput(); err != nil {
		t.Fatalf("strace: %v\n%s", err, out)
	}
	text, err := os.ReadFile(trace)
	if err != nil {
		t.Fatal(err)
	}
	// strace splits a call's line if another thread makes a call in the meantime.
	joined := strings.ReplaceAll(string(text), " <unfinished ...>\n", "")
	for line := range strings.Lines(joined) {
		calls = append(calls, parseCall(line))
	}
	return calls
}

// parseCall reads a line such as: 71 pwrite64(3<\x2f\x61>, "\x00\x01", 2, 4096) = 2
func parseCall(line string) systemCall {
	between := func(from, to string) string {
		_, rest, _ := strings.Cut(line, from)
		inner, _, _ := strings.Cut(rest, to)
		return inner
	}
	decode := func(text string) string {
		data, _ := hex.DecodeString(strings.ReplaceAll(text, `\x`, ""))
		return string(data)
	}
	name := strings.TrimSuffix(strings.TrimSpace(between(" ", "(")), "at")
	quoted := decode(between(`"`, `"`))
	if name == "open" || name == "mkdir" || name == "unlink" || strings.HasPrefix(name, "rename") {
		return systemCall{name: name, path: quoted}
	}
	arguments := strings.Split(between("(", ")"), ", ")
	var offset int
	_, _ = fmt.Sscanf(arguments[len(arguments)-1], "%d", &offset) // not every call has one
	return systemCall{name: name, path: decode(between("<", ">")), data: quoted, offset: offset}
}

// modelDisk guarantees no more than POSIX does: content is durable once its file is synced, and a name once its
// directory is.
type modelDisk struct {
	root   string
	names  map[string]*modelFile // by path, as the process sees them
	synced map[string]*modelFile // by path, as the disk has them
}

type modelFile struct {
	dir     bool
	changes []systemCall
	synced  int // number of changes that are durable
}

func (d *modelDisk) replay(t *testing.T, call systemCall) {
	f := d.names[call.path]
	switch call.name {
	case "open", "mkdir":
		if f == nil {
			d.names[call.path] = &modelFile{dir: call.name == "mkdir" || call.path == d.root}
		}
	case "unlink":
		delete(d.names, call.path)
	case "pwrite64", "ftruncate":
		f.changes = append(f.changes, call)
	case "fsync", "fdatasync":
		f.synced = len(f.changes)
		maps.DeleteFunc(d.synced, func(path string, _ *modelFile) bool { return filepath.Dir(path) == call.path })
		for path, child := range d.names {
			if filepath.Dir(path) == call.path {
				d.synced[path] = child
			}
		}
	default:
		t.Fatalf("the model doesn't support %s on %s", call.name, call.path)
	}
}

// restore writes the disk's state after a power cut to dir. survives decides whether to keep each unsynced change.
func (d *modelDisk) restore(t *testing.T, dir string, survives func() bool) {
	for _, path := range slices.Sorted(maps.Keys(d.synced)) {
		target := dir + strings.TrimPrefix(path, d.root)
		var err error
		if f := d.synced[path]; f.dir {
			err = os.Mkdir(target, 0o700)
		} else {
			err = os.WriteFile(target, f.content(survives), 0o600)
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) { // a file is lost with its directory
			t.Fatal(err)
		}
	}
}

func (f *modelFile) content(survives func() bool) (content []byte) {
	for i, change := range f.changes {
		if i >= f.synced && !survives() {
			continue
		}
		end := change.offset + len(change.data)
		content = append(content, make([]byte, max(0, end-len(content)))...)
		copy(content[change.offset:], change.data)
		if change.name == "ftruncate" {
			content = content[:end]
		}
	}
	return content
}
