package grants

import (
	"fmt"
	"net/url"
	"os"
	"strings"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/migrations/pgurl"
)

// maxName is the maximum length of a role name in bytes. Postgres silently truncates longer names.
const maxName = 63

// Parse validates nodeURL, the URL that nodes use as GP_DATABASEURL, and returns its role. ownerURL must
// connect to the same database as the owner of the tables. Parse opens no connection. Errors wrap ErrUnfit,
// or global.ErrMalformed if either URL is invalid.
func Parse(ownerURL, nodeURL string) (Role, error) {
	owner, err := pgurl.Parse(ownerURL)
	if err != nil {
		return Role{}, err
	}
	node, err := pgurl.Parse(withoutDefaultPassword(nodeURL))
	if err != nil {
		return Role{}, fmt.Errorf("GP_NODEDATABASEURL: %w", err)
	}
	if problem := urlProblem(nodeURL, node.ConnConfig, owner.ConnConfig); problem != "" {
		return Role{}, fmt.Errorf("GP_NODEDATABASEURL: %w: %s", ErrUnfit, problem)
	}
	role := Role{login: node.ConnConfig, ownerLogin: owner.ConnConfig.User}
	if node.ConnConfig.Password == "" {
		return role, nil
	}
	role.verifier, err = verifier(node.ConnConfig.Password)
	return role, err
}

// withoutDefaultPassword stops pgx from falling back to PGPASSWORD or the default passfile for a URL without
// a password. Either could contain the owner's password.
func withoutDefaultPassword(nodeURL string) string {
	u, err := input.SplitURL(nodeURL)
	if err != nil || !usesCredentialFile(u) {
		return nodeURL
	}
	nodeURL = strings.TrimSuffix(nodeURL, "&") + "&password="
	if !u.Query().Has("passfile") {
		nodeURL += "&passfile="
	}
	return nodeURL
}

// usesCredentialFile reports whether a URL names a passfile or a client certificate instead of a password.
func usesCredentialFile(u *url.URL) bool {
	password, _ := u.User.Password()
	query := u.Query()
	return password == "" && !query.Has("password") && query.Get("passfile")+query.Get("sslcert") != ""
}

// urlProblem describes what is wrong with the node URL, or returns "". The URL itself must name the user and
// the password or credential file. Otherwise pgx would fall back to PGUSER, PGPASSWORD or the default
// passfile, which may hold the owner's credentials.
func urlProblem(nodeURL string, node, owner *pgx.ConnConfig) string {
	u, err := input.SplitURL(nodeURL)
	if err != nil || u.User.Username() == "" || u.User.Username() != node.User {
		return "expected postgres://USER:PASSWORD@HOST:PORT/NAME with a dedicated user for nodes"
	}
	path := node.RuntimeParams["search_path"]
	badPassword := passwordProblem(u, node.Password, owner.Password)
	switch {
	case len(node.User) > maxName:
		return fmt.Sprintf("the user name is %d bytes long; the limit is %d", len(node.User), maxName)
	case badPassword != "":
		return badPassword
	case node.User == owner.User:
		return fmt.Sprintf("user %q owns the tables; choose a separate user for nodes", node.User)
	case node.Database != owner.Database:
		return fmt.Sprintf("the URL names database %q, but GP_DATABASEURL names %q",
			node.Database, owner.Database)
	case path != "" && path != owner.RuntimeParams["search_path"]:
		return fmt.Sprintf("search_path is %q, but GP_DATABASEURL has %q; use the same value in both",
			path, owner.RuntimeParams["search_path"])
	}
	return ""
}

// passwordProblem describes what is wrong with the password that pgx resolved for the node URL, or returns
// "".
func passwordProblem(u *url.URL, password, ownerPassword string) string {
	inURL, _ := u.User.Password()
	byFile := usesCredentialFile(u)
	mayChange := func(c rune) bool { return c < ' ' || c > '~' } // SASLprep may normalize these
	switch {
	case byFile && password == "" && u.Query().Get("passfile") != "":
		if _, err := os.ReadFile(u.Query().Get("passfile")); err != nil { // pgx ignores this error
			return "cannot read the passfile: " + err.Error()
		}
		return "the passfile has no entry for the URL's first host and user; " +
			"add a line HOST:PORT:DATABASE:USER:PASSWORD"
	case byFile && password != "" && password == ownerPassword:
		return "the passfile gives this user the owner's password; add an entry with a different password"
	case !byFile && (inURL == "" || inURL != password):
		return "the URL has no password; add a unique one (generate it with openssl rand -hex 16), " +
			"or set the passfile or sslcert parameter"
	case strings.ContainsFunc(password, mayChange):
		return "the password must contain only printable ASCII characters; " +
			"generate a new one with openssl rand -hex 16"
	}
	return ""
}
