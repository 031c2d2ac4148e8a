package grants_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/goleak"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// The node URL itself must have a user and a password. The test isn't parallel, because it sets environment
// variables.
func TestParseIgnoresCredentialsInEnvironment(t *testing.T) {
	t.Setenv("PGUSER", "somebody")
	t.Setenv("PGPASSWORD", "hunter2")
	const owner = "postgres://postgres@h/d"
	for address, want := range map[string]string{
		"postgres://h/d":     "dedicated user",
		"postgres://:pw@h/d": "dedicated user",
		"postgres:///d?host=h&user=nodes&password=abc": "dedicated user",
		"postgres://nodes:pw@h/d?user=postgres":        "dedicated user",
		"postgres://nodes@h/d":                         "has no password",
		"postgres://nodes:@h/d":                        "has no password",
		"postgres://nodes:pw@h/d?password=":            "has no password",
	} {
		if _, err := grants.Parse(owner, address); !errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), want) {
			t.Errorf("Parse(%s) = %v, want %s", address, err, want)
		}
	}
}

// A passfile named in the URL takes precedence over PGPASSWORD, and must not give nodes the owner's password.
func TestParseNeedsNodesOwnPassfileEntry(t *testing.T) {
	t.Setenv("PGPASSWORD", "hunter2")
	passfile := filepath.Join(t.TempDir(), "passfile")
	for line, want := range map[string]string{
		"h:5432:d:nodes:own": "",
		"h:5432:d:other:own": "has no entry",
		"*:*:*:*:hunter2":    "the owner's password",
	} {
		if err := os.WriteFile(passfile, []byte(line), 0o600); err != nil {
			t.Fatal(err)
		}
		_, err := grants.Parse("postgres://postgres@h/d", "postgres://nodes@h/d?passfile="+passfile)
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("passfile line %s: Parse = %v, want %q", line, err, want)
		}
	}
	_, err := grants.Parse("postgres://postgres@h/d", "postgres://nodes@h/d?passfile="+passfile+".missing")
	if !errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), "open "+passfile) {
		t.Errorf("missing passfile: Parse = %v, want ErrUnfit with the file's path", err)
	}
}

func TestParseValidatesNodeURLAgainstOwnerURL(t *testing.T) {
	t.Parallel()
	const tcp, socket = "postgres://postgres:own@db:5432/prices", "postgres:///prices?host=/run/pg&user=postgres"
	for _, c := range []struct{ owner, node, want string }{
		{tcp, "postgres://nodes:hunter2@db/prices", ""},
		{tcp, "postgresql://nodes:hunter2@DB:5432/prices?sslmode=verify-full&connect_timeout=3", ""},
		{tcp, "postgres://nodes:hunter2@pgbouncer:6432/prices", ""},
		{tcp, "postgres://nodes:hunter2@[::1]:5432,[::1]:5433/prices", ""},
		{socket, "postgres://nodes:hunter2@localhost/prices", ""},
		{tcp, "postgres://nodes:hunter2@/prices?host=/run/pg", ""},
		{tcp + "?search_path=apart", "postgres://nodes:hunter2@db/prices?search_path=apart", ""},
		{tcp + "?search_path=apart", "postgres://nodes:hunter2@db/prices", ""},
		{tcp, "postgres://postgres:hunter2@db/prices", `user "postgres" owns the tables`},
		{socket, "postgres://postgres:hunter2@localhost/prices", "owns the tables"},
		{tcp, "postgres://nodes:hunter2@db/price", `names database "price", but GP_DATABASEURL names "prices"`},
		{tcp, "postgres://nodes:hunter2@db/prices?search_path=apart", `search_path is "apart"`},
		{tcp, "postgres://nodes:hunter2%C3%A9@db/prices", "printable ASCII"},
		{tcp, "postgres://nodes:hunter2%0A@db/prices", "printable ASCII"},
		{tcp, "postgres://nodes:hunter2%7F@db/prices", "printable ASCII"},
		{tcp, "postgres://" + strings.Repeat("n", 64) + ":hunter2@db/prices", "64 bytes"},
	} {
		_, err := grants.Parse(c.owner, c.node)
		switch {
		case c.want == "" && err != nil:
			t.Errorf("Parse(%s, %s) = %v, want nil", c.owner, c.node, err)
		case c.want != "" && (!errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), c.want)):
			t.Errorf("Parse(%s, %s) = %v, want %s", c.owner, c.node, err, c.want)
		case err != nil && strings.Contains(err.Error(), "hunter2"):
			t.Errorf("the error leaks the password: %v", err)
		}
	}
}
