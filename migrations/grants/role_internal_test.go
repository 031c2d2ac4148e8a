package grants

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestRequiredPrivilege(t *testing.T) {
	t.Parallel()
	for statement, want := range map[string]string{
		`CREATE ROLE "nodes" LOGIN`:                "CREATEROLE",
		`ALTER ROLE "nodes" RESET search_path`:     "CREATEROLE",
		`GRANT USAGE ON SCHEMA public TO "nodes"`:  "the owner of the database",
		`REVOKE ALL ON SCHEMA public FROM "nodes"`: "the owner of the database",
	} {
		if got := requiredPrivilege(statement); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}
}

// The hint quotes the statement to run, and mentions plaintext passwords only if privileges are not the cause.
func TestAddPasswordHint(t *testing.T) {
	t.Parallel()
	const statement = `ALTER ROLE "nodes" PASSWORD `
	for code, wantPlaintext := range map[string]bool{"42501": false, "22023": true} {
		cause := &pgconn.PgError{Code: code}
		err := AddPasswordHint(cause, "SELECT 1", statement+hidden)
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), statement+"'<password>'") ||
			strings.Contains(err.Error(), "plaintext") != wantPlaintext {
			t.Errorf("SQLSTATE %s: %v", code, err)
		}
		if err := AddPasswordHint(cause, "SELECT 1"); err.Error() != cause.Error() {
			t.Errorf("SQLSTATE %s without a password: %v", code, err)
		}
	}
}
