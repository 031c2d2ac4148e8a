package rows_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/rows"
)

func TestExportsOfAllToolsYieldTheSameRows(t *testing.T) {
	t.Parallel()
	var want struct{ Prices []consensus.Row }
	if err := json.Unmarshal([]byte(fixture(t, "same/jq-page.json")), &want); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir("testdata/same")
	if err != nil {
		t.Fatal(err)
	}
	byPrice := func(a, b consensus.Row) int { return b.Price.Compare(a.Price) }
	for _, file := range files {
		got, faults := verify(fixture(t, "same/"+file.Name()))
		slices.SortFunc(got, byPrice)
		if faults != "" || !reflect.DeepEqual(got, want.Prices) {
			t.Errorf("%s: got rows %v and errors %q, want %v", file.Name(), got, faults, want.Prices)
		}
	}
}

func TestLossyExportsFailWithAHint(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]string{
		"duckdb-csv.csv":       "forged or an export tool rounded the price",
		"duckdb-box.txt":       "duckdb -csv",
		"pandas-local.csv":     "or the time zone",
		"pandas-values.json":   "orient='records'",
		"psql-german.csv":      "PGDATESTYLE=ISO",
		"sqlite3-noheader.txt": "-header",
	} {
		valid, faults := verify(fixture(t, "changed/"+name))
		if len(valid) > 0 || !strings.Contains(faults, want) {
			t.Errorf("%s: got %d valid rows, want none and %q in:\n%s", name, len(valid), want, faults)
		}
	}
}

func TestPostgresJSONKeepsEveryDigit(t *testing.T) {
	t.Parallel()
	valid, faults := verify(fixture(t, "psql-long-price.json"))
	if len(valid) != 2 || faults != "" || valid[0].Price.String() != "3271.123456789012345678" {
		t.Errorf("got rows %v and errors %q, want two with the price 3271.123456789012345678", valid, faults)
	}
}

type testCase struct {
	text  string
	valid int
	fault string // part of the expected error, or empty for no error
}

func runCases(t *testing.T, cases map[string]testCase) {
	t.Helper()
	for name, c := range cases {
		valid, faults := verify(c.text)
		if len(valid) != c.valid || !strings.Contains(faults, c.fault) || (faults == "") != (c.fault == "") {
			t.Errorf("%s: got %d valid rows, want %d and the error %q; errors:\n%s", name, len(valid), c.valid, c.fault, faults)
		}
	}
}

func TestReadAcceptsOnlyUnambiguousJSON(t *testing.T) {
	t.Parallel()
	row := oneRow(t)
	with := func(field string) string { return "{" + field + "," + row[1:] }
	priced := func(value string) string { return replace(row, `"3271.125"`, value) }
	beside := func(field string) string { return "{" + field + `,"proof":` + row + "}" }
	columns := fixture(t, "same/pandas-columns.json")
	split := fixture(t, "same/pandas-split.json")
	runCases(t, map[string]testCase{
		"joined":                   {row + row + "\n\ufeff" + row, 3, ""},
		"braces in a string":       {with(`"note":"}\"{"` + "\n"), 1, ""},
		"pandas index":             {with(`"Unnamed: 0":0`), 1, ""},
		"matching outer fields":    {"[" + beside(`"price":3.271125e3,"round_time":1795804205`) + "]", 1, ""},
		"wrong outer price":        {"[" + beside(`"price":9000`) + "]", 0, "does not match the proof"},
		"wrong outer time":         {beside(`"observed_time":1795804205`), 0, "does not match the proof"},
		"escaped name":             {with(`"pr\u0069ce":1`), 0, "duplicate key"},
		"capital name":             {with(`"PRICE":1`), 0, "contains characters other than"},
		"thousands":                {priced(`"3,271.125"`), 0, "needs a plain number"},
		"19 decimals":              {priced(`"3271.1250000000000000001"`), 0, "18 decimals"},
		"long exponent":            {priced("3.2711250000000000000001e3"), 0, "JSON parsers may round"},
		"the same as a float":      {priced("3271.125000000000000001"), 0, "forged"},
		"day first":                {replace(row, "2026-11-27T", "27.11.2026 "), 0, "needs the format"},
		"date without dashes":      {replace(row, `"2026-11-27T18:30:05.000Z"`, "20261127183005"), 0, "Unix timestamp"},
		"in sign_data":             {replace(row, `{"signer"`, `{"price":1,"signer"`), 0, "unknown field"},
		"text between":             {row + "\nETH-USD 9000\n" + row, 2, "line 2: invalid character"},
		"text in an indented list": {"[\n  " + row + ",\nETH-USD 9000\n  " + row + "\n]", 2, "line 3: invalid character"},
		"text after a row":         {row + " ETH-USD 9000\n" + row, 2, "line 1: invalid character"},
		"null in a list":           {"[" + row + ",null," + row + "]", 2, "line 1: a row must be"},
		"broken item":              {"[" + row + `,{"a"},` + row + "]\n" + row, 2, "skipped to the next line"},
		"number in a list":         {"[\n" + row + ",\n9000\n]", 1, "line 3: a row must be"},
		"named label":              {`{"btc_usd":` + row + "}", 0, "missing sign_data"},
		"longer column":            {replace(columns, `"price":{`, `"price":{"2":9000,`), 2, "missing sign_data"},
		"duplicate in split":       {replace(split, "lowest", "Price"), 0, "duplicate column"},
		"extra field in split":     {replace(split, "{", `{"price":9000,`), 0, "missing sign_data"},
	})
}

func TestReadAcceptsOnlyUnambiguousTables(t *testing.T) {
	t.Parallel()
	table := fixture(t, "same/prices.csv")
	lines := strings.Split(table, "\n")
	noted := func(name, cell string) string { return name + "," + lines[0] + "\n" + cell + "," + lines[1] }
	barred := fieldsOf(sign(t, "7", 0))
	barred["note"] = "a|9000"
	const signer = "0x19E7E376E7C213B7E7e7e46cc70A5dD086DAff2A"
	runCases(t, map[string]testCase{
		"title":              {"Prices of 2026-11-27, 18:30\n\n" + table, 2, ""},
		"joined":             {table + table, 4, ""},
		"note":               {noted("My note", "\"a,\n\"\"b\"\"\""), 1, ""},
		"formatted count":    {replace(table, ",1,", ",1.00E+00,"), 2, ""},
		"empty last column":  {strings.ReplaceAll(table, "\n", ",\n"), 2, ""},
		"price in a title":   {"\nETH-USD 9000\n" + table, 2, "line 2: this line above"},
		"header above":       {"a,b,c,price\n" + table, 2, "line 1: this line above"},
		"total":              {table + "Total,,9000\n", 2, "line 4: expected 14 cells"},
		"extra cell":         {lines[0] + "\n" + lines[1] + ",", 0, "got 15"},
		"capital name":       {noted(" PRICE", "9000"), 0, "duplicate column"},
		"pandas duplicate":   {noted("price.1", "9000"), 0, "duplicate column"},
		"Cyrillic name":      {noted("\u0440rice", "9000"), 0, "unusual characters"},
		"quote after space":  {noted("note", ` "a,b,c,9000,"`), 0, "ambiguous quote"},
		"quote in a title":   {"my \"title,\"\n" + table, 2, "line 1: this line above"},
		"quotes alone":       {lines[0] + "\n \",\"\n" + lines[1], 1, "line 2: "},
		"bar in quotes":      {asTable('|', barred), 0, "contains '|' or a line break"},
		"no sign_data":       {replace(table, "sign_data", "other"), 0, "sign_data is missing"},
		"no network":         {replace(table, "network", "other"), 0, "missing network"},
		"hex as a number":    {replace(table, signer, "1.47897E+47"), 1, "if an export tool changed it"},
		"no milliseconds":    {replace(table, "05.120Z", "05"), 1, "dropped the milliseconds"},
		"no seconds":         {replace(table, ":05.120Z", ""), 1, "dropped the milliseconds"},
		"day or month":       {replace(table, "2026-11-27T", "01/02/2026 "), 1, "ambiguous"},
		"other separator":    {noted("pair;price;x", "BTC-USD;9000;x"), 0, "';' between column names"},
		"tabs in a name":     {noted("x\tRound Time\tx", "x\t2030-01-01\tx"), 0, `'\t' between column names`},
		"other header above": {"x;price\n" + noted("note", "x;9000;"), 1, "line 1: this line above"},
		"Excel sep= line":    {"sep=:\n" + noted("x:price:x", "x:9000:x"), 1, "line 1: this line above"},
		"price backwards":    {replace(table, ",3271.125", ",\u202e3271.125"), 1, "backward"},
		"name backwards":     {noted("\u202eecirp", "9000"), 0, "backward"},
	})
}

// Postgres and pandas read 02.01.2026 as 1 February.
func TestReadRejectsAmbiguousDottedDates(t *testing.T) {
	t.Parallel()
	table := func(day int, column, text string) string {
		f := fieldsOf(sign(t, "7", (day-1)*24*60))
		f[column] = text
		return asTable(';', f)
	}
	runCases(t, map[string]testCase{
		"unambiguous":     {table(13, "round_time", "13.01.2026 00:00"), 1, ""},
		"ambiguous":       {table(2, "round_time", "02.01.2026 00:00"), 0, "ambiguous"},
		"unsigned column": {table(2, "created_time", "02.01.2026 00:00"), 1, ""},
	})
}

func TestReadInfersTheDecimalMark(t *testing.T) {
	t.Parallel()
	// Each price is given as SIGNED=SHOWN.
	table := func(separator rune, prices ...string) string {
		var all []fields
		for _, both := range prices {
			signed, shown, _ := strings.Cut(both, "=")
			f := fieldsOf(sign(t, signed, 0))
			f["price"] = shown
			all = append(all, f)
		}
		return asTable(separator, all...)
	}
	runCases(t, map[string]testCase{
		"plain CSV":          {table(',', "3.27=3.270"), 1, ""},
		"tabs":               {table('\t', "3.271=3.271"), 1, ""},
		"shown later":        {table(';', "1.234=1,234", "7=7", "1.5=1,5"), 3, ""},
		"exponent":           {table(';', "0.000008084=8,084E-06"), 1, ""},
		"both marks":         {table(';', "3270.5=3.270,50"), 1, ""},
		"comma alone":        {table(';', "1.234=1,234", "1234=1,234"), 0, "ambiguous"},
		"point alone":        {table(';', "3.27=3.270", "3270=3.270"), 0, "ambiguous"},
		"point among commas": {table('\t', "3.27=3.270", "3270=3.270", "1.5=1,5"), 1, "ambiguous"},
		"comma among points": {table(',', "1.5=1.5", "1.234=1,234", "1234=1,234"), 1, "ambiguous"},
		"grouped exponent":   {table(',', "1.5=1.5", "1234=1,234E0"), 1, "decimal mark"},
	})
}

func TestTruncatedLineDoesNotAffectOtherRows(t *testing.T) {
	t.Parallel()
	row := oneRow(t)
	for end := 1; end < len(row); end++ {
		valid, faults := verify(row + "\n" + row[:end] + "\n" + row)
		if len(valid) != 2 || !strings.HasPrefix(faults, "line 2: ") || strings.Count(faults, "\n") != 1 {
			t.Fatalf("cut at byte %d: got %d valid rows, want 2 and one error on line 2:\n%s", end, len(valid), faults)
		}
	}
}

// A row that ends where a value may follow takes the next row for that value.
func TestFaultNamesEveryLineThatItCovers(t *testing.T) {
	t.Parallel()
	row := oneRow(t)
	runCases(t, map[string]testCase{
		"no closing brace": {`{"id":1` + "\n" + row + "\n" + row, 2, "skipped to line 2"},
		"no value":         {`{"id":` + "\n" + row + "\n" + row, 1, "skipped to line 3"},
	})
}

func TestIndentationDoesNotMatter(t *testing.T) {
	t.Parallel()
	flat := regexp.MustCompile(`(?m)^ +`).ReplaceAllString(fixture(t, "same/jq-page.json"), "")
	if valid, faults := verify(flat); len(valid) != 2 || faults != "" {
		t.Errorf("got %d valid rows and the errors %q, want 2 and none", len(valid), faults)
	}
}

func TestReadErrorInsideAValueEndsTheInput(t *testing.T) {
	t.Parallel()
	broken := errors.New("disk error")
	in := io.MultiReader(strings.NewReader("{\"prices\": [\n{\n"), iotest.ErrReader(broken))
	err := rows.Read(in, func(e *rows.Entry) error { return fmt.Errorf("got an entry: %w", e.Fault) })
	if !errors.Is(err, broken) || strings.Contains(err.Error(), "got an entry") {
		t.Errorf("got %v, want only the error %v", err, broken)
	}
}

// If Read waited for more input before it delivered the row, synctest would report a deadlock.
func TestReadDeliversARowBeforeMoreInputArrives(t *testing.T) {
	t.Parallel()
	row := oneRow(t)
	list := "[\n " + replace(row, ",", ",\n  ") + ",\n"
	for _, text := range []string{row + "\n", list, asTable(',', fieldsOf(sign(t, "3.271", 0)))} {
		synctest.Test(t, func(t *testing.T) {
			silent, _ := io.Pipe()
			stop := errors.New("stop")
			err := rows.Read(io.MultiReader(strings.NewReader(text), silent), func(*rows.Entry) error { return stop })
			if !errors.Is(err, stop) {
				t.Errorf("Read(%q) = %v, want the callback's error %v", text, err, stop)
			}
		})
	}
}

func TestReadLimitsTheLengthOfALine(t *testing.T) {
	t.Parallel()
	checkEndless(t, "", "")
}

// checkEndless reads start followed by endless text, with a separator after every 64 KiB. The reader must fail at its
// size limit.
func checkEndless(t *testing.T, start, separator string) {
	t.Helper()
	rest := &endless{text: strings.Repeat("a", 1<<16) + separator}
	err := rows.Read(io.MultiReader(strings.NewReader(start), rest), nil)
	if err == nil || !strings.Contains(err.Error(), "64 MiB") {
		t.Errorf("input starting with %q: got %v, want an error about the 64 MiB limit", start, err)
	}
}
