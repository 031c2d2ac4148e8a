package grants

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/migrations/pgurl"

	"github.com/gossip-price/gossip-price/migrations/sqldb"
)

// ReplacePassword gives the user of a URL the password in that URL, if the server rejects that password and accepts
// old. It ignores a failure to connect, which the caller's own connection reports.
func ReplacePassword(ctx context.Context, url, old string) (replaced bool, err error) {
	config, err := pgurl.Parse(url)
	if err != nil {
		return false, err
	}
	login := config.ConnConfig
	if !isWrongPassword(ctx, login) {
		return false, nil
	}
	hashed, err := verifier(login.Password)
	if err != nil {
		return false, err
	}
	login.Password = old
	conn, err := pgx.ConnectConfig(ctx, login)
	if err != nil {
		return false, nil // the user has a third password
	}
	defer func() { _ = conn.Close(ctx) }()
	if _, err := conn.Exec(ctx, "ALTER ROLE SESSION_USER PASSWORD '"+hashed+"'"); err != nil {
		return false, fmt.Errorf("replace the password of %s: %w", login.User, err)
	}
	return true, nil
}

func isWrongPassword(ctx context.Context, login *pgx.ConnConfig) bool {
	const invalidPassword = "28P01"
	conn, err := pgx.ConnectConfig(ctx, login)
	if err == nil {
		_ = conn.Close(ctx)
	}
	return sqldb.State(err) == invalidPassword
}
