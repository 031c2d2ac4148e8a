// Package backtest contains the backtest command. It may use package cli and any library package.
package backtest

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source/recording"
	"github.com/gossip-price/gossip-price/node/backtest"
)

type flags struct {
	pair      price.Pair
	changes   []string
	chart     string
	json, csv bool
}

// Command returns the backtest command.
func Command(env *cli.Env) *cobra.Command {
	var o flags
	c := &cobra.Command{
		Use:   "backtest DIR FILE...",
		Short: "Test a network's settings on recorded prices",
		Long: `Run the settings in DIR, the directory that 'org new' created, over recorded
prices, with the rules of a node and a relay. Report the rounds lost, the error
of the on-chain price, and its cost. GP_ variables override DIR.

FILE is CSV with a time column and a price column for each exchange. Write
EXCHANGE=FILE for one exchange's candles or trades. See docs/guides/backtest.md.`,
		Example: `  gossip-price backtest acme docs/examples/crash.csv --set GP_MAXDEVIATION=3%
  gossip-price backtest acme coinbase=a.csv kraken=b.csv --chart crash.svg`,
		Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error { return run(env, &o, args[0], args[1:]) },
	}
	f := c.Flags()
	cli.PairFlag(f, &o.pair, "", "the recorded `PAIR` (default: the network's only pair)")
	f.StringArrayVar(&o.changes, "set", nil, "add `NAME=VALUE` to the settings of a second column; may be repeated")
	cli.TextFlag(f, &o.chart, "chart", "draw the market, the signed price and the gaps in `FILE.svg`")
	f.BoolVar(&o.json, "json", false, "print the results and their series as JSON")
	f.BoolVar(&o.csv, "csv", false, "print the series as CSV")
	c.MarkFlagsMutuallyExclusive("json", "csv")
	return c
}

func run(env *cli.Env, o *flags, dir string, files []string) error {
	if o.chart != "" && !strings.HasSuffix(strings.ToLower(o.chart), ".svg") { // or it could overwrite a recording
		return global.Usagef("--chart needs a file name that ends in .svg, got %.80q", o.chart)
	}
	progress := func(format string, args ...any) {
		if env.LogTerminal {
			fmt.Fprintf(env.Stderr, format+"\n", args...)
		}
	}
	variants, err := readVariants(dir, o)
	if err != nil {
		return err
	}
	var series []recording.Series
	for _, file := range files {
		progress("reading %s", file)
		more, err := readFile(file, variants[0].Pair)
		if err != nil {
			return fmt.Errorf("read %s: %w", file, err)
		}
		series = append(series, more...)
	}
	recorded, err := backtest.NewRecording(series)
	if err != nil {
		return err
	}
	results := make([]*backtest.Result, len(variants))
	for i, s := range variants {
		if results[i], err = backtest.Run(s, recorded, func(percent int) { progress("%s: %d%%", s.Name, percent) }); err != nil {
			return err
		}
	}
	if err := writeResults(env, o, recorded, variants, results); err != nil || o.chart == "" {
		return err
	}
	var chart bytes.Buffer
	if err := backtest.WriteChart(&chart, recorded, results); err != nil {
		return err
	}
	return os.WriteFile(o.chart, chart.Bytes(), 0o644) // the error has the path
}

// readVariants returns the network's settings, followed by those with the changes if there are any.
func readVariants(dir string, o *flags) ([]backtest.Settings, error) {
	settings, err := cli.ReadPricing(dir)
	if err != nil {
		return nil, err
	}
	others := []string{"GP_FEEDS", "GP_RELAYTHRESHOLD", "GP_RELAYHEARTBEAT"}
	names := slices.Concat(config.Tagged("public"), config.Tagged("pricing"), others)
	for _, name := range names {
		settings[name] = cmp.Or(os.Getenv(name), settings[name])
	}
	current, err := parseSettings("current settings", dir, settings, o.pair)
	if err != nil || len(o.changes) == 0 {
		return []backtest.Settings{current}, err
	}
	settings = maps.Clone(settings)
	for _, change := range o.changes {
		name, value, hasValue := strings.Cut(change, "=")
		if name = strings.ToUpper(name); !hasValue || !slices.Contains(names, name) {
			return nil, global.Usagef("--set %.40q: want NAME=VALUE, with a setting that decides prices or pushes, "+
				"such as GP_PRICERULE=median or GP_RELAYTHRESHOLD=1%%", name)
		}
		settings[name] = value
	}
	changed, err := parseSettings(strings.Join(o.changes, " "), dir, settings, current.Pair)
	return []backtest.Settings{current, changed}, err
}

func parseSettings(name, dir string, settings config.Defaults, pair price.Pair) (s backtest.Settings, err error) {
	if s.Nodes, err = config.Parse(settings); err == nil {
		cli.FindFeeds(dir, &s.Nodes)
		err = s.Nodes.ReadFeedsWithoutSecrets()
	}
	if err == nil {
		s.Relay, err = s.Nodes.ParsePushing(func(name string) string { return settings[name] })
	}
	switch {
	case err != nil:
		return s, global.Usagef("%w", err)
	case pair == "" && len(s.Nodes.Pairs) > 1:
		return s, global.Usagef("the network has %d pairs; name the recorded one with --pair", len(s.Nodes.Pairs))
	case pair != "" && !slices.Contains(s.Nodes.Pairs, pair):
		return s, global.Usagef("the network doesn't sign %s; to test it anyway, add it to GP_PAIRS", pair)
	}
	s.Name, s.Pair = name, cmp.Or(pair, s.Nodes.Pairs[0])
	return s, nil
}

var namedFile = regexp.MustCompile(`^([\w-]+)=(.+)$`)

func readFile(arg string, pair price.Pair) ([]recording.Series, error) {
	var exchange string
	if named := namedFile.FindStringSubmatch(arg); named != nil {
		exchange, arg = strings.ToLower(named[1]), named[2]
	}
	file, err := os.Open(arg)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return recording.ReadSeries(file, exchange, pair)
}
