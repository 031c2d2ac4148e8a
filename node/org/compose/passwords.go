package compose

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/gossip-price/gossip-price/migrations/grants"
)

// publishedPassword is the password in volumes that release 0609fee and earlier ones created.
const publishedPassword = "development"

// createPasswords generates the missing passwords. A password in .env takes their place, and is never stored.
func (v Volumes) createPasswords() error {
	for _, variable := range []string{"POSTGRES_PASSWORD", "NODE_DB_PASSWORD", "GRAFANA_PASSWORD"} {
		if os.Getenv(variable) == publishedPassword {
			return publishedError(variable)
		}
	}
	for _, user := range []string{"owner", "node", "grafana"} {
		if exists(v.password(user)) {
			continue
		}
		if err := write(v.password(user), rand.Text()+"\n"); err != nil {
			return err
		}
	}
	return errors.Join(v.writePassfile("owner"), v.writePassfile("node"))
}

func (v Volumes) writePassfile(user string) error {
	password, err := os.ReadFile(v.password(user))
	if err != nil {
		return err
	}
	return write(v.passfile(user), "*:*:*:*:"+string(password))
}

// PrepareMigration lets migrate log in to a database whose owner may have the published password. migrate itself sets
// the password of the nodes' role.
func (v Volumes) PrepareMigration(ctx context.Context, log io.Writer) error {
	ownerURL := os.Getenv("GP_DATABASEURL")
	if !exists(v.passfile("owner")) {
		// An upgrade migrates before the first setup. Both passwords must stay, because the old nodes are still running.
		ownerURL = strings.Replace(ownerURL, ":@", ":"+publishedPassword+"@", 1)
		return errors.Join(os.Setenv("GP_DATABASEURL", ownerURL), os.Unsetenv("GP_NODEDATABASEURL"))
	}
	replaced, err := grants.ReplacePassword(ctx, ownerURL, publishedPassword)
	if replaced {
		fmt.Fprintln(log, "replaced the published password of the database's owner")
	}
	return err
}
