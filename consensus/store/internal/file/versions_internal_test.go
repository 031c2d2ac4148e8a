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
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

// with returns k as a later version would define it, with extra migration steps.
func with(k Kind, steps ...string) Kind {
	k.steps = slices.Concat(k.steps, steps)
	return k
}

// without returns k as an earlier version defined it, without the last migration steps.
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

// queryValue returns the single value of a query.
func queryValue(t *testing.T, db *sql.DB, query string) (value string) {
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

// content returns the contents of all files in a directory, except SQLite's shared-memory index, which holds no data.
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
		t.Fatalf("read %d files, %v; want at least one", len(files), err)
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

// pairs returns a two-column query result as a map.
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

// Upgrading a file from any version gives the same schema as a new file, and that version can still open the result.
func TestUpgradeFromEachVersionStaysCompatible(t *testing.T) {
	t.Parallel()
	for name, k := range map[string]Kind{"journal": Journal(), "prices": Prices()} {
		file := open(t, filepath.Join(t.TempDir(), "new.db"), k)
		for step := 1; step <= k.latest(); step++ {
			const lines = "SELECT count(*) FROM gossip_price_versions WHERE number = %d AND oldest = 0"
			if queryValue(t, file, fmt.Sprintf(lines, step)) != "1" {
				t.Fatalf("%s: step %d doesn't add the row (%[2]d, 0) to gossip_price_versions", name, step)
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
					t.Errorf("%s: column %s has type %q, want %q, which version %d needs",
						name, column, has[column], kind, version)
				}
			}
			open(t, path, older) // the older version can still open it
		}
	}
}

// A later version has changed the file. It opens if that version declared the change compatible, and otherwise is
// rejected and left untouched.
func TestNewerFileOpensOnlyIfCompatible(t *testing.T) {
	t.Parallel()
	k := Journal()
	next := fmt.Sprint(k.latest() + 1)
	add := "ALTER TABLE certificates ADD COLUMN later TEXT; INSERT INTO gossip_price_versions VALUES (" + next + ", "
	for name, c := range map[string]struct {
		change     string
		compatible bool
	}{
		"compatible with this version": {add + fmt.Sprint(k.latest()) + ")", true},
		"compatible with all versions": {add + "0)", true},
		"breaking change":              {add + next + ")", false},
		"undeclared change":            {"ALTER TABLE certificates RENAME TO other", false},
		"no versions table":            {"DROP TABLE gossip_price_versions", false},
		"only a version bump":          {"SELECT 1", false},
	} {
		for _, killed := range []bool{false, true} {
			path := filepath.Join(t.TempDir(), "file.db")
			db := open(t, path, with(k, c.change))
			if !killed {
				_ = db.Close()
			} else {
				path = copyDir(t, path) // leave the WAL behind
			}
			was := content(t, filepath.Dir(path))
			db, err := Open(t.Context(), path, k)
			switch {
			case c.compatible && err == nil:
				_ = db.Close()
			case c.compatible:
				t.Errorf("%s: Open = %v, want nil", name, err)
			case !errors.Is(err, global.ErrSchema) || !strings.Contains(err.Error(), "schema version "+next):
				t.Errorf("%s: Open = %v, want ErrSchema about schema version %s", name, err, next)
			case !maps.EqualFunc(content(t, filepath.Dir(path)), was, bytes.Equal):
				t.Errorf("%s, killed %t: Open changed a file that it rejected", name, killed)
			}
		}
	}
}

// copyDir copies the directory of an open file, as a crash would leave it, and returns the copy's path.
func copyDir(t *testing.T, path string) string {
	t.Helper()
	dir := t.TempDir()
	for name, data := range content(t, filepath.Dir(path)) {
		if err := os.WriteFile(filepath.Join(dir, filepath.Base(name)), data, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, filepath.Base(path))
}

func TestFileOfAnotherKindIsRejectedUnchanged(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file.db")
	_ = open(t, path, Prices()).Close()
	was := content(t, filepath.Dir(path))
	_, err := Open(t.Context(), path, Journal())
	if !errors.Is(err, global.ErrSchema) || !regexp.MustCompile(`database of prices.*journal`).MatchString(err.Error()) {
		t.Errorf("opening a price database as a journal = %v, want ErrSchema that names both kinds", err)
	}
	if !maps.EqualFunc(content(t, filepath.Dir(path)), was, bytes.Equal) {
		t.Error("Open changed a file that it rejected")
	}
}

// certificates is the size of the journal whose upgrade is killed. It makes the step take a few tenths of a second.
const certificates = 20_000

// slow returns a kind whose last step rewrites all certificates.
func slow() Kind {
	before := Journal().latest()
	return with(Journal(), fmt.Sprintf(`ALTER TABLE certificates ADD COLUMN later TEXT NOT NULL DEFAULT '';
		UPDATE certificates SET later = hex(root) || number;
		CREATE INDEX certificates_later ON certificates (later);
		INSERT INTO gossip_price_versions VALUES (%d, %d)`, before+1, before))
}

// The test kills a process during a migration step. The file must have either the old schema or the new one.
func TestKilledUpgradeIsAtomic(t *testing.T) {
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
	done := copyDir(t, origin)
	whole := upgrade(t, done, time.Minute)
	before, after := objects(t, open(t, origin, Journal())), objects(t, open(t, done, slow()))
	interrupted := 0
	for _, moment := range moments {
		path := copyDir(t, origin)
		took := upgrade(t, path, time.Duration(moment*float64(whole)))
		db := open(t, path, Journal()) // as the previous version
		if queryValue(t, db, "SELECT count(*) FROM certificates") != fmt.Sprint(certificates) {
			t.Errorf("killed at %v of the step: certificates were lost, want all %d", moment, certificates)
		}
		schema := objects(t, db)
		if queryValue(t, db, "PRAGMA user_version") != queryValue(t, db, "SELECT max(number) FROM gossip_price_versions") {
			t.Errorf("killed at %v of the step: user_version doesn't match gossip_price_versions", moment)
		}
		if !maps.Equal(objects(t, open(t, copyDir(t, path), slow())), after) {
			t.Errorf("killed at %v of the step: the next Open didn't complete the upgrade", moment)
		}
		if maps.Equal(schema, before) {
			interrupted++
			continue
		}
		if !maps.Equal(schema, after) {
			t.Fatalf("schema = %v, want either %v or %v", schema, before, after)
		}
		if queryValue(t, db, "SELECT count(*) FROM certificates WHERE later <> hex(root) || number") != "0" {
			t.Errorf("killed at %v of the step: the new column is wrong for some certificates", moment)
		}
		whole = min(whole, took) // the machine may have been busier before
	}
	t.Logf("%d of %d steps were interrupted", interrupted, len(moments))
	if interrupted == 0 {
		t.Error("no step was interrupted, want at least one")
	}
}

// If the second of two steps fails, the first is rolled back too.
func TestFailedUpgradeChangesNothing(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "file.db")
	db := open(t, path, Journal())
	before := objects(t, db)
	if _, err := Open(t.Context(), path, with(slow(), "DROP TABLE missing")); err == nil {
		t.Fatal("Open succeeded, want the second step to fail")
	}
	version := queryValue(t, db, "PRAGMA user_version")
	if version != fmt.Sprint(Journal().latest()) || !maps.Equal(objects(t, db), before) {
		t.Errorf("got version %s with %v, want version %d with %v", version, objects(t, db), Journal().latest(), before)
	}
}

// upgrade upgrades a file in a child process, kills the process after the given time, and returns how long it ran.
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
	lines.Scan() // wait for "begin"
	began := time.Now()
	kill := time.AfterFunc(most, func() { _ = child.Process.Kill() })
	for lines.Scan() {
		if lines.Text() != "end <nil>" {
			t.Errorf("the child printed %q, want \"end <nil>\"", lines.Text())
		}
	}
	took := time.Since(began)
	kill.Stop()
	_ = child.Wait()
	return took
}

// A file that can't be upgraded is used as it is, provided that its version is at least minVersion.
func TestFullDiskPostponesOptionalUpgrade(t *testing.T) {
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
	if version := queryValue(t, db, "PRAGMA user_version"); version != "0" {
		t.Errorf("version on a full disk = %s, want 0", version)
	}
	_ = db.Close()
	strict := k
	strict.minVersion = k.latest()
	if _, err := Open(t.Context(), path, strict, full); err == nil {
		t.Error("opened a file below minVersion, want an error")
	}
	if version := queryValue(t, open(t, path, k), "PRAGMA user_version"); version != fmt.Sprint(k.latest()) {
		t.Errorf("version once there is space = %s, want %d", version, k.latest())
	}
}

// The file has a WAL left by a killed process, and is opened through a symbolic link.
func TestRejectedFileBehindSymlinkIsUnchanged(t *testing.T) {
	t.Parallel()
	k := Prices()
	path := filepath.Join(t.TempDir(), "file.db")
	open(t, path, with(k, "SELECT 1"))
	path = copyDir(t, path)
	link := filepath.Join(t.TempDir(), "link.db")
	if err := os.Symlink(path, link); err != nil {
		t.Fatal(err)
	}
	was := content(t, filepath.Dir(path))
	if _, err := Open(t.Context(), link, k); !errors.Is(err, global.ErrSchema) {
		t.Errorf("Open = %v, want ErrSchema", err)
	}
	if !maps.EqualFunc(content(t, filepath.Dir(path)), was, bytes.Equal) {
		t.Error("Open changed a file that it rejected")
	}
}
