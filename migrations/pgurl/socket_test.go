package pgurl_test

import (
	"testing"

	"github.com/gossip-price/gossip-price/migrations/pgurl"
)

func TestHostMayBeASocketDirectory(t *testing.T) {
	t.Parallel()
	for _, hosts := range []string{"%2Frun%2Fpostgresql", "%2frun%2fpostgresql:5433", "%2Frun%2Fpostgresql,db2"} {
		config, err := pgurl.Parse("postgres://u:p@" + hosts + "/d")
		if err != nil {
			t.Errorf("%s: Parse = %v, want nil", hosts, err)
		} else if host := config.ConnConfig.Host; host != "/run/postgresql" {
			t.Errorf("%s: host %q, want /run/postgresql", hosts, host)
		}
	}
}
