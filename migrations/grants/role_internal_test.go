package grants

import (
	"errors"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"
)

func TestRequiredPrivilegeDependsOnStatement(t *testing.T) {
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
func TestPasswordHintQuotesStatementToRun(t *testing.T) {
	t.Parallel()
	const statement = `ALTER ROLE "nodes" PASSWORD `
	for code, wantPlaintext := range map[string]bool{"42501": false, "22023": true} {
		cause := &pgconn.PgError{Code: code}
		err := AddPasswordHint(cause, "SELECT 1", statement+hidden)
		if !errors.Is(err, cause) || !strings.Contains(err.Error(), statement+"'<password>'") ||
			strings.Contains(err.Error(), "plaintext") != wantPlaintext {
			t.Errorf("SQLSTATE %s: got %v, want it to quote the statement, and to mention plaintext: %t",
				code, err, wantPlaintext)
		}
		if err := AddPasswordHint(cause, "SELECT 1"); err.Error() != cause.Error() {
			t.Errorf("SQLSTATE %s without a password: got %v, want the error unchanged", code, err)
		}
	}
}
