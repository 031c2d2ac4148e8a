package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/test/storetest"
)

func TestCandlesHonorsRangeAndFormatFlags(t *testing.T) {
	t.Parallel()
	signed, _ := signedRows(t, "acme", 30)
	command := []string{"candles", "--network", "acme", "--database", storeOf(t, signed)}
	const eth = "--pair ETH-USD "
	for flags, want := range map[string]struct {
		code, lines    int
		stdout, stderr string
	}{
		eth: {0, 2, "2026-11-27 18:00:00Z  ETH-USD  3000.5  3029.5  3000.5  3029.5     30  3015.000\n", ""},
		eth + "--every 15m --csv": {0, 3, "start,pair,open,high,low,close,count,twap\n" +
			"2026-11-27T18:45:00.000Z,ETH-USD,3015.5,3029.5,3015.5,3029.5,15,3022.5\n", ""},
		eth + "--interval 30s":                          {0, 2, "3015.000", "more than 30s apart"},
		eth + "--every 1d --json":                       {0, 1, `{"start":"2026-11-27T00:00:00.000Z","pair":"ETH-USD"`, ""},
		eth + "--every 1m":                              {0, 25, "", "showing the newest 24;"},
		eth + "--every 1m --limit 30":                   {0, 31, "", ""},
		eth + "--every 1m --from 2026-11-27":            {0, 31, "", ""},
		eth + "--from 2026-11-27T18:40 --to 19:00":      {0, 2, " 20 ", "only rounds since 2026-11-27 18:40:00Z"},
		eth + "--to 2026-11-27T18:40":                   {0, 2, " 10 ", "only rounds before 2026-11-27 18:40:00Z"},
		eth + "--from 2026-11-01 --to 2026-11-02T12:00": {0, 1, "", "no prices found"},
		eth + "--every 7m":                              {exitUsage, 0, "", "divides a day"},
		eth + "--from 2026-11-27 --since 24h":           {exitUsage, 0, "", "since"},
		"":                                              {exitUsage, 0, "", "--pair is required; available pairs: BTC-USD, ETH-USD"},
		"ETH-USD":                                       {exitUsage, 0, "", "use --pair to select a pair"},
		"--pair SOL-USD":                                {exitFailure, 0, "", "available pairs: BTC-USD, ETH-USD"},
	} {
		code, out, stderr := gp(t, "", slices.Concat(command, strings.Fields(flags))...)
		stderrOK := strings.Contains(stderr, want.stderr) && (want.stderr != "" || stderr == "")
		if code != want.code || strings.Count(out, "\n") != want.lines || !strings.Contains(out, want.stdout) || !stderrOK {
			t.Errorf("%s: got exit code %d and stderr %q, want %+v; stdout:\n%s", flags, code, stderr, want, out)
		}
	}
}

func TestCandlesDefaultToTheFirstPair(t *testing.T) {
	signed, _ := signedRows(t, "acme", 3)
	t.Setenv("GP_PAIRS", "ETH-USD,BTC-USD")
	expect(t, 0, "ETH-USD", "", "", "candles", "--network", "acme", "--database", storeOf(t, signed))
}

// The interval is inferred from the rows, so the last price before an outage counts for only one round.
func TestCandleAverageExcludesAnOutage(t *testing.T) {
	t.Parallel()
	var rows []consensus.Row
	for seconds, decimal := range map[time.Duration]string{0: "100", 5e9: "400", 300e9: "100"} {
		rows = append(rows, storetest.Unsigned(t, "acme", "ETH-USD", first().Add(seconds), decimal))
	}
	command := []string{"candles", "--csv", "--network", "acme", "--database", storeOf(t, rows)}
	expect(t, 0, ",3,200\n", "more than 5s apart", "", command...)
	expect(t, 0, ",3,149.166666667\n", "", "", append(command, "--heartbeat", "1h")...)
	expect(t, exitUsage, "", "between 1s and 1d", "", append(command, "--interval", "1ms")...)
}

func TestCommandsReportOnTheLast24Hours(t *testing.T) {
	t.Parallel()
	ago := func(hours int64) time.Time { return time.Unix(time.Now().Unix()-3600*hours, 0) }
	database := storeOf(t, []consensus.Row{
		storetest.Unsigned(t, "acme", "ETH-USD", ago(25), "1"),
		storetest.Unsigned(t, "acme", "ETH-USD", ago(23), "200"),
		storetest.Unsigned(t, "acme", "ETH-USD", ago(1), "202.5"),
		storetest.Unsigned(t, "acme", "OLD-USD", ago(25), "7"),
	})
	for args, want := range map[string][]string{
		"pairs":                    {"202.5  +1.25%", "7       -"},
		"pairs --csv":              {"ETH-USD,202.5,", ",200,", ",1.2500,,\n", "Z,,,,,\n"},
		"pairs --json":             {`"change_24h_percent":"1.2500"`, `"change_24h_percent":null`},
		"prices --since 24h --csv": {",202.5,", ",200,"},
		"candles --pair ETH-USD --since 1d --csv": {",202.5,", ",200,"},
	} {
		out := expect(t, 0, "", "", "", append(strings.Fields(args), "--network", "acme", "--database", database)...)
		isMissing := func(part string) bool { return !strings.Contains(out, part) }
		if slices.ContainsFunc(want, isMissing) || strings.Contains(out, "ETH-USD,1,") {
			t.Errorf("%s: want %q and no 25-hour-old ETH-USD row in:\n%s", args, want, out)
		}
	}
}

// With a deviation threshold, a price stays current until the heartbeat (the longest time between updates). The 24-hour
// change can therefore start from a row that is more than 24 hours old.
func TestPairsComparesWithAPriceHeldSinceYesterday(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("GP_DEVIATIONTHRESHOLD", "0.5%")
	now := time.Now().Truncate(time.Second)
	database := storeOf(t, []consensus.Row{
		storetest.Unsigned(t, "acme", "ETH-USD", now.Add(-24*time.Hour-30*time.Minute), "100"),
		storetest.Unsigned(t, "acme", "ETH-USD", now.Add(-time.Hour), "110"),
	})
	expect(t, 0, "+10.00%", "", "", "pairs", "--database", database)
	t.Setenv("GP_DEVIATIONTHRESHOLD", "")
	expect(t, 0, " 0.00%", "", "", "pairs", "--database", database)
	expect(t, 0, "+10.00%", "", "", "pairs", "--database", database, "--heartbeat", "1h")
}

// A command selects a network by itself only if none is configured and the database has exactly one.
func TestReadCommandsDontMixUpNetworks(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("GP_NETWORK", "")
	acme := storetest.Unsigned(t, "acme", "ETH-USD", first(), "3000.5")
	one := storeOf(t, []consensus.Row{acme})
	two := storeOf(t, []consensus.Row{acme, storetest.Unsigned(t, "test", "ETH-USD", first(), "1")})
	expectNoPrice := func(stderr string, args ...string) {
		t.Helper()
		if out := expect(t, 0, "", stderr, "", args...); strings.Contains(out, "ETH-USD") {
			t.Errorf("%q shows a price of another network:\n%s", args, out)
		}
	}
	for _, command := range []string{"prices", "candles", "pairs"} {
		expect(t, 0, "3000.5", "network acme…only", "", command, "--database", one)
		expectNoPrice("--network to select one of: acme, test\n", command, "--database", two)
		expectNoPrice("no prices…network main", command, "--database", one, "--network", "main")
		expectNoPrice("no prices yet", command, "--database", storeOf(t, nil))
	}
	t.Setenv("GP_NETWORK", "main")
	expectNoPrice("--network to select one of: acme\n", "prices", "--database", one)
}
