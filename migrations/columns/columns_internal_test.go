package columns

import (
	"os"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ariga.io/atlas/sql/postgres"
	"ariga.io/atlas/sql/schema"

	"github.com/gossip-price/gossip-price/consensus"
)

func TestTableMatchesSchema(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../schema.hcl")
	if err != nil {
		t.Fatal(err)
	}
	var tables schema.Schema
	if err := postgres.EvalHCLBytes(text, &tables, nil); err != nil {
		t.Fatal(err)
	}
	prices, _ := tables.Table("prices")
	describe := func(name, postgresType string, null bool) string {
		return name + " " + postgresType + ", null = " + strconv.FormatBool(null)
	}
	var inSchema, inTable []string
	for _, c := range prices.Columns {
		postgresType, err := postgres.FormatType(c.Type.Type)
		if err != nil {
			t.Fatal(err)
		}
		postgresType, _, _ = strings.Cut(postgresType, "(")
		inSchema = append(inSchema, describe(c.Name, postgresType, c.Type.Null))
	}
	for _, c := range All().Columns {
		inTable = append(inTable, describe(c.Name, c.Type, c.null))
	}
	wantSame(t, inTable, inSchema, "schema.hcl")
}

// TestTableMatchesRow: a row's JSON has the names of the columns, so `verify` reads what Postgres exports.
func TestTableMatchesRow(t *testing.T) {
	t.Parallel()
	var inRow []string
	for field := range reflect.TypeFor[consensus.Row]().Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		inRow = append(inRow, name)
	}
	wantSame(t, strings.Split(All().String(), ", "), inRow, "consensus.Row")
}

func wantSame(t *testing.T, inTable, inOther []string, other string) {
	t.Helper()
	for _, c := range inTable {
		if !slices.Contains(inOther, c) {
			t.Errorf("columns.go has %q, which %s lacks", c, other)
		}
	}
	for _, c := range inOther {
		if !slices.Contains(inTable, c) {
			t.Errorf("%s has %q, which columns.go lacks", other, c)
		}
	}
}

// TestNull: older nodes leave a new column NULL, and their rows must stay rows.
func TestNull(t *testing.T) {
	t.Parallel()
	set := Named("observers")
	if _, err := set.Decode([][]byte{nil}); err == nil {
		t.Error("NULL is read from a column that must have a value")
	}
	set.Columns[0] = set.Columns[0].orNull()
	if row, err := set.Decode([][]byte{[]byte("7")}); err != nil || row.Observers != 7 {
		t.Errorf("7 is read as %v, %v", row, err)
	}
	if row, err := set.Decode([][]byte{nil}); err != nil || row.Observers != 0 {
		t.Errorf("NULL is read as %v, %v", row, err)
	}
}

// TestZones: a pooler may drop the parameter timezone=UTC. Postgres then answers in its own zone.
func TestZones(t *testing.T) {
	t.Parallel()
	set := Named("observed_time")
	const want = "2026-11-27T18:30:05.120Z"
	for _, text := range []string{
		want, "2026-11-27 18:30:05.12+00", "2026-11-27 13:30:05.12-05", "2026-11-28 00:00:05.12+05:30",
	} {
		row, err := set.Decode([][]byte{[]byte(text)})
		if err != nil || row.ObservedTime.Format(consensus.TimeFormat) != want {
			t.Errorf("%s is read as %v, %v", text, row, err)
		}
	}
	for _, text := range []string{
		"", "infinity", "2026-11-27 18:30:05+00 BC", "12026-11-27 18:30:05+00", "1795804205", "27.11.2026 18:30:05",
	} {
		if row, err := set.Decode([][]byte{[]byte(text)}); err == nil {
			t.Errorf("%q is read as %v", text, row.ObservedTime)
		}
	}
}
