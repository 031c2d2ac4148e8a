package compose

import (
	"crypto/rand"
	"errors"
	"os"
)

// publishedPassword was once in docker-compose.yaml, so anyone may know it.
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
