//go:build slow

package migrations_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/grants"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func audit(t *testing.T, address string) []string {
	t.Helper()
	findings, err := grants.Audit(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	return findings
}

// Each case applies settings that a hosting provider might use, and checks that the SQL in each finding resolves it.
// OTHER is an unrelated role.
func TestAuditFindsUnsafeAccessAndSuggestsFixes(t *testing.T) {
	t.Parallel()
	const hide = "ALTER TABLE prices ENABLE ROW LEVEL SECURITY; "
	for name, c := range map[string]struct{ setup, want string }{
		"reader":             {"GRANT SELECT ON prices TO OTHER", ""},
		"read-only view":     {"CREATE VIEW n AS SELECT count(*) FROM prices; GRANT ALL ON n TO OTHER", ""},
		"open policy":        {hide + "CREATE POLICY open ON prices USING (true); GRANT SELECT ON prices TO OTHER", ""},
		"all privileges":     {"GRANT ALL ON prices, price_store TO OTHER", "has DELETE, INSERT, TRIGGER, TRUNCATE, UPDATE on price_store, prices"},
		"one column":         {"GRANT UPDATE (price) ON prices TO OTHER", "has UPDATE on prices"},
		"backdating":         {"GRANT INSERT (created_time) ON prices TO OTHER", "has INSERT on prices"},
		"possible node":      {"ALTER ROLE OTHER LOGIN; GRANT INSERT ON prices TO OTHER", "GP_NODEDATABASEURL"},
		"public":             {"GRANT TRUNCATE ON prices TO PUBLIC", "role PUBLIC has TRUNCATE"},
		"updatable view":     {"CREATE VIEW eth AS SELECT * FROM prices; GRANT DELETE ON eth TO OTHER", "has DELETE on eth"},
		"predefined role":    {"GRANT pg_write_all_data TO OTHER", "as a member of pg_write_all_data"},
		"CREATE on public":   {"GRANT CREATE ON SCHEMA public TO PUBLIC", "GRANT CREATE ON SCHEMA public TO postgres; REVOKE"},
		"no policy":          {hide + "GRANT SELECT ON prices TO OTHER", "limits SELECT on prices for role"},
		"provider defaults":  {hide + "ALTER ROLE OTHER LOGIN; GRANT ALL ON prices TO OTHER", "role other has DELETE"},
		"hidden ID":          {"ALTER TABLE price_store ENABLE ROW LEVEL SECURITY", "limits SELECT on price_store"},
		"conditional policy": {hide + "CREATE POLICY a ON prices USING (network = 'a')", "limits INSERT on prices"},
		"restrictive policy": {
			hide + "CREATE POLICY open ON prices USING (true); CREATE POLICY a ON prices AS RESTRICTIVE FOR SELECT USING (false)",
			"DROP POLICY a ON prices",
		},
	} {
		t.Run(name, func(t *testing.T) { // roles belong to the server, so the cases can't share one
			t.Parallel()
			owner, node := postgrestest.Start(t).NodeDatabase(t)
			if needsNewerServer(t, owner, c.setup) {
				t.Skip("this case needs Postgres 14 or later")
			}
			do(t, owner, "CREATE ROLE other; "+revokePublicCreate)
			migrate(t, owner, node)
			do(t, owner, c.setup)
			findings := audit(t, node)
			if all := strings.Join(findings, "\n"); !strings.Contains(all, c.want) || c.want == "" && all != "" {
				t.Fatalf("findings: %q, want %q", findings, c.want)
			}
			for _, finding := range findings {
				if strings.Contains(finding, "FOR INSERT TO other") {
					t.Errorf("this advice would let another role write: %s", finding)
				}
				_, fix, _ := strings.Cut(finding, "run: ")
				do(t, owner, fix)
			}
			if findings := audit(t, owner); len(findings) > 0 {
				t.Errorf("findings after the fixes = %q, want none", findings)
			}
			storeRound(t, owner, node, time.Now().Truncate(time.Second))
		})
	}
}

func TestOwnersColumnsDoNotCaptureNamesInAudit(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	do(t, owner, "CREATE ROLE other; "+revokePublicCreate)
	partitionByMonth(t, owner, node)
	do(t, owner, "GRANT DELETE ON prices TO other; "+strings.Replace(newRow("'stray'"), "now()", "'2025-05-05'", 1))
	want := audit(t, node)
	if len(want) != 2 {
		t.Fatalf("findings = %q, want one about the role and one about the month", want)
	}
	do(t, owner, storetest.AddAliasColumns(t))
	if got := audit(t, node); !slices.Equal(got, want) {
		t.Errorf("findings with the owner's columns = %q, want %q", got, want)
	}
}

func TestDefaultPrivilegesLetOtherRolesOnlyRead(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	do(t, owner, "CREATE ROLE anon; ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO anon; "+revokePublicCreate)
	migrate(t, owner, node)
	if findings := audit(t, owner); len(findings) > 0 {
		t.Errorf("findings = %q, want none", findings)
	}
	if got := queryValue(t, owner, "SELECT has_table_privilege('anon', 'prices', 'SELECT')"); got != "t" {
		t.Errorf("anon may read prices: got %s, want t", got)
	}

	do(t, owner, "GRANT DELETE ON prices TO anon") // the owner's own choice
	upToDate(t, owner, node)
}

// Roles belong to the whole server, and every role can read a table that is granted to PUBLIC.
func TestReadersPasswordIsNotReset(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	apply(t, owner)
	do(t, owner, "GRANT SELECT ON prices TO PUBLIC; CREATE ROLE "+user(t, node)+" LOGIN PASSWORD 'theirs'")
	_, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: owner, NodeURL: node})
	if !errors.Is(err, grants.ErrUnfit) || !strings.Contains(err.Error(), "not reset") {
		t.Errorf("Run = %v, want ErrUnfit saying that the password was not reset", err)
	}
}

func TestHiddenRowsAreReported(t *testing.T) {
	t.Parallel()
	owner, node := postgrestest.Start(t).NodeDatabase(t)
	migrate(t, owner, node)
	storeRound(t, owner, node, time.Now().Add(-time.Hour).Truncate(time.Second))
	prices, err := store.Open(t.Context(), node)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = prices.Close() }()
	expectHidden := func(want bool) {
		t.Helper()
		ctx, errs := t.Context(), map[string]error{}
		series := store.NewSeries(prices, "acme", store.Pace{Interval: time.Minute}, time.Now)
		_, errs["List"] = prices.List(ctx, store.Query{Network: "acme"})
		_, errs["List of an empty range"] = prices.List(ctx, store.Query{Network: "acme", Since: time.Now()})
		_, errs["Price"] = prices.Price(ctx, signing.Digest{})
		_, errs["Networks"] = series.Networks(ctx)
		_, errs["Pairs"] = series.Pairs(ctx)
		_, errs["Tickers"] = series.Tickers(ctx, []price.Pair{"ETH-USD"}, time.Now())
		_, errs["Candles"] = series.Candles(ctx, store.CandleQuery{Pair: "ETH-USD", Every: time.Hour})
		for name, err := range errs {
			if (err != nil) != want || want && !strings.Contains(err.Error(), "CREATE POLICY") {
				t.Errorf("%s = %v, want an error that suggests CREATE POLICY: %t", name, err, want)
			}
		}
	}
	do(t, owner, "ALTER TABLE prices ENABLE ROW LEVEL SECURITY; ALTER TABLE price_store ENABLE ROW LEVEL SECURITY")
	do(t, owner, "ALTER TABLE price_kinds ENABLE ROW LEVEL SECURITY")
	expectHidden(true)
	do(t, owner, "CREATE POLICY tenant ON prices FOR SELECT USING (network = 'other')")
	expectHidden(true)
	do(t, owner, "ALTER POLICY tenant ON prices USING (network = 'acme')")
	expectHidden(false)
	if ran := strings.Join(migrate(t, owner, node), "\n"); strings.Contains(ran, "public.prices") {
		t.Errorf("migrate overrode the owner's policy: %s", ran)
	}

	do(t, owner, "DROP POLICY tenant ON prices")
	migrate(t, owner, "") // adds the policies of every node role
	upToDate(t, owner, node)
	storeRound(t, owner, node, time.Now().Truncate(time.Second))
	if _, err := prices.Check(t.Context()); err != nil {
		t.Errorf("Check = %v, want nil", err)
	}
	if kind, err := prices.Mark(t.Context(), "acme", store.Live); kind != store.Live || err != nil {
		t.Errorf("Mark = %q, %v, want live", kind, err)
	}
	do(t, owner, "DELETE FROM prices") // an empty table is not an error
	expectHidden(false)
}
