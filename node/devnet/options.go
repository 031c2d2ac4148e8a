package devnet

import (
	"cmp"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Options configures a devnet.
type Options struct {
	Nodes    int           // number of gossip nodes, from MinNodes to MaxNodes
	Interval time.Duration // round length, in whole seconds
	Settle   time.Duration // settle period, in whole seconds
	Flush    time.Duration // interval between database writes, in whole seconds
	Duration time.Duration // how long to run; 0 means until the context is canceled
	Data     string        // data directory
	Database string        // database URL; defaults to prices.db in Data
	Pairs    string        // comma-separated pairs, or a number of synthetic pairs
	Prices   string        // auto, live, or a CSV file of recorded prices
	Feeds    string        // path of a feeds file; if Pairs is empty, all its pairs are signed
	API      string        // HOST:PORT of the first node's HTTP server
	Program  string        // command that invokes this program, for suggested command lines
	Version  string
	Out      io.Writer
	Log      *slog.Logger

	// Settings has GP_ variables by name. Those that choose sources or allow browser origins apply to the
	// nodes, and Run prints the names of the rest.
	Settings map[string]string
	// Faults has the faults to inject, by the name of a node (such as node4) or an exchange. A silent node is
	// stopped. Fault.Status applies only to exchanges.
	Faults      map[string]source.Fault
	FaultsAfter time.Duration // how long the network runs before the faults begin
}

// Limits on Options.
const (
	MinNodes = 3  // the smallest network that can reach a quorum
	MaxNodes = 32 // larger networks need several machines
	maxPairs = 1000
)

func (o *Options) check() error {
	if o.Nodes < MinNodes || o.Nodes > MaxNodes {
		return global.Usagef("--nodes must be between %d and %d, got %d", MinNodes, MaxNodes, o.Nodes)
	}
	err := cmp.Or(
		checkSeconds("--interval", o.Interval),
		checkSeconds("--flush", o.Flush),
		checkSeconds("--settle", o.Settle),
	)
	if err != nil {
		return err
	}
	if o.Duration < 0 {
		return global.Usagef("--duration must not be negative, got %s", o.Duration)
	}
	return nil
}

// parseSettings sets the nodes' shared settings, and returns the names in d.Settings that have no effect.
func (d *devnet) parseSettings() (ignored []string, err error) {
	applied := map[string]string{"GP_FEEDS": d.Feeds} // GP_SOURCES may name the file's sources
	for _, name := range slices.Sorted(maps.Keys(d.Settings)) {
		if slices.Contains(config.Tagged("devnet"), name) {
			applied[name] = d.Settings[name]
		} else {
			ignored = append(ignored, name)
		}
	}
	d.settings, err = config.Parse(applied)
	return ignored, err
}

func checkSeconds(flag string, d time.Duration) error {
	if d < time.Second || d%time.Second != 0 || d > time.Hour {
		return global.Usagef("%s must be whole seconds between 1s and 1h, got %s", flag, d)
	}
	return nil
}

// parsePairs parses --pairs, which is either a list of pairs or a number. synthetic reports whether some of
// the pairs were generated, and so exist on no exchange.
func (o *Options) parsePairs() (pairs []price.Pair, synthetic bool, err error) {
	if n, numberErr := input.Int(o.Pairs, math.MinInt, math.MaxInt); numberErr == nil {
		pairs = syntheticPairs(min(n, maxPairs+1))
		synthetic = n > 1
	} else if pairs, err = parsePairNames(o.Pairs); err != nil {
		return nil, false, err
	}
	if len(pairs) == 0 || len(pairs) > maxPairs {
		return nil, false, global.Usagef("--pairs must select between 1 and %d pairs, got %.40q", maxPairs, o.Pairs)
	}
	if synthetic && o.Prices == "live" {
		return nil, false, global.Usagef("synthetic pairs have no live prices; pass pair names to --pairs")
	}
	return pairs, synthetic, nil
}

// syntheticPairs returns n pairs, of which only the first is real.
func syntheticPairs(n int) []price.Pair {
	if n < 1 {
		return nil
	}
	pairs := []price.Pair{"ETH-USD"}
	for i := 1; i < n; i++ {
		pairs = append(pairs, price.Pair(fmt.Sprintf("TEST%03d-USD", i)))
	}
	return pairs
}

// parsePairNames parses a comma-separated list of pairs, preserving order and dropping duplicates.
func parsePairNames(list string) ([]price.Pair, error) {
	var pairs []price.Pair
	for _, name := range input.List(list) {
		pair, err := input.Pair(name)
		if err != nil {
			return nil, global.Usagef("--pairs %.40q: %w", name, err)
		}
		if !slices.Contains(pairs, pair) {
			pairs = append(pairs, pair)
		}
	}
	return pairs, nil
}

// choosePairs sets d.pairs from the options, and reads the feeds file.
func (d *devnet) choosePairs() (synthetic bool, err error) {
	if d.Pairs != "" || d.Feeds == "" {
		d.pairs, synthetic, err = d.parsePairs()
	}
	if err != nil || d.Feeds == "" {
		return synthetic, err
	}
	d.settings.Pairs, d.settings.FetchPriceInterval = d.pairs, d.Interval
	if err := d.settings.ReadFeeds(d.Feeds); err != nil {
		return false, err
	}
	if d.pairs == nil {
		d.pairs = d.settings.Feeds.AllPairs()
	}
	if len(d.pairs) == 0 || len(d.pairs) > maxPairs {
		return false, global.Usagef("%s has %d pairs; select between 1 and %d with --pairs", d.Feeds, len(d.pairs), maxPairs)
	}
	if d.settings.Feeds.Thresholds() != nil {
		fmt.Fprintln(d.Out, "A devnet signs every round, so it ignores the thresholds in the feeds file.")
	}
	return synthetic, nil
}
