package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
)

// A note on stderr appears only if a range or a limit omits prices that the user may have expected.
func TestPricesNotesWhatARangeOrLimitOmits(t *testing.T) {
	t.Parallel()
	signed, _ := signedRows(t, "acme", 30)
	command := []string{"prices", "--json", "--network", " acme\n", "--database", storeOf(t, signed) + "\r\n"}
	for flags, want := range map[string]struct {
		code, rows int
		note       string
	}{
		"":                                   {0, 20, "showing the newest 20;"},
		"--limit 59":                         {0, 59, "showing the newest 59;"},
		"--limit 60":                         {0, 60, ""},
		"--all --pair eth/usd":               {0, 30, ""},
		"--all --pair=":                      {0, 60, ""},
		"--at 1795804200000":                 {0, 2, ""},
		"--at 0001-01-01":                    {exitFailure, 0, "no price at or before 0001-01-01"},
		"--to 2026-11-27T18:50":              {0, 20, "showing the newest 20;"},
		"--from 2026-11-27 --to 2026-11-27":  {0, 60, ""},
		"--from 2026-11-27T18:40 --to 18:45": {0, 10, ""},
		"--from 2026-11-26 --to 2026-11-27":  {0, 0, "to include that day, use --to 2026-11-28"},
		"--from 1795804200 --to 1795804200":  {0, 0, "time range is empty"},
		"--from 2026-11-28 --to 2026-11-27":  {exitUsage, 0, "before it starts"},
		"--from 2026":                        {exitUsage, 0, `"2026" for "--from" flag: too small`},
	} {
		code, out, stderr := gp(t, "", slices.Concat(command, strings.Fields(flags))...)
		count := strings.Count(out, "\n")
		stderrOK := strings.Contains(stderr, want.note) && (want.note != "" || stderr == "")
		if code != want.code || count != want.rows || !stderrOK {
			t.Errorf("%s: exit code %d, %d rows, %q; want %+v", flags, code, count, stderr, want)
		}
	}
}

func TestVerifyReportsNoGapForUnfinishedRounds(t *testing.T) {
	t.Parallel()
	signed, signer := signedRows(t, "acme", 6)
	gapLine := regexp.MustCompile(`(?m)^(GAP|DOUBLE) .*`)
	for _, test := range []struct {
		minutes  []int // the rows' rounds, in minutes after 18:30
		to, want string
	}{
		{[]int{0, 1}, "18:35", `^$`},
		{[]int{0, 1}, "now", `^$`},
		{[]int{0, 1, 2, 3}, "18:35", `^$`}, // the reader's clock is behind
		{[]int{0}, "18:35", `^GAP .* 18:31:00Z, rounds without a price: 1$`},
		{[]int{5}, "18:35", `^GAP .* 18:31:00Z, rounds without a price: 2$`}, // no row in the range
		{[]int{0, 1, 2, 2}, "18:35", `^DOUBLE .* 18:32:00Z$`},
	} {
		var rows []consensus.Row
		for _, minute := range test.minutes {
			rows = append(rows, signed[2*minute])
		}
		synctest.Test(t, func(t *testing.T) {
			global.Wait(t.Context(), time.Until(first().Add(2*time.Minute+10*time.Second)))
			code, out, stderr := gp(t, jsonOf(t, rows), "verify", "--quorum", "1", "--signers", signer.String(),
				"--complete", "--interval", "1m", "--from", "2026-11-27T18:30:00Z", "--to", test.to)
			found := strings.Join(gapLine.FindAllString(out, -1), "\n")
			if !regexp.MustCompile(test.want).MatchString(found) || (code == 0) != (found == "") {
				t.Errorf("%v until %s: exit code %d, want %s\n%s%s", test.minutes, test.to, code, test.want, out, stderr)
			}
		})
	}
}

func TestVerifyCompleteValidatesItsTimeRange(t *testing.T) {
	t.Parallel()
	signed, signer := signedRows(t, "acme", 2)
	in := expect(t, 0, "", "", "", "prices", "--json", "--network", "acme", "--database", storeOf(t, signed))
	command := "verify --complete --interval 60 --quorum 1 --signers " + signer.String()
	for flags, want := range map[string]struct {
		code           int
		stdout, stderr string
	}{
		"--from 1795804200 --to 18:32":      {0, "gaps or duplicates: 0 ", ""},
		"--from 1795804140.5 --to 18:32":    {0, "gaps or duplicates: 0 ", ""},
		"--from now --to +1h":               {0, "gaps or duplicates: 0 ", "those rounds have not ended"},
		"--from 2026-11-27 --to 2026-11-27": {exitFailure, "to 2026-11-27 23:59:00Z", ""},
		"--from 2026-11-28 --to 2026-11-27": {exitUsage, "", "before it starts"},
		"--from now --to now":               {exitUsage, "", "time range is empty"},
		"--from +1h --to +2h":               {exitUsage, "", "in the future"},
	} {
		expect(t, want.code, want.stdout, want.stderr, in, strings.Fields(command+" "+flags)...)
	}
}
