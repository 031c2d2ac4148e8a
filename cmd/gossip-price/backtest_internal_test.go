package main

import (
	"encoding/json"
	"path/filepath"
	"strings"
	"testing"
)

const exampleCrash = "../../docs/examples/crash.csv"

func TestBacktestPrintsEachFormat(t *testing.T) {
	t.Parallel()
	chart := filepath.Join(t.TempDir(), "crash.svg")
	args := []string{"backtest", newOrgDir(t), exampleCrash, "--set", "gp_fetchpriceinterval=1m"}
	text := expect(t, 0, "Rounds lost…of 6 (…of 60 (", "", "", append(args, "--chart", chart)...)
	if !strings.Contains(text, "members that disagree") || strings.Count(readFile(t, chart), "rounds lost") != 2 {
		t.Errorf("got %s, want what isn't modelled, and a chart with two panels", text)
	}
	series := expect(t, 0, "run,time,market,signed,on_chain,gap\n1,2026-01-01T12:00:00Z,", "", "", append(args, "--csv")...)
	var printed struct{ Results []struct{ Series []any } }
	if err := json.Unmarshal([]byte(expect(t, 0, `"rounds":60`, "", "", append(args, "--json")...)), &printed); err != nil {
		t.Fatal(err)
	}
	if got, want := strings.Count(series, "\n2,"), len(printed.Results[1].Series); got != want || got < 500 {
		t.Errorf("the second run has %d points as CSV and %d as JSON, want the same several hundred", got, want)
	}
}

func TestBacktestRejectsMistakes(t *testing.T) {
	t.Parallel()
	dir := newOrgWithPairs(t, "ETH-USD,BTC-USD")
	for flags, want := range map[string]string{
		"":                                       "--pair",
		"--pair SOL-USD":                         "add it to GP_PAIRS",
		"--pair ETH-USD --set GP_LOGLEVEL=warn":  "decides prices or pushes",
		"--pair ETH-USD --set GP_PRICERULE":      "NAME=VALUE",
		"--pair ETH-USD --set GP_PRICERULE=best": "GP_PRICERULE",
		"--pair ETH-USD --chart prices.csv":      ".svg",
	} {
		expect(t, exitUsage, "", want, "", append([]string{"backtest", dir, exampleCrash}, strings.Fields(flags)...)...)
	}
	expect(t, exitFailure, "", "read kraken=missing.csv", "", "backtest", dir, "kraken=missing.csv", "--pair", "ETH-USD")
}
