package contract

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/admin"
	"github.com/gossip-price/gossip-price/node/watch"
)

// oncePatience is how long --once waits for pending verdicts.
const oncePatience = 45 * time.Second

type watchFlags struct {
	watch.Options
	feeds      []string
	once, json bool
}

// WatchCommand returns the watch command.
func WatchCommand(env *cli.Env) *cobra.Command {
	var o watchFlags
	c := &cobra.Command{
		Use:   "watch DIR",
		Short: "Compare the prices on a chain with the market",
		Long: `Read each pair's feed as a consumer does, and compare it with the market. Fail
if a price is missing, paused, too old or too far off, if the chain has stalled,
if the contract's signers differ from the roster, or if the RPC or the sources
fail. The default limits follow from the network's settings.

DIR needs only the network's network.env, roster.txt and any shared feeds.yaml.
Variables such as GP_PAIRS and GP_SOURCES override it. Without --once, the
checks, /readyz and /metrics are served at GP_APIADDR. See docs/guides/watch.md.`,
		Example: `  gossip-price watch acme --rpc https://RPC --contract 0x.. --once
  gossip-price watch acme --rpc https://RPC --feed ETH-USD=0x..`,
		Args: cli.OneArg,
		RunE: func(c *cobra.Command, args []string) error { return runWatch(c.Context(), env, c.Flags(), &o, args[0]) },
	}
	f := c.Flags()
	targetFlags(f)
	f.StringArrayVar(&o.feeds, "feed", nil, "watch a Chainlink-compatible feed, as `PAIR=ADDRESS`; may be repeated")
	f.BoolVar(&o.once, "once", false, "print a table, and exit with 0 only if every check is ok")
	f.BoolVar(&o.json, "json", false, "like --once, but print JSON")
	f.Var(cli.ParsedValue(&o.Owner, "", signing.ParseAddress), "owner", "expect this `ADDRESS` as the owner")
	f.Var(cli.ParsedValue(&o.Guardian, "", signing.ParseAddress), "guardian", "expect this `ADDRESS` as the guardian")
	f.Var(cli.ParsedValue(&o.Limits.Gap, "", parseGap), "max-gap", "allow a price to be `PERCENT` outside the market's recent range")
	cli.DurationFlag(f, &o.Limits.Lag, "max-lag", 0, "allow a price to trail the market by `DURATION`")
	cli.DurationFlag(f, &o.Limits.Age, "max-age", 0, "allow a price to be `DURATION` old")
	cli.DurationFlag(f, &o.Limits.BlockAge, "max-block-age", 0, "allow the latest block to be `DURATION` old")
	return c
}

func parseGap(text string) (uint64, error) {
	ppm, err := input.Percent(text)
	if err == nil && ppm <= 0 {
		err = errors.New("want more than 0%")
	}
	return uint64(ppm), err
}

func runWatch(ctx context.Context, env *cli.Env, f *pflag.FlagSet, o *watchFlags, dir string) error {
	if l := o.Limits; min(l.Age, l.BlockAge) < 0 || l.Lag != 0 && (l.Lag < 30*time.Second || l.Lag > longestRound) {
		return global.Usagef("a limit can't be negative, and --max-lag must be from 30s to 24h")
	}
	if err := o.chooseFeeds(f); err != nil {
		return err
	}
	cfg, watched, err := readWatchSettings(dir)
	if err != nil {
		return err
	}
	if o.Relay, err = cfg.ParsePushing(os.Getenv); err != nil {
		return err
	}
	members, err := roster.Open(cfg.SignersFile, cfg.StatedQuorum(), time.Now())
	if err != nil {
		return err
	}
	o.Policy, o.Market = node.Policy(cfg), fetch.Market(cfg, time.Now, nil)
	o.Policy.Pairs, o.Policy.Dated = watched, members
	defer o.Market.Close()
	if o.once || o.json {
		return watchOnce(ctx, env, watch.New(o.Options), o.json)
	}
	log := env.Logger(cfg.LogLevel, cfg.LogFormat)
	server, err := api.Listen(ctx, api.Options{Addr: cfg.APIAddr, MetricsAddr: cfg.MetricsAddr, Version: env.Version, Log: log})
	if err != nil {
		return fmt.Errorf("%w; if a node runs on this host, give the watcher its own GP_APIADDR", err)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go members.Watch(ctx, time.Now, log, func() {})
	return watch.New(o.Options).Serve(ctx, server, log)
}

// chooseFeeds sets the chain, the contract and the other feeds.
func (o *watchFlags) chooseFeeds(f *pflag.FlagSet) error {
	rpc, err := chooseRPC(f)
	if err != nil {
		return err
	} else if rpc == "" {
		return errNoRPC
	}
	needsContract := len(o.feeds) == 0 || f.Changed("owner") || f.Changed("guardian")
	if o.Contract, err = chooseContract(f); err != nil && (needsContract || !errors.Is(err, errNoContract)) {
		return err
	}
	for _, text := range o.feeds {
		var feed watch.Feed
		pair, address, _ := strings.Cut(text, "=")
		if feed.Pair, err = input.Pair(pair); err != nil {
			return global.Usagef("--feed: want PAIR=ADDRESS, as in ETH-USD=0x...")
		}
		if feed.Address, err = parseChainAddress("--feed "+string(feed.Pair), address); err != nil {
			return err
		}
		o.Others = append(o.Others, feed)
	}
	o.Chain, err = admin.Dial(rpc)
	return err
}

// readWatchSettings returns the pairs in GP_PAIRS separately. The settings keep the network's pairs too, because its feeds
// file and its conversions depend on them.
func readWatchSettings(dir string) (cfg config.Config, watched []price.Pair, err error) {
	settings, err := cli.ReadPricing(dir)
	if err == nil {
		cfg, err = settings.LoadWithoutRoster()
	}
	if err != nil {
		return cfg, nil, err
	}
	cli.FindFeeds(dir, &cfg)
	network, err := config.Parse(map[string]string{"GP_PAIRS": cmp.Or(settings["GP_PAIRS"], os.Getenv("GP_PAIRS"))})
	watched, cfg.Pairs = cfg.Pairs, slices.Compact(slices.Sorted(slices.Values(slices.Concat(cfg.Pairs, network.Pairs))))
	if err == nil && cfg.FeedsFile != "" {
		cfg.SharedFeeds = cfg.SharedFeeds || !cli.IsSet("GP_FEEDS") // others wrote DIR, so it must not read this machine's secrets
		err = cfg.ReadFeeds(cfg.FeedsFile)
	}
	return cfg, watched, err
}

func watchOnce(ctx context.Context, env *cli.Env, w *watch.Watcher, asJSON bool) (err error) {
	var report *watch.Report
	start := time.Now()
	w.Run(ctx, func(r *watch.Report) bool {
		isPending := slices.ContainsFunc(r.Feeds, func(f watch.Feed) bool { return f.IsPending })
		if isPending && report == nil {
			fmt.Fprintf(env.Stderr, "a price needs further comparisons with the market; waiting up to %s\n", oncePatience)
		}
		report = r
		return isPending && time.Since(start) < oncePatience
	})
	switch {
	case ctx.Err() != nil:
		return ctx.Err()
	case asJSON:
		err = writeJSON(env, report)
	default:
		_, err = io.WriteString(env.Stdout, formatReport(report))
	}
	if err == nil && report.State != health.OK {
		err = errors.New("not every check is ok")
	}
	return err
}

func formatReport(r *watch.Report) string {
	feeds, checks := [][]string{{"PAIR", "FEED", "ON CHAIN", "MARKET", "GAP", "AGE", "STATE"}}, [][]string{}
	for _, f := range r.Feeds {
		row := []string{string(f.Pair), f.Address.Short(), "-", "-", "-", "-", strings.TrimSuffix(string(f.Verdict)+": "+f.Detail, ": ")}
		if !f.Price.IsZero() {
			row[2], row[5] = f.Price.String(), max(0, r.Time.Sub(f.UpdatedAt).Truncate(time.Second)).String()
		}
		if !f.Market.IsZero() {
			row[3] = f.Market.String()
		}
		if gap := f.Market.PercentChange(f.Price, 2); gap != "" {
			row[4] = gap + "%"
		}
		feeds = append(feeds, row)
	}
	for _, c := range r.Checks {
		if checks = append(checks, []string{string(c.State), c.Name, c.Detail}); c.Remedy != "" {
			checks = append(checks, []string{"", "", c.Remedy})
		}
	}
	return cli.Table(feeds) + "\n" + cli.Table(checks)
}
