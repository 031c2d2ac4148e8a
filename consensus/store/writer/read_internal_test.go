//go:build slow

package writer

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/columns"
	"github.com/gossip-price/gossip-price/test/postgrestest"
	"github.com/gossip-price/gossip-price/test/storetest"
)

// readCase is a Postgres database with the rows of two certificates, written with different signatures than the
// reader has. The reader also has a third certificate, which isn't stored yet.
type readCase struct {
	network *storetest.Network
	due     []*consensus.Certificate
	rows    []consensus.Row
	prices  store.Prices
	owner   *pgx.Conn
}

func newReadCase(t *testing.T, server *postgrestest.Server, setUp string) *readCase {
	t.Helper()
	address := server.Database(t)
	if _, err := migrations.Run(t.Context(), migrations.Options{DatabaseURL: address}); err != nil {
		t.Fatal(err)
	}
	c := &readCase{network: storetest.FixedNetwork(t, "write", 4, 4)}
	for i, pairs := range []int{11, 11, 250} {
		c.due = append(c.due, c.network.Certify(t, writeRound+consensus.Round(i), 95, storetest.Pairs(pairs)...))
	}
	c.network.Quorum = 3
	c.rows = slices.Concat(storetest.Rows(c.due[0], "write"), storetest.Rows(c.due[1], "write"))
	for i := range c.rows {
		c.rows[i].SignData = c.rows[i].SignData[1:]
	}
	var err error
	if c.owner, err = pgx.Connect(t.Context(), address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.owner.Close(t.Context()) })
	c.exec(t, setUp)
	if c.prices, err = store.Open(t.Context(), address); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.prices.Close() })
	c.refill(t)
	return c
}

func (c *readCase) exec(t *testing.T, statement string) {
	t.Helper()
	if _, err := c.owner.Exec(t.Context(), statement); err != nil {
		t.Fatalf("%s: %v", statement, err)
	}
}

func (c *readCase) refill(t *testing.T) {
	t.Helper()
	c.exec(t, "DELETE FROM prices")
	if done, err := c.prices.Insert(t.Context(), c.rows); err != nil || len(done.New) != len(c.rows) {
		t.Fatalf("Insert = %+v, %v; want %d new rows", done, err, len(c.rows))
	}
}

// storedByTurn returns the prices that a new node finds stored.
func (c *readCase) storedByTurn(t *testing.T) map[slot]bool {
	t.Helper()
	w := newTestWriter(t, c.network, c.prices)
	w.keep(t, c.due...)
	if err := w.runTurn(t.Context(), leaveMissing, w.Now()); err != nil {
		t.Fatal(err)
	}
	stored := map[slot]bool{}
	for _, announced := range w.announced {
		stored[slot{announced.Round, announced.Pair}] = true
	}
	return stored
}

// validRows returns the prices for which a reader of the table finds a valid row.
func (c *readCase) validRows(t *testing.T) map[slot]bool {
	t.Helper()
	verifier := c.network.Verifier()
	valid := map[slot]bool{}
	for page, err := range store.Pages(t.Context(), c.prices.List, store.Query{Network: "write"}) {
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range page.Rows {
			if verifier.Verify(&row) == nil {
				valid[slotOf(&row)] = true
			}
		}
	}
	return valid
}

func TestWriterReadsAlteredTables(t *testing.T) {
	t.Parallel()
	server := postgrestest.Start(t)
	const alter = "ALTER TABLE prices DROP CONSTRAINT prices_digits, DROP CONSTRAINT prices_proof_array, "
	for _, setUp := range []string{
		"",
		alter + "ALTER price TYPE numeric(38, 18), ALTER lowest TYPE numeric(38, 18)",
		`DO $$ BEGIN
			EXECUTE format('ALTER DATABASE %I SET DateStyle = ''German''', current_database());
			EXECUTE format('ALTER DATABASE %I SET TimeZone = ''Asia/Kolkata''', current_database()); END $$`,
		alter + "ALTER lowest TYPE text",
		alter + "ALTER highest TYPE double precision",
		alter + "ALTER proof TYPE json",
		alter + "ALTER observed_time TYPE timestamp(3)",
		"ALTER TABLE prices ADD first_sign_data jsonb",
	} {
		c := newReadCase(t, server, setUp)
		if stored := c.storedByTurn(t); len(stored) != len(c.rows) {
			t.Errorf("%q: %d prices are stored, want %d", setUp, len(stored), len(c.rows))
		}
	}
}

// changesByType returns replacement values by column type. $ stands for the column.
func changesByType() map[string][]string {
	return map[string][]string{
		"text":    {"NULL", "upper($)", `$ || E'\n'`, "translate($, '12', '21')"},
		"integer": {"NULL", "-$"},
		"numeric": {"NULL", "$ * 10", "$ * 0", "'NaN'", "round($, 18)", "round($, 31)", "$ + 1e-18"},
		"timestamptz": {
			"NULL", "$ + interval '1 ms'", "$ + interval '1 s'", "'infinity'", "'0100-01-01 BC'", "'10000-01-01'",
		},
		"jsonb": {
			"NULL", "$ - 0", "$ || ($ -> 0)", "translate($::text, '12', '21')::jsonb", "to_jsonb($::text)",
			"replace($::text, '0x', '0x ')::jsonb", "$ || to_jsonb(repeat('x', 5000))",
		},
	}
}

// tableChanges returns statements that need only a WHERE clause.
func tableChanges() []string {
	others := strings.TrimPrefix(columns.All().String(), "id, ")
	changes := []string{
		"DELETE FROM prices",
		"INSERT INTO prices SELECT * FROM prices",
		fmt.Sprintf("INSERT INTO prices (id, %[1]s) SELECT reverse(id), %[1]s FROM prices", others),
		fmt.Sprintf(`INSERT INTO prices (id, %[1]s)
			SELECT id || n, %[1]s FROM prices, generate_series(1, 60) AS n`, others),
	}
	for _, column := range columns.All().Columns {
		for _, value := range changesByType()[column.Type] {
			value = strings.ReplaceAll(value, "$", column.Name)
			changes = append(changes, fmt.Sprintf("UPDATE prices SET %s = %s", column.Name, value))
		}
	}
	return changes
}

// However the table is tampered with, the writer counts a price as stored only if readers find a valid row for it.
func TestWriterCountsOnlyValidRowsAsStored(t *testing.T) {
	t.Parallel()
	c := newReadCase(t, postgrestest.Start(t), `DO $$ DECLARE name text; BEGIN
		FOR name IN SELECT conname FROM pg_constraint WHERE conrelid = 'prices'::regclass AND contype <> 'n' LOOP
			EXECUTE format('ALTER TABLE prices DROP CONSTRAINT %I', name);
		END LOOP; END $$`)
	for _, column := range columns.All().Columns {
		c.exec(t, "ALTER TABLE prices ALTER "+column.Name+" DROP NOT NULL")
	}
	random := rand.New(rand.NewPCG(1, 2))
	for _, change := range tableChanges() {
		row := c.rows[random.IntN(len(c.rows))]
		scopes := []string{fmt.Sprintf("id = '%s'", row.ID)}
		if strings.Contains(change, "SET sign_data") || random.IntN(4) == 0 {
			scopes = append(scopes, fmt.Sprintf("round_time = to_timestamp(%d)", row.Round()))
		}
		for _, scope := range scopes {
			c.refill(t)
			c.exec(t, change+" WHERE "+scope)
			if stored, valid := c.storedByTurn(t), c.validRows(t); !maps.Equal(stored, valid) {
				t.Errorf("%s WHERE %s: %d prices count as stored, want exactly the %d with a valid row",
					change, scope, len(stored), len(valid))
			}
		}
	}
}
