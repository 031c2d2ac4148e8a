// Package mirror owns the flags and help of the mirror command. It may use cli and the settings, and leaves the
// copying to node/mirror.
package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/mirror"
)

const help = `Copy prices into Postgres or SQLite, verifying every row against a roster. A
source is the URL of a node or another mirror, a database (sqlite:FILE or
postgres://...), or a file in any format that 'gossip-price verify' accepts. A
mirror needs no key and trusts no source. Name several sources, so that none of
them can withhold a price.

Pass the directory that 'org new' created as --signers, and its settings become
the defaults for --network, --quorum, --interval and --heartbeat.

The mirror stores one row per pair and round, and skips those that the database
already has, so it is safe to interrupt and to run again. For Postgres, create
the tables with 'gossip-price migrate' first.

Invalid rows are reported and skipped. Without --follow, the exit code is 1 if a
row was skipped or a source failed.

With --follow, the mirror reads each source's history once, keeps copying new
rows, and slowly rescans the history for late ones. It serves the price API,
health checks and metrics. It saves its progress next to a SQLite database, or
in GP_DATADIR for Postgres.`

// maxSources limits the number of concurrent scans, and therefore the memory use.
const maxSources = 32

type flags struct {
	from    []string
	signers string
	quorum  int
	network string
	since   string
	follow  bool
	addr    string
	timing  cli.TimingFlags
}

// Command returns the mirror command.
func Command(env *cli.Env) *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use:   "mirror --from URL|FILE --signers DIR|FILE",
		Short: "Copy verified prices into your own database",
		Long:  help,
		Example: `  # Keep a copy up to date, and serve it on port 9000
  gossip-price mirror --from https://alpha.example --from https://beta.example \
    --signers acme --database sqlite:prices.db --follow

  # Move from SQLite to the Postgres database in GP_DATABASEURL
  gossip-price mirror --from sqlite:prices.db --signers acme

  # Load an export
  gossip-price mirror --from prices.csv --signers roster.txt --network acme \
    --database postgres://USER:PASSWORD@localhost/gossip_price`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c.Context(), env, c.Flags()) },
	}
	set := c.Flags()
	set.StringArrayVar(&f.from, "from", nil, "copy from this `URL|FILE`: a node, a database, an export, or - for stdin (repeatable)")
	set.StringVar(&f.signers, "signers", "",
		"trusted signers (`DIR|FILE|LIST`): the network's directory, a roster file or comma-separated addresses")
	cli.QuorumFlag(set, &f.quorum)
	cli.TextFlag(set, &f.network, "network", "accept only rows from network `NAME`")
	set.String("database", "", "database `URL` to copy into, postgres://... or sqlite:FILE (default: GP_DATABASEURL)")
	cli.StartFlag(set, &f.since, "since", "copy only the rounds since `TIME`, such as 2026-11-01 or 90d")
	set.BoolVar(&f.follow, "follow", false, "keep copying, and serve the API")
	cli.HostPortFlag(set, &f.addr, "addr", "", "with --follow, serve the API on `HOST:PORT` (default: GP_APIADDR)")
	f.timing.Register(set)
	return c
}

func (f *flags) run(ctx context.Context, env *cli.Env, set *pflag.FlagSet) error {
	dir, err := cli.ExpandSigners(set)
	if err != nil {
		return err
	}
	cfg, err := dir.Settings.LoadWithoutRoster()
	if err != nil {
		return err
	}
	url, err := cli.TargetDatabase(set, cfg.DatabaseURL)
	if err != nil {
		return err
	}
	f.quorum = cmp.Or(f.quorum, cfg.StatedQuorum())
	o, err := f.parse(&cfg, url)
	if err == nil && set.Changed("quorum") && o.Roster.Current().AtLeast(f.quorum) != o.Roster.Current() {
		err = fmt.Errorf("--quorum %d: the roster has a lower quorum for some rounds: remove the flag", f.quorum)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	o.Stdin = env.Stdin
	if dir.Settings != nil {
		o.Expected = cfg.Pairs
	}
	if dir.Settings != nil || cli.IsSet("GP_PAIRS") {
		o.Listed = cfg.Pairs
	}
	if o.Pace, err = f.timing.Resolve(); err != nil {
		return err
	}
	if !f.follow {
		return mirror.Copy(ctx, o, env.Stdout, env.Stderr)
	}
	signal.Ignore(syscall.SIGPIPE) // keep running if the log consumer exits
	cfg.APIAddr = cmp.Or(f.addr, cfg.APIAddr)
	return mirror.Follow(ctx, o, &cfg, env.Logger(cfg.LogLevel, cfg.LogFormat), env.Version)
}

// parse validates the flags and the URL of the database.
func (f *flags) parse(cfg *config.Config, url string) (o mirror.Options, err error) {
	switch {
	case len(f.from) == 0:
		return o, errors.New("--from is required: pass the URL of a node or a database, or an exported file")
	case len(f.from) > maxSources:
		return o, fmt.Errorf("--from appears %d times; the limit is %d", len(f.from), maxSources)
	case f.signers == "":
		return o, errors.New("--signers is required: pass the network's directory or roster file")
	case f.network == "":
		return o, errors.New("--network is required: pass the nodes' GP_NETWORK, or devnet for a devnet")
	case !global.ValidNetwork(f.network):
		return o, fmt.Errorf("--network must be %s", global.NetworkRule)
	case url == "":
		return o, errors.New("--database is required: pass postgres://... or sqlite:FILE")
	case f.follow && slices.Contains(f.from, "-"):
		return o, errors.New("--follow can't read stdin; save the input to a file")
	case f.addr != "" && !f.follow:
		return o, errors.New("--addr requires --follow")
	}
	o = mirror.Options{Sources: f.from, Database: url, Network: f.network, ClockSkew: cfg.ClockSkew, Since: f.since}
	if o.Roster, err = f.openRoster(); err != nil {
		return o, cli.SignersError(err)
	}
	return o, cli.CheckQuorumFlag(o.Roster.Current(), f.quorum)
}

// openRoster returns a roster that can be reloaded if the mirror follows and --signers names a regular file.
func (f *flags) openRoster() (roster.Source, error) {
	if info, err := os.Stat(f.signers); err == nil && info.Mode().IsRegular() && f.follow {
		return roster.Open(f.signers, f.quorum, time.Now())
	}
	return cli.ReadSigners(f.signers, f.quorum)
}
