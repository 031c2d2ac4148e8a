package backtest

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/backtest"
)

func writeResults(env *cli.Env, o *flags, recorded *backtest.Recording, variants []backtest.Settings, results []*backtest.Result) error {
	notModelled := []string{
		"members that disagree or fail, so GP_QUORUMTOLERANCE has no effect",
		"the time to sign and mine a price, gas prices and limits, and pairs that share a push",
		"moves between the recording's rows, which are " + recorded.Step.String() + " apart",
		"bid-ask spreads, failed requests, halts, and conversions such as USDT to USD",
	}
	w := bufio.NewWriter(env.Stdout)
	switch {
	case o.json:
		_ = json.NewEncoder(w).Encode(map[string]any{"results": results, "not_modelled": notModelled}) // Flush has the error
	case o.csv:
		writeSeries(w, results)
	default:
		writeSummary(w, results)
		if slices.ContainsFunc(variants, func(s backtest.Settings) bool { return recorded.Step > s.Nodes.FetchPriceInterval }) {
			fmt.Fprintf(w, "\nWARNING: rows are %s apart, which is more than a round. Real errors and costs are higher.\n", recorded.Step)
		}
		for i, r := range results {
			writeDetails(w, r, variants[i].Nodes.FeedsFile)
		}
		fmt.Fprintf(w, "\nNot modelled:\n  %s\n", strings.Join(notModelled, "\n  "))
	}
	if err := w.Flush(); err != nil {
		return fmt.Errorf("write results: %w", err)
	}
	return nil
}

func writeSeries(w io.Writer, results []*backtest.Result) {
	cell := func(p price.Price) string {
		if p.IsZero() {
			return ""
		}
		return p.String()
	}
	fmt.Fprintln(w, "run,time,market,signed,on_chain,gap")
	for i, r := range results {
		for _, p := range r.Series {
			fmt.Fprintf(w, "%d,%s,%s,%s,%s,%t\n", i+1, global.RFC3339(p.Time), cell(p.Market), cell(p.Signed), cell(p.OnChain), p.Gap)
		}
	}
}

func writeSummary(w io.Writer, results []*backtest.Result) {
	percent := func(ppm *int64) string {
		if ppm == nil {
			return "no price"
		}
		return global.Percent(*ppm, 2)
	}
	lines := [][]string{
		{""},
		{"Rounds lost"},
		{"Longest gap"},
		{"Worst error"},
		{"99th-percentile error"},
		{"Time beyond the threshold"},
		{"Pushes"},
		{"Gas per day"},
	}
	for _, r := range results {
		for i, cell := range []string{
			r.Name,
			fmt.Sprintf("%d of %d (%.1f%%)", r.Lost, r.Rounds, 100*float64(r.Lost)/float64(r.Rounds)),
			fmt.Sprint(time.Duration(r.LongestGap) * time.Second),
			percent(r.WorstError),
			percent(r.P99Error),
			fmt.Sprintf("%s beyond %s", time.Duration(r.Beyond)*time.Second, global.Percent(r.Threshold, -1)),
			fmt.Sprintf("%d (%d per day)", r.Pushes, r.PushesPerDay),
			fmt.Sprintf("%.1fM", float64(r.GasPerDay)/1e6),
		} {
			lines[i] = append(lines[i], cell)
		}
	}
	first := results[0]
	fmt.Fprintf(w, "%s from %s to %s, which all files cover\n\n%s", first.Pair, input.FormatTime(first.From), input.FormatTime(first.Until), cli.Table(lines))
}

func writeDetails(w io.Writer, r *backtest.Result, feedsFile string) {
	fmt.Fprintf(w, "\nWith %s:\n  sources: %s\n  feeds file: %s\n", r.Name, strings.Join(r.Sources, ", "), cmp.Or(feedsFile, "none"))
	for _, loss := range r.Losses {
		fmt.Fprintf(w, "  %s lost, first at %s: %s\n", global.Plural(loss.Rounds, "round"), input.FormatTime(loss.First), loss.Reason)
	}
}
