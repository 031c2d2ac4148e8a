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

// A row's JSON keys are the column names, so that `verify` can read what Postgres exports.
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
			t.Errorf("columns.go has %q, which is missing from %s", c, other)
		}
	}
	for _, c := range inOther {
		if !slices.Contains(inTable, c) {
			t.Errorf("%s has %q, which is missing from columns.go", other, c)
		}
	}
}

// Older nodes leave a new column NULL, and their rows must remain readable.
func TestDecodeAcceptsNullOnlyInNullableColumns(t *testing.T) {
	t.Parallel()
	set := Named("observers")
	if _, err := set.Decode([][]byte{nil}); err == nil {
		t.Error("decoded NULL from a NOT NULL column, want an error")
	}
	set.Columns[0] = set.Columns[0].orNull()
	if row, err := set.Decode([][]byte{[]byte("7")}); err != nil || row.Observers != 7 {
		t.Errorf("Decode(7) = %v, %v; want 7 observers", row, err)
	}
	if row, err := set.Decode([][]byte{nil}); err != nil || row.Observers != 0 {
		t.Errorf("Decode(NULL) = %v, %v; want 0 observers", row, err)
	}
}

// A pooler may drop the timezone=UTC parameter, and Postgres then returns times in its own zone.
func TestDecodeParsesTimesInAnyZone(t *testing.T) {
	t.Parallel()
	set := Named("observed_time")
	const want = "2026-11-27T18:30:05.120Z"
	for _, text := range []string{
		want, "2026-11-27 18:30:05.12+00", "2026-11-27 13:30:05.12-05", "2026-11-28 00:00:05.12+05:30",
	} {
		row, err := set.Decode([][]byte{[]byte(text)})
		if err != nil || row.ObservedTime.Format(consensus.TimeFormat) != want {
			t.Errorf("Decode(%s) = %v, %v; want %s", text, row, err, want)
		}
	}
	for _, text := range []string{
		"", "infinity", "2026-11-27 18:30:05+00 BC", "12026-11-27 18:30:05+00", "1795804205", "27.11.2026 18:30:05",
	} {
		if row, err := set.Decode([][]byte{[]byte(text)}); err == nil {
			t.Errorf("Decode(%q) = %v, want an error", text, row.ObservedTime)
		}
	}
}
