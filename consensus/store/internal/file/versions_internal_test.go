package file

import (
	"bufio"
	"bytes"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// with returns the kind of a program that knows more steps.
func with(k Kind, steps ...string) Kind {
	k.steps = slices.Concat(k.steps, steps)
	return k
}

// without returns the kind of a program that does not know the last steps.
func without(k Kind, steps int) Kind {
	k.steps = k.steps[:len(k.steps)-steps]
	return k
}

func open(t *testing.T, path string, k Kind) *sql.DB {
	t.Helper()
	db, err := Open(t.Context(), path, k)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return db
}

// ask returns the one value of a query.
func ask(t *testing.T, db *sql.DB, query string) (value string) {
	t.Helper()
	if err := db.QueryRowContext(t.Context(), query).Scan(&value); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return value
}

func do(t *testing.T, db *sql.DB, statements string) {
	t.Helper()
	if _, err := db.ExecContext(t.Context(), statements); err != nil {
		t.Fatalf("%s: %v", statements, err)
	}
}

// content returns all files of a folder but SQLite's shared memory, which has nothing of its own.
func content(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	for _, name := range names {
		if strings.HasSuffix(name, "-shm") {
			continue
		}
		data, readErr := os.ReadFile(name)
		err = errors.Join(err, readErr)
		files[name] = data
	}
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	return files
}

// objects returns the definitions of tables and indexes, by name.
func objects(t *testing.T, db *sql.DB) map[string]string {
	t.Helper()
	return pairs(t, db, "SELECT name, sql FROM sqlite_schema WHERE sql > ''")
}

// columns returns the types of all columns, by table and name.
func columns(t *testing.T, db *sql.DB) map[string]string {
	t.Helper()
	return pairs(t, db, `SELECT tables.name || '.' || columns.name, columns.type
		FROM sqlite_schema AS tables, pragma_table_info(tables.name) AS columns WHERE tables.type = 'table'`)
}

// pairs returns the two columns of a query.
func pairs(t *testing.T, db *sql.DB, query string) map[string]string {
	t.Helper()
	rows, err := db.QueryContext(t.Context(), query)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = rows.Close() }()
	found := map[string]string{}
	for rows.Next() {
		var name, value string
		if err := rows.Scan(&name, &value); err != nil {
			t.Fatal(err)
		}
		found[name] = value
	}
	if err := rows.Err(); err != nil {
		t.Fatal(err)
	}
	return found
}

// TestEachVersion: a file of each version becomes the same as a new one, and the version before can use it.
func TestEachVersion(t *testing.T) {
	t.Parallel()
	for name, k := range map[string]Kind{"journal": Journal(), "prices": Prices()} {
		file := open(t, filepath.Join(t.TempDir(), "new.db"), k)
		for step := 1; step <= k.latest(); step++ {
			const lines = "SELECT count(*) FROM gossip_price_versions WHERE number = %d AND oldest = 0"
			if ask(t, file, fmt.Sprintf(lines, step)) != "1" {
				t.Fatalf("%s: step %d adds no line (%[2]d, 0) to gossip_price_versions", name, step)
			}
		}
		latest := objects(t, file)
		for version := range k.steps {
			path := filepath.Join(t.TempDir(), "file.db")
			older := without(k, k.latest()-version)
			had := columns(t, open(t, path, older))
			db := open(t, path, k)
			if got := objects(t, db); !maps.Equal(got, latest) {
				t.Errorf("%s from version %d: %v, want %v", name, version, got, latest)
			}
			has := columns(t, db)
			for column, kind := range had {
				if has[column] != kind {
					t.Errorf("%s: version %d had %s %s, which programs of that time need", name, version, column, kind)
				}
			}
			open(t, path, older) // it opens again
		}
	}
}

// TestLater has files that a later version has changed.
func TestLater(t *testing.T) {
	t.Parallel()
	k := Journal()
	next := fmt.Sprint(k.latest() + 1)
	add := "ALTER TABLE certificates ADD COLUMN later TEXT; INSERT INTO gossip_price_versions VALUES (" + next + ", "
	for name, c := range map[string]struct {
		change  string
		follows bool
	}{
		"an addition":             {add + fmt.Sprint(k.latest()) + ")", true},
		"an addition for long":    {add + "0)", true},
		"a break":                 {add + next + ")", false},
		"a version that is mute":  {"ALTER TABLE certificates RENAME TO other", false},
		"no table of versions":    {"DROP TABLE gossip_price_versions", false},
		"a change without tables": {"SELECT 1", false},
	} {
		for _, killed := range []bool{false, true} {
			path := filepath.Join(t.TempDir(), "file.db")
			db := open(t, path, with(k, c.change))
			if !killed {
				_ = db.Close()
			} else {
				path = copyFolder(t, path) // the log stays behind
			}
			was := content(t, filepath.Dir(path))
			db, err := Open(t.Context(), path, k)
			switch {
			case c.follows && err == nil:
				_ = db.Close()
			case c.follows:
				t.Errorf("%s: %v", name, err)
			case !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), "later version of gossip-price (schema version "+next+","):
				t.Errorf("%s: %v", name, err)
			case !maps.EqualFunc(content(t, filepath.Dir(path)), was, bytes.Equal):
				t.Errorf("%s, killed %t: a refused file has changed", name, killed)
			}
		}
	}
}

// copyFolder copies the folder of a file that is open, as a power cut leaves it, and returns the new path.
func copyFolder(t *testing.T, path string) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range content(t, filepath.Dir(path)) {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(name)), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, filepath.Base(path))
}

// TestOthersFile: a file that is something else stays as it is.
func TestOthersFile(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file.db")
	_ = open(t, path, Prices()).Close()
	was := content(t, filepath.Dir(path))
	_, err := Open(t.Context(), path, Journal())
	if !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), "a database of prices; expected a journal") {
		t.Errorf("a price store as journal: %v", err)
	}
	if !maps.EqualFunc(content(t, filepath.Dir(path)), was, bytes.Equal) {
		t.Error("it has changed")
	}
}

// certificates is how many a journal has while its step is killed: the step takes some tenths of a second.
const certificates = 20_000

// slow returns a kind whose last step rewrites all certificates.
func slow() Kind {
	before := Journal().latest()
	return with(Journal(), fmt.Sprintf(`ALTER TABLE certificates ADD COLUMN later TEXT NOT NULL DEFAULT '';
		UPDATE certificates SET later = hex(root) || number;
		CREATE INDEX certificates_later ON certificates (later);
		INSERT INTO gossip_price_versions VALUES (%d, %d)`, before+1, before))
}

// TestKilledStep kills a process during a step: the file has the form before the step or the one after.
func TestKilledStep(t *testing.T) {
	t.Parallel()
	testKilledStep(t, []float64{0.1, 0.5, 0.9})
}

// testKilledStep kills one process at each moment, which is given as a fraction of the step's duration.
func testKilledStep(t *testing.T, moments []float64) {
	origin := filepath.Join(t.TempDir(), "file.db")
	db := open(t, origin, Journal())
	do(t, db, fmt.Sprintf(`WITH RECURSIVE series (n) AS (VALUES (1) UNION ALL SELECT n + 1 FROM series WHERE n < %d)
		INSERT INTO certificates (round, root, term, completed, waiting, refused, due, marks)
		SELECT n, randomblob(32), 1, n, 1, 0, n, '{}' FROM series`, certificates))
	_ = db.Close()
	done := copyFolder(t, origin)
	whole := upgrade(t, done, time.Minute)
	before, after := objects(t, open(t, origin, Journal())), objects(t, open(t, done, slow()))
	interrupted := 0
	for _, moment := range moments {
		path := copyFolder(t, origin)
		took := upgrade(t, path, time.Duration(moment*float64(whole)))
		db := open(t, path, Journal()) // the program of the version before
		if ask(t, db, "SELECT count(*) FROM certificates") != fmt.Sprint(certificates) {
			t.Error("certificates are lost")
		}
		form := objects(t, db)
		if ask(t, db, "PRAGMA user_version") != ask(t, db, "SELECT max(number) FROM gossip_price_versions") {
			t.Error("the version is not that of the tables")
		}
		if !maps.Equal(objects(t, open(t, copyFolder(t, path), slow())), after) {
			t.Error("the next start does not finish the step")
		}
		if maps.Equal(form, before) {
			interrupted++
			continue
		}
		if !maps.Equal(form, after) {
			t.Fatalf("half a step: %v", form)
		}
		if ask(t, db, "SELECT count(*) FROM certificates WHERE later <> hex(root) || number") != "0" {
			t.Error("some certificates lack what the step adds")
		}
		whole = min(whole, took) // the machine may have been busier before
	}
	t.Logf("%d of %d steps were interrupted", interrupted, len(moments))
	if interrupted == 0 {
		t.Error("no step was interrupted")
	}
}

// TestFailedStep: if the second of two steps fails, the first has changed nothing either.
func TestFailedStep(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file.db")
	db := open(t, path, Journal())
	before := objects(t, db)
	if _, err := Open(t.Context(), path, with(slow(), "DROP TABLE missing")); err == nil {
		t.Fatal("the step did not fail")
	}
	version := ask(t, db, "PRAGMA user_version")
	if version != fmt.Sprint(Journal().latest()) || !maps.Equal(objects(t, db), before) {
		t.Errorf("the file has version %s with %v", version, objects(t, db))
	}
}

// upgrade has another process bring a file up to date, kills it after a while, and returns how long it ran.
func upgrade(t *testing.T, path string, most time.Duration) time.Duration {
	t.Helper()
	child := exec.CommandContext(t.Context(), os.Args[0])
	child.Env = append(os.Environ(), upgrader+"="+path)
	out, err := child.StdoutPipe()
	if err == nil {
		err = child.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	lines.Scan() // it begins
	began := time.Now()
	kill := time.AfterFunc(most, func() { _ = child.Process.Kill() })
	for lines.Scan() {
		if lines.Text() != "end <nil>" {
			t.Errorf("the step: %s", lines.Text())
		}
	}
	took := time.Since(began)
	kill.Stop()
	_ = child.Wait()
	return took
}

// TestFullDisk: a file that can't be brought up to date is used as it is, if it has all that the program
// needs.
func TestFullDisk(t *testing.T) {
	t.Parallel()
	k := Journal()
	k.minVersion = 0
	path := filepath.Join(t.TempDir(), "file.db")
	_ = open(t, path, without(k, k.latest())).Close()
	const full = "max_page_count(1)"
	db, err := Open(t.Context(), path, k, full)
	if err != nil {
		t.Fatal(err)
	}
	if version := ask(t, db, "PRAGMA user_version"); version != "0" {
		t.Errorf("the file has version %s", version)
	}
	_ = db.Close()
	needy := k
	needy.minVersion = k.latest()
	if _, err := Open(t.Context(), path, needy, full); err == nil {
		t.Error("a file opens that lacks what the program needs")
	}
	if version := ask(t, open(t, path, k), "PRAGMA user_version"); version != fmt.Sprint(k.latest()) {
		t.Errorf("with room for it the file has version %s", version)
	}
}

// TestLink: a refused file stays as it is behind a symbolic link too, with the log of a killed process.
func TestLink(t *testing.T) {
	t.Parallel()
	k := Prices()
	path := filepath.Join(t.TempDir(), "file.db")
	open(t, path, with(k, "SELECT 1"))
	path = copyFolder(t, path)
	link := filepath.Join(t.TempDir(), "link.db")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	was := content(t, filepath.Dir(path))
	if _, err := Open(t.Context(), link, k); !errors.Is(err, global.ErrSchema) {
		t.Errorf("Open = %v", err)
	}
	if !maps.EqualFunc(content(t, filepath.Dir(path)), was, bytes.Equal) {
		t.Error("the file has changed")
	}
}
