package grants

import (
	"context"
	"crypto/hmac"
	"crypto/pbkdf2"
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
)

// ErrUnfit is wrapped by the errors that refuse a URL or a role for nodes. They say what would be right, and
// show no password.
var ErrUnfit = errors.New("not a database role for nodes")

// Role is the role by which nodes log in.
type Role struct {
	login      *pgx.ConnConfig // as a node does
	verifier   string          // of the password; empty: the role logs in by a certificate alone
	ownerLogin string          // the user in the URL of the owner

	tx   *sql.Tx // of Apply
	user string  // the name of the role
	name string  // user, quoted
	ran  []string
}

// Apply makes the role, or gives it the password, settings and rights of a node. The tables must exist. It
// returns the statements that it ran, with the password hidden; none if the role was up to date. Errors wrap
// ErrUnfit for a role that can't be made fit, and others are those of the server; the caller then rolls back.
func (r Role) Apply(ctx context.Context, tx *sql.Tx) ([]string, error) {
	r.tx = tx
	for _, step := range []func(context.Context) error{r.resolveName, r.password, r.settings, r.rights} {
		if err := step(ctx); err != nil {
			return nil, err
		}
	}
	return r.ran, nil
}

// resolveName finds the name of the role. Some poolers want users as ROLE.PROJECT, and pass on the role
// alone. The owner's session shows that, and what the project is.
func (r *Role) resolveName(ctx context.Context) error {
	var owner string
	if err := r.tx.QueryRowContext(ctx, "SELECT session_user").Scan(&owner); err != nil {
		return fmt.Errorf("read the name of the owner: %w", err)
	}
	r.user = r.login.User
	if project, found := strings.CutPrefix(r.ownerLogin, owner+"."); found {
		r.user = strings.TrimSuffix(r.user, "."+project)
	}
	r.name = pgx.Identifier{r.user}.Sanitize()
	return nil
}

// AddPasswordHint adds what to do to a server's refusal of a transaction that sets a password. Some providers
// take no hashed one, and say so only at the commit. A plain one is never sent, because the server may log
// it. statements are those that Apply returned, with any others. Other errors stay as they are.
func AddPasswordHint(err error, statements ...string) error {
	setsPassword := slices.ContainsFunc(statements, func(s string) bool { return strings.HasSuffix(s, hidden) })
	if _, refused := errors.AsType[*pgconn.PgError](err); !refused || !setsPassword {
		return err
	}
	return fmt.Errorf("%w; if the server wants a plain password, or this user may not set one, "+
		"let an administrator run CREATE ROLE NAME LOGIN PASSWORD 'PLAIN' (or ALTER ROLE) for the nodes' role, "+
		"and then run migrate again", err)
}

// hidden stands for the password's verifier in a statement that is shown.
const hidden = "'(hidden)'"

// Denied reports whether the server refused a statement because the user lacks a right.
func Denied(err error) bool {
	answer, ok := errors.AsType[*pgconn.PgError](err)
	return ok && answer.Code == "42501" // insufficient privilege
}

func (r *Role) run(ctx context.Context, statement string) error {
	text := statement
	if before, secret := strings.CutSuffix(statement, hidden); secret {
		text = before + "'" + r.verifier + "'"
	}
	if _, err := r.tx.ExecContext(ctx, text); err != nil {
		if Denied(err) {
			err = fmt.Errorf("%w; it takes the owner of database and tables, "+
				"and CREATEROLE to make or alter a role, or a superuser", err)
		}
		return fmt.Errorf("run %q: %w", statement, AddPasswordHint(err, statement))
	}
	r.ran = append(r.ran, statement)
	return nil
}

// password makes the role, or sets its password if it can't log in: only a superuser could compare the
// password with what the server has.
func (r *Role) password(ctx context.Context) error {
	const look = "SELECT coalesce(rolvaliduntil < now(), false)::text FROM pg_roles WHERE rolname = $1"
	expired, err := list(ctx, r.tx, look, r.user)
	if err != nil {
		return fmt.Errorf("look for role %s: %w", r.name, err)
	}
	exists := len(expired) > 0
	if !exists && r.verifier == "" {
		return r.run(ctx, "CREATE ROLE "+r.name+" LOGIN")
	}
	if !exists {
		return r.run(ctx, "CREATE ROLE "+r.name+" LOGIN PASSWORD "+hidden)
	}
	conn, refusal := pgx.ConnectConfig(ctx, r.login)
	if refusal == nil {
		return conn.Close(ctx)
	}
	if ctx.Err() != nil {
		return refusal
	}
	if expired[0] == "true" && r.verifier != "" { // a new password would not let it in
		return fmt.Errorf("%w: the password of %s has expired (VALID UNTIL); let an administrator run: "+
			"ALTER ROLE %[2]s VALID UNTIL 'infinity'", ErrUnfit, r.name)
	}
	_, missing, err := Compare(ctx, r.tx, r.user)
	if err != nil {
		return err
	}
	if slices.Contains(missing, "SELECT on prices") { // it is somebody else's, perhaps of the nodes of another database
		return fmt.Errorf("%w: %s exists, has no right on these tables, and its login fails, so its password is left alone; "+
			"choose another user, or the right password: %w", ErrUnfit, r.name, refusal)
	}
	if r.verifier == "" { // certificates are a matter of pg_hba.conf
		return nil
	}
	return r.run(ctx, "ALTER ROLE "+r.name+" PASSWORD "+hidden)
}

// settingsQuery lists what to do about the settings with which the sessions of role $1 begin, as the end of
// ALTER ROLE. A broken-in node can change them, and so lock out all nodes of its role: a search_path that
// leads nowhere, sessions that only read. What only a superuser may set stays. Nodes must find the tables in
// a schema that is not public too. (The view pg_settings has no line for role.)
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

func (r *Role) settings(ctx context.Context) error {
	changes, err := list(ctx, r.tx, settingsQuery, r.user)
	if err != nil {
		return fmt.Errorf("read settings of the role: %w", err)
	}
	for _, end := range changes {
		if err := r.run(ctx, "ALTER ROLE "+r.name+end); err != nil {
			return err
		}
	}
	return nil
}

// rights gives the role the rights of a node, and takes all others. What it has as a member of another role,
// as everybody or by an attribute can't be taken from it alone: it is refused.
func (r *Role) rights(ctx context.Context) error {
	excess, missing, err := Compare(ctx, r.tx, r.user)
	if err != nil || len(excess)+len(missing) == 0 {
		return err
	}
	var schema, database string
	row := r.tx.QueryRowContext(ctx, "SELECT quote_ident(current_schema()), quote_ident(current_database())")
	if err := row.Scan(&schema, &database); err != nil {
		return fmt.Errorf("read the name of the schema: %w", err)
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
	// The server only warns if the user may not grant or revoke.
	excess, missing, err = Compare(ctx, r.tx, r.user)
	switch {
	case err != nil:
		return err
	case len(excess) > 0:
		return fmt.Errorf("%w: %s has %s; take that away, or choose another user",
			ErrUnfit, r.name, strings.Join(excess, ", "))
	case len(missing) > 0:
		return fmt.Errorf("%w: %s still lacks %s; let an administrator grant it",
			ErrUnfit, r.name, strings.Join(missing, ", "))
	}
	return nil
}

const (
	// iterations is Postgres's own default, and the least that RFC 7677 allows.
	iterations = 4096
	saltLength = 16 // bytes, as Postgres's own
)

// verifier returns what Postgres keeps of a password: RFC 5802, section 3, with SHA-256. It is made here so
// that the password is in no statement, and so in no log of the server.
func verifier(password string, salt []byte) (string, error) {
	salted, err := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size)
	if err != nil {
		return "", fmt.Errorf("derive key of the nodes' password: %w", err)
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
