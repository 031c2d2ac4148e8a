package main

import (
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"testing"
)

func jsonOf(t *testing.T, value any) string {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// For each format, the test also alters a price and checks the line number of the row that fails.
func TestVerifyReadsEveryOutputFormat(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 2)
	table := expect(t, 0, "round_time", "", "", "prices", "--network", "acme", "--database", storeOf(t, rows), "--all", "--csv")
	row, list := jsonOf(t, rows[3]), jsonOf(t, rows)
	page := `{"time":"2026-11-27T18:40:00.000Z","source":"replay","prices":` + list + `,"next":null}`
	latest := `{"pair":"ETH-USD","price":"3001.5","round_time":"2026-11-27T18:31:00.000Z","age":7,"stale":false,"proof":` + row + `}`
	other := strings.NewReplacer("3001.5", "9001.5").Replace // alters the last rows, which come first in the CSV
	for name, test := range map[string]struct {
		in     string
		line   int // where the first row with the altered price starts; unused if failed is set
		failed string
	}{
		"one row per line": {jsonOf(t, rows[0]) + "\r\n\r\n" + row, 3, ""},
		"a list":           {list, 1, ""},
		"json_agg":         {strings.ReplaceAll(list, "},{\"id", "}, \n {\"id"), 3, ""},
		"a multiline list": {"[\n" + strings.ReplaceAll(list[1:len(list)-1], "},{\"id", "},\n{\"id") + "\n]\n", 4, ""},
		"a page":           {page + "\n" + page, 1, ""},
		"latest":           {latest, 1, ""},
		"CSV":              {table, 2, ""},
		"Postgres CSV":     {strings.NewReplacer("T18:3", " 18:3", ":00.000Z", ":00+00", "01.5,", "01.500000000000000000,").Replace(table), 2, ""},
		"Kolkata time":     {strings.ReplaceAll(table, "2026-11-27T18:31:00.000Z", "2026-11-28 00:01:00+05:30"), 2, ""},
		"without a zone":   {strings.ReplaceAll(table, ":00.000Z", ":00"), 2, ""},
		"columns swapped":  {strings.Replace(table, "lowest,highest", "highest,lowest", 1), 2, ""},

		"a broken line":           {row + "\n" + `{"id":"0x` + "\n" + row, 0, "FAIL  line 2"},
		"trailing text":           {row + "\n" + row + " x", 0, "invalid character"},
		"price added to a page":   {`{"price":"9001.5",` + page[1:], 0, "does not match the proof"},
		"page added to latest":    {`{"prices":[{"price":"1"}],` + latest[1:], 0, "missing sign_data"},
		"latest, altered price":   {strings.Replace(latest, "3001.5", "9001.5", 1), 0, "does not match the proof"},
		"latest, altered pair":    {strings.Replace(latest, "ETH", "BTC", 1), 0, "does not match the proof"},
		"two pages in one":        {`{"prices":[{"price":"1"}],` + page[1:], 0, `duplicate key "prices"`},
		"capitalized key":         {`{"Prices":[{"price":"1"}],` + page[1:], 0, `"Prices" contains characters other than`},
		"unsigned list element":   {`[{"price":"9001.5"},` + row + `]`, 0, "missing sign_data"},
		"an error response":       {`{"title":"Not Found","status":404,"detail":"no price"}`, 0, "missing sign_data"},
		"duplicate column":        {strings.Replace(table, "lowest", "price", 1), 0, "duplicate column"},
		"JSON injected in a cell": {strings.Replace(table, `"[{`, `"[],""price"":""1"",""sign_data"":[{`, 1), 0, "after top-level value"},
		"local times":             {strings.NewReplacer("T18:", " 19:", ".000Z", "").Replace(table), 0, "time zone"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			arguments := []string{"verify", "--quorum", "1", "--signers", signer.String()}
			if test.failed != "" {
				expect(t, exitFailure, test.failed, "fail", test.in, arguments...)
				return
			}
			expect(t, 0, " 0 failed", "", test.in, arguments...)
			out := expect(t, exitFailure, "FAIL  line "+strconv.Itoa(test.line)+" ", "", other(test.in), arguments...)
			if strings.Contains(out, "9001.5") {
				t.Errorf("the output shows the forged price 9001.5:\n%s", out)
			}
		})
	}
	for in, want := range map[string]string{
		"PK\x03\x04": "xlsx", "hello\n" + row: "neither JSON", table[:len(table)/2]: "line",
		`{"prices":[]}`: "no rows", "": "no rows", strings.Split(table, "\n")[0]: "no rows",
	} {
		expect(t, exitFailure, "", want, in, "verify", "--quorum", "1", "--signers", signer.String())
	}
}

// With --heartbeat, rounds that were skipped because the price didn't move are not gaps.
func TestVerifyCompleteReportsGapsAndDuplicates(t *testing.T) {
	t.Parallel()
	rows, signer := signedRows(t, "acme", 10) // 18:30 to 18:39, two pairs each
	without := func(rounds ...int) (text string) {
		for i := range rows {
			if !slices.Contains(rounds, i/2) {
				text += jsonOf(t, rows[i]) + "\n"
			}
		}
		return text
	}
	for _, test := range []struct {
		in, from, to, interval string
		code                   int
		want                   []string
	}{
		{without(), "18:30", "18:40", "1m", 0, []string{"gaps or duplicates: 0 (pairs checked: BTC-USD, ETH-USD)"}},
		{without(), "18:32", "18:35", "1m", 0, []string{"gaps or duplicates: 0 (pairs checked: BTC-USD, ETH-USD)"}},
		{without(), "18:29", "18:40", "1m", 1, []string{"GAP     ETH-USD  2026-11-27 18:29:00Z to 2026-11-27 18:29:00Z, rounds without a price: 1\n"}},
		{without(), "18:30", "18:41", "1m", 1, []string{"GAP     BTC-USD  2026-11-27 18:40:00Z to 2026-11-27 18:40:00Z, rounds without a price: 1\n"}},
		{without(3, 4, 7), "18:30", "18:40", "1m", 1, []string{"18:33:00Z to 2026-11-27 18:34:00Z, rounds without a price: 2\n", "18:37:00Z to 2026-11-27 18:37"}},
		{without(3, 4, 7), "18:30", "18:40", "1m --heartbeat 121s", 0, []string{"gaps or duplicates: 0 (pairs checked: BTC-USD, ETH-USD)"}},
		{without(3, 4, 7), "18:30", "18:40", "1m --heartbeat 2m", 1, []string{"18:33:00Z to 2026-11-27 18:34:00Z, rounds without a price: 2\n"}},
		{without() + jsonOf(t, rows[5]), "18:30", "18:40", "1m", 1, []string{"DOUBLE  ETH-USD  2026-11-27 18:32:00Z"}},
		{without(), "18:30", "18:35", "1m --pairs eth/usd,BTC-USD,ETH-USD", 0, []string{"(pairs checked: BTC-USD, ETH-USD)"}},
		{without(), "18:30", "18:35", "1m --pairs ETH-USD,SOL-USD", 1, []string{
			"GAP     SOL-USD  2026-11-27 18:30:00Z to 2026-11-27 18:34:00Z, rounds without a price: 5\n",
		}},
		{without(), "19:30", "19:40", "1m", 1, []string{"GAP     ETH-USD  2026-11-27 19:30:00Z to 2026-11-27 19:39:00Z, rounds without a price: 10\n"}},
	} {
		arguments := []string{
			"verify", "--quorum", "1", "--signers", signer.String(), "--complete",
			"--from", "2026-11-27T" + test.from + ":00Z", "--to", "2026-11-27T" + test.to + ":00Z", "--interval",
		}
		arguments = append(arguments, strings.Fields(test.interval)...)
		out := expect(t, test.code, "", "", test.in, arguments...)
		for _, want := range test.want {
			if !strings.Contains(out, want) {
				t.Errorf("%s to %s, --interval %s: want %q in:\n%s", test.from, test.to, test.interval, want, out)
			}
		}
		if faults := strings.Count(out, "GAP") + strings.Count(out, "DOUBLE"); (faults == 0) != (test.code == 0) {
			t.Errorf("got %d GAP and DOUBLE lines, which contradicts the expected exit code %d:\n%s", faults, test.code, out)
		}
		if test.code > 0 {
			expect(t, 1, `"gaps":["`, "gaps or duplicates", test.in, append(arguments, "--json")...)
		}
	}
	for arguments, want := range map[string]string{
		"--pairs ETH-USD":                              "--pairs requires --complete",
		"--complete --pairs=":                          "at least one pair",
		"--complete --pairs ether":                     "want a pair",
		"--interval 1m":                                "require --complete",
		"--complete":                                   "--complete requires --from",
		"--complete --from 2026-11-27":                 "--complete requires --to",
		"--complete --from 2026-11-27 --to 2026-11-28": "an --interval of at least 1s",
		"--complete --from 2026-11-27 --to 2026-11-28 --interval 1ms": "an --interval of at least 1s",
	} {
		expect(t, exitUsage, "", want, "", append([]string{"verify", "--signers", signer.String()}, strings.Fields(arguments)...)...)
	}
}
