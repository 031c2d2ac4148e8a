//go:build slow

package migrations_test

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/test/postgrestest"
)

// The test prints how long a table stays locked while it is rewritten. TEST_ROWS sets the number of
// rows:
//
//	TEST_ROWS=1000000 go test -tags slow -count 1 -v -run TestLargeTable ./migrations
func TestLargeTableRewriteIsTimed(t *testing.T) { //nolint:paralleltest // it measures
	rows, err := strconv.Atoi(os.Getenv("TEST_ROWS"))
	if err != nil {
		t.Skip("benchmark only; set TEST_ROWS to run it")
	}
	address := postgrestest.Start(t, "-c", "max_wal_size=4GB").Database(t)
	createFixed(t, address)
	do(t, address, fmt.Sprintf(`INSERT INTO prices
		SELECT '0x' || lpad(to_hex(n), 64, '0'), 'n', 'ETH-USD', 3192.43, '0x' || repeat('a', 40),
			jsonb_build_array(repeat(md5(n::text), 5), repeat(md5('b' || n), 5), repeat(md5('c' || n), 5)), '[]', 3192.4, 3192.5, 4,
			now() - n * interval '3 s', now(), now(), now() - n * interval '3 s'
		FROM generate_series(1, %d) n`, rows))
	o := migrations.Options{DatabaseURL: address}
	measure := func(what string, migrate func() ([]string, error)) {
		began := time.Now()
		if _, err := migrate(); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(t.Output(), "| %s, %d rows | %.1f s |\n", what, rows, time.Since(began).Seconds())
	}
	measure("fill a new column", func() ([]string, error) { return migrations.RunSchema(t.Context(), o, withColumn(spread)) })
	o.Decimals = "signed"
	measure("--decimals signed", func() ([]string, error) { return migrations.Run(t.Context(), o) })
}
