package grants

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"database/sql"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// ErrUnfit is wrapped by errors that reject a URL or role as unsuitable for nodes. These errors name the fix
// and never contain a password.
var ErrUnfit = errors.New("unsuitable database role for nodes")

// Role is the database role that nodes log in as.
type Role struct {
	// OnCreate, if not nil, is called with the role's name before Apply creates the role.
	OnCreate func(name string)

	login      *pgx.ConnConfig // the nodes' connection settings
	verifier   string          // SCRAM verifier of the password; empty for certificate authentication
	ownerLogin string          // the user in the owner's URL

	tx   *sql.Tx // set by Apply
	user string  // the role name
	name string  // user, quoted
	ran  []string
}

// Apply creates or repairs the role so that it has the password, settings and privileges that a node needs.
// The tables must exist. Apply returns the statements it executed, with the password redacted, or none if the
// role was up to date.
//
// Errors wrap ErrUnfit if the role can't be repaired, and otherwise come from the server. The caller must
// roll back after an error.
func (r Role) Apply(ctx context.Context, tx *sql.Tx) ([]string, error) {
	r.tx = tx
	steps := []func(context.Context) error{r.resolveName, r.ensureLogin, r.ensureSettings, r.ensurePrivileges}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return r.ran, nil
}

// resolveName determines the role name. Some poolers expect user names of the form ROLE.PROJECT and forward
// only ROLE. Comparing the owner's login with its session user reveals the suffix.
func (r *Role) resolveName(ctx context.Context) error {
	var owner string
	if err := r.tx.QueryRowContext(ctx, "SELECT session_user").Scan(&owner); err != nil {
		return fmt.Errorf("read session user: %w", err)
	}
	r.user = r.login.User
	if project, found := strings.CutPrefix(r.ownerLogin, owner+"."); found {
		r.user = strings.TrimSuffix(r.user, "."+project)
	}
	r.name = pgx.Identifier{r.user}.Sanitize()
	return nil
}

// AddPasswordHint adds a remedy to a server error from a transaction that sets a password. Other errors are
// returned unchanged. statements are the transaction's statements, including those that Apply returned.
//
// Some hosting providers reject hashed passwords, and only report that on commit. Apply never sends a
// plaintext password, because the server may log it.
func AddPasswordHint(err error, statements ...string) error {
	i := slices.IndexFunc(statements, func(s string) bool { return strings.HasSuffix(s, hidden) })
	if _, fromServer := errors.AsType[*pgconn.PgError](err); !fromServer || i < 0 {
		return err
	}
	if !Denied(err) {
		err = fmt.Errorf("%w; the server may require a plaintext password, which migrate never sends", err)
	}
	return fmt.Errorf("%w; have an administrator run %s'<password>' with the password from GP_NODEDATABASEURL, "+
		"then run migrate again", err, strings.TrimSuffix(statements[i], hidden))
}

// hidden replaces the password verifier in displayed statements.
const hidden = "'(hidden)'"

// Denied reports whether the server rejected a statement for insufficient privileges.
func Denied(err error) bool { return sqldb.State(err) == "42501" } // insufficient_privilege

func (r *Role) run(ctx context.Context, statement string) error {
	text := statement
	if before, secret := strings.CutSuffix(statement, hidden); secret {
		text = before + "'" + r.verifier + "'"
	}
	if _, err := r.tx.ExecContext(ctx, text); err != nil {
		if Denied(err) {
			err = fmt.Errorf("%w; %s", err, requiredPrivilege(statement))
		}
		return fmt.Errorf("run %q: %w", statement, AddPasswordHint(err, statement))
	}
	r.ran = append(r.ran, statement)
	return nil
}

// requiredPrivilege describes who may run one of the statements of Apply.
func requiredPrivilege(statement string) string {
	if strings.HasPrefix(statement, "GRANT ") || strings.HasPrefix(statement, "REVOKE ") {
		return "changing privileges requires a superuser or the owner of the database and its tables"
	}
	return "creating or altering a role requires a superuser or CREATEROLE"
}

// ensureLogin creates the role, or resets its password if a test login fails. A login is the only practical
// test, because reading the stored password requires a superuser.
func (r *Role) ensureLogin(ctx context.Context) error {
	const query = "SELECT coalesce(rolvaliduntil < now(), false)::text FROM pg_roles WHERE rolname = $1"
	expired, err := sqldb.Strings(ctx, r.tx, query, r.user)
	if err != nil {
		return fmt.Errorf("look up role %s: %w", r.name, err)
	}
	if len(expired) == 0 {
		return r.create(ctx)
	}
	conn, loginErr := pgx.ConnectConfig(ctx, r.login)
	if loginErr == nil {
		return conn.Close(ctx)
	}
	if ctx.Err() != nil {
		return loginErr
	}
	if expired[0] == "true" && r.verifier != "" { // a new password would not fix the login
		return fmt.Errorf("%w: the password of role %s has expired (VALID UNTIL); have an administrator run: "+
			"ALTER ROLE %[2]s VALID UNTIL 'infinity'", ErrUnfit, r.name)
	}
	_, missing, err := Compare(ctx, r.tx, r.user)
	if err != nil {
		return err
	}
	// Any other role may be a reader's, or serve another database's nodes.
	if isNode := !slices.Contains(missing, "SELECT on prices") && !slices.Contains(missing, "INSERT (id) on prices"); !isNode {
		return fmt.Errorf("%w: role %s exists and its login failed; its password was not reset because it isn't "+
			"a node's role in this database and may be in use elsewhere; use its current password or choose another "+
			"user: %w", ErrUnfit, r.name, loginErr)
	}
	if r.verifier == "" { // certificate authentication is configured in pg_hba.conf
		return nil
	}
	return r.run(ctx, "ALTER ROLE "+r.name+" PASSWORD "+hidden)
}

func (r *Role) create(ctx context.Context) error {
	if r.OnCreate != nil {
		r.OnCreate(r.user)
	}
	if r.verifier == "" {
		return r.run(ctx, "CREATE ROLE "+r.name+" LOGIN")
	}
	return r.run(ctx, "CREATE ROLE "+r.name+" LOGIN PASSWORD "+hidden)
}

// settingsQuery returns the ALTER ROLE clauses that repair the session defaults of role $1. A compromised
// node can change these defaults and lock out every node that shares the role, for example with a bogus
// search_path or read-only transactions. Settings that only a superuser can change are kept. If the tables
// are not in the public schema, search_path is set so that nodes find them. The "role" setting is matched by
// name because pg_settings omits it.
const settingsQuery = `WITH settings AS (
	SELECT datname, split_part(setting, '=', 1) AS name,
		setting = 'search_path=' || quote_ident(current_schema()) AS wanted
	FROM pg_db_role_setting JOIN pg_roles ON pg_roles.oid = setrole LEFT JOIN pg_database ON pg_database.oid = setdatabase,
		unnest(setconfig) setting
	WHERE rolname = $1 AND (setdatabase = 0 OR datname = current_database())
)
(SELECT concat(' IN DATABASE ' || quote_ident(datname), ' RESET ', quote_ident(name)) FROM settings
	WHERE NOT wanted AND (name = 'role' OR name IN (SELECT name FROM pg_settings WHERE context = 'user')) ORDER BY 1)
UNION ALL
SELECT format(' IN DATABASE %I SET search_path = %I', current_database(), current_schema())
	WHERE current_schema() <> 'public' AND NOT EXISTS (SELECT FROM settings WHERE wanted)`

func (r *Role) ensureSettings(ctx context.Context) error {
	changes, err := sqldb.Strings(ctx, r.tx, settingsQuery, r.user)
	if err != nil {
		return fmt.Errorf("read settings of role %s: %w", r.name, err)
	}
	for _, clause := range changes {
		if err := r.run(ctx, "ALTER ROLE "+r.name+clause); err != nil {
			return err
		}
	}
	return nil
}

// ensurePrivileges grants the role the privileges that a node needs and revokes all others. It rejects a role
// with excess privileges that can't be revoked this way: those from another role, from PUBLIC, or from a role
// attribute.
func (r *Role) ensurePrivileges(ctx context.Context) error {
	excess, missing, err := Compare(ctx, r.tx, r.user)
	if err != nil || len(excess)+len(missing) == 0 {
		return err
	}
	var schema, database string
	row := r.tx.QueryRowContext(ctx, "SELECT quote_ident(current_schema()), quote_ident(current_database())")
	if err := row.Scan(&schema, &database); err != nil {
		return fmt.Errorf("read schema and database names: %w", err)
	}
	prices, store := schema+".prices", schema+".price_store"
	var statements []string
	if len(excess) > 0 {
		statements = []string{
			"REVOKE ALL ON DATABASE " + database + " FROM " + r.name + " CASCADE",
			"REVOKE ALL ON SCHEMA " + schema + " FROM " + r.name + " CASCADE",
			"REVOKE ALL ON TABLE " + prices + ", " + store + " FROM " + r.name + " CASCADE",
		}
	}
	for _, statement := range append(statements,
		"GRANT CONNECT ON DATABASE "+database+" TO "+r.name,
		"GRANT USAGE ON SCHEMA "+schema+" TO "+r.name,
		"GRANT SELECT, INSERT ("+columns.Written().String()+") ON TABLE "+prices+" TO "+r.name,
		"GRANT SELECT ON TABLE "+store+" TO "+r.name,
	) {
		if err := r.run(ctx, statement); err != nil {
			return err
		}
	}
	// Check again: if the user may not grant or revoke a privilege, Postgres only issues a warning.
	excess, missing, err = Compare(ctx, r.tx, r.user)
	switch {
	case err != nil:
		return err
	case len(excess) > 0:
		return fmt.Errorf("%w: role %s has excess privileges: %s; revoke them or choose another user",
			ErrUnfit, r.name, strings.Join(excess, ", "))
	case len(missing) > 0:
		return fmt.Errorf("%w: role %s is still missing privileges: %s; have an administrator grant them",
			ErrUnfit, r.name, strings.Join(missing, ", "))
	}
	return nil
}

const (
	// iterations is the Postgres default, and the minimum that RFC 7677 recommends.
	iterations = 4096
	saltLength = 16 // bytes, the same as in Postgres
)

// verifier returns the SCRAM-SHA-256 verifier that Postgres stores for a password (RFC 5802, section 3).
// Computing it here keeps the password out of SQL statements, and therefore out of the server log.
func verifier(password string) (string, error) {
	salt := make([]byte, saltLength)
	_, _ = rand.Read(salt) // never fails
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("hash password of the node role: %w", err)
	}
	stored := sha256.Sum256(mac(salted, "Client Key"))
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s",
		iterations, encode(salt), encode(stored[:]), encode(mac(salted, "Server Key"))), nil
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
