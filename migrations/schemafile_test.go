package migrations_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/internal/schemafile"
	"github.com/gossip-price/gossip-price/test/message"
)

// edit is a change to schema.hcl. A semicolon stands for a newline, and "# here" marks the line that a message must name.
type edit struct{ inPrices, atEnd, from, to string }

// apply returns the edited file, and the words that name its marked line.
func (e edit) apply(t *testing.T) (schema, line string) {
	t.Helper()
	lines := strings.NewReplacer(";", "\n").Replace
	schema = strings.Join(strings.FieldsFunc(withColumn(lines(e.inPrices)), func(r rune) bool { return r == ' ' }), " ")
	if !strings.Contains(schema, lines(e.from)) {
		t.Fatalf("schema.hcl has no %q", e.from)
	}
	schema = strings.Replace(schema, lines(e.from), lines(e.to), 1) + lines(e.atEnd) + "\n"
	before, _, _ := strings.Cut(schema, "# here\n")
	return schema, fmt.Sprintf("line %d:", strings.Count(before, "\n")+1)
}

// retype changes the type of one of our columns.
func retype(column, from, to string) edit {
	header := `column "` + column + `" {`
	return edit{from: header + "; type = " + from, to: header + " # here; type = " + to}
}

func TestUneditedSchemaHasNothingToIgnore(t *testing.T) {
	t.Parallel()
	file, err := schemafile.Read([]byte(migrations.Schema()))
	if err != nil || len(file.Ignored) > 0 {
		t.Errorf("got %+v, %v; want no warning and no error", file, err)
	}
}

func TestGuideExampleIsAccepted(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../docs/guides/database.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(guide), "```hcl\n")
	example, _, _ = strings.Cut(example, "```")
	file, err := schemafile.Read([]byte(withColumn(example)))
	if err != nil || len(file.Ignored) > 0 || len(file.Fills) != 1 {
		t.Errorf("%s: got %+v, %v; want a column with a fill, and no warning", example, file, err)
	}
}

func TestWordWithoutEffectIsReportedWithItsLine(t *testing.T) {
	t.Parallel()
	for want, e := range map[string]edit{
		`indx "a"…did you mean index?`:  {inPrices: `indx "a" { # here;columns = [column.pair];}`},
		"uniqe…did you mean unique?":    {inPrices: `index "a" {;uniqe = true # here;columns = [column.pair];}`},
		"dsec…did you mean desc?":       {inPrices: `index "a" {;on {;column = column.pair;dsec = true # here;};}`},
		"unique has no effect…SQL":      {inPrices: `column "a" {;type = text;null = true;unique = true # here;}`},
		"collate has no effect":         {inPrices: `column "a" {;type = text;null = true;collate = "C" # here;}`},
		"comment has no effect":         {inPrices: `check "a" {;expr = "price > 1";comment = "c" # here;}`},
		"row_security has no effect":    {inPrices: `row_security { # here;enabled = true;}`},
		`index "a" is already defined`:  {inPrices: `index "a" {;columns = [column.id];};index "a" { # here;columns = [column.pair];}`},
		`trigger "a" has no effect`:     {atEnd: `trigger "a" { # here;on = table.prices;before {;update = true;};}`},
		`extension "a" has no effect`:   {atEnd: `extension "a" { # here;}`},
		`view "a" has no effect`:        {atEnd: `view "a" { # here;schema = schema.public;as = "SELECT 1";}`},
		`enum "a" has no effect`:        {atEnd: `enum "a" { # here;schema = schema.public;values = ["b"];}`},
		`index "outside" has no effect`: {atEnd: `index "outside" { # here;}`},
	} {
		schema, line := e.apply(t)
		file, err := schemafile.Read([]byte(schema))
		if err != nil || len(file.Ignored) != 1 || !message.Mentions(file.Ignored[0], line+"…"+want) {
			t.Errorf("%+v: got %+v, %v; want one warning with %s %s", e, file, err, line, want)
		}
	}
}

func TestUnreadableSchemaIsRejectedWithItsLine(t *testing.T) {
	t.Parallel()
	for want, e := range map[string]edit{
		"named prices":                {from: `table "prices" {`, to: `table "eth_prices" { # here`},
		"needs the attribute type":    {inPrices: `column "a" { # here;null = true;}`},
		"older nodes":                 {inPrices: `column "a" { # here;type = text;}`},
		"identity":                    {inPrices: `column "a" {;type = text;};column "b" { # here;type = bigserial;}`},
		"nullable…did you mean null?": {inPrices: `column "a" {;type = text;nullable = true # here;}`},
		"did you mean null?":          {inPrices: `column "a" {;type = text;nul = true # here;}`},
		`schema "mine"…search_path`:   {atEnd: `schema "mine" { # here;}`},
		`schema "public"…one schema`:  {atEnd: `schema "public" { # here;}`},
		`policy "a"…SQL`:              {atEnd: `policy "a" { # here;on = table.prices;}`},
	} {
		schema, line := e.apply(t)
		if _, err := schemafile.Read([]byte(schema)); !message.Mentions(fmt.Sprint(err), line+"…"+want) {
			t.Errorf("%+v: got %v, want %s %s", e, err, line, want)
		}
	}
}

func TestValueOfWrongTypeIsAnError(t *testing.T) {
	t.Parallel()
	for _, e := range []edit{
		{inPrices: `column "a" {;type = "text";null = true;}`},
		{inPrices: `column "a" {;type = text;null = "maybe";}`},
		{inPrices: `index "a" {;columns = column.id;}`},
		{from: "columns = [column.id]", to: `columns = ["id"]`},
	} {
		schema, _ := e.apply(t)
		if _, err := schemafile.Read([]byte(schema)); err == nil {
			t.Errorf("%+v: got no error, want one", e)
		}
	}
}
