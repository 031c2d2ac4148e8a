//go:build slow

package doctor_test

import (
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// Doctor reports missing tables and excess privileges before the node starts, and skips a host that hangs.
func TestDoctorChecksPostgresSchemaRoleAndHosts(t *testing.T) {
	t.Parallel()
	server, address := postgrestest.StartTCP(t, "127.0.0.1")
	owner, node := server.NodeDatabase(t)
	cfg := validConfig(t)
	store := func(url string) map[string]health.Check {
		cfg.DatabaseURL = url
		return run(t, cfg)
	}
	if c := store(owner)["store"]; c.State != failing || !strings.Contains(c.Detail, "migrate") {
		t.Errorf("without tables: got %+v, want a failure that says to migrate", c)
	}
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node}); err != nil {
		t.Fatal(err)
	}
	for url, want := range map[string]health.State{node: health.OK, owner: warning} {
		checks := store(url)
		if c := checks["store"]; c.State != health.OK || !strings.Contains(c.Detail, config.RedactURL(url)) {
			t.Errorf("got %+v, want ok with %q", c, config.RedactURL(url))
		}
		if c := checks["database_role"]; c.State != want {
			t.Errorf("got %+v, want %s", c, want)
		}
	}
	// The URL's timeout per host is longer than the timeout of the whole check.
	login, rest, _ := strings.Cut(node, "@")
	database, _, _ := strings.Cut(rest, "?")
	several := login + "@" + postgrestest.BlackHole(t) + "," + address + database + "?connect_timeout=60"
	if c := store(several)["store"]; c.State != health.OK || !strings.Contains(c.Detail, address) {
		t.Errorf("the first host hangs: got %+v, want ok with %s", c, address)
	}
}
