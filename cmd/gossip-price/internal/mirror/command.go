// Package mirror implements the mirror command, which copies prices from untrusted sources into a database.
//
// Each scan reads a time range from a source (source.go), verifies the rows (scan.go), and inserts those whose pair
// and round have no valid row yet (table.go). Scans can therefore overlap, repeat or be killed at any point. With
// --follow, they repeat on a schedule (follow.go), a file records what they have read (bookmark.go), and the copy is
// served over HTTP (api.go, status.go).
package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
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
		RunE: func(c *cobra.Command, _ []string) error { return run(c.Context(), env, &f, c.Flags()) },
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

func run(ctx context.Context, env *cli.Env, f *flags, set *pflag.FlagSet) (err error) {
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
	m, err := f.parse(env, &cfg, url)
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	if dir.Settings != nil {
		m.expected = cfg.Pairs
	}
	if dir.Settings != nil || cli.IsSet("GP_PAIRS") {
		m.listed = cfg.Pairs
	}
	timing, err := f.timing.Resolve()
	if err != nil {
		return err
	}
	defer m.closeSources()
	if err := m.openSources(ctx, url); err != nil {
		return err
	}
	m.prices, err = store.Open(ctx, url)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.prices.Close()) }()
	if m.databaseID, err = m.prices.Check(ctx); err != nil {
		return err
	}
	if f.follow {
		cfg.APIAddr = cmp.Or(f.addr, cfg.APIAddr)
		m.bookmarkDir = bookmarkDir(url, cfg.DataDir)
		if _, isFile := config.EmbeddedStore(url); !isFile { // a copy has the same ID, and may share the directory
			m.databaseID += " " + config.RedactURL(url)
		}
		return m.follow(ctx, env, &cfg, timing)
	}
	return m.copyOnce(ctx, env.Stdout, &printer{out: env.Stderr})
}

// parse validates the flags and the URL of the database. It returns a mirror without a database.
func (f *flags) parse(env *cli.Env, cfg *config.Config, url string) (m *mirror, err error) {
	switch {
	case len(f.from) == 0:
		return nil, errors.New("--from is required: pass the URL of a node or a database, or an exported file")
	case len(f.from) > maxSources:
		return nil, fmt.Errorf("--from appears %d times; the limit is %d", len(f.from), maxSources)
	case f.signers == "":
		return nil, errors.New("--signers is required: pass the network's directory or roster file")
	case f.network == "":
		return nil, errors.New("--network is required: pass the nodes' GP_NETWORK, or devnet for a devnet")
	case !global.ValidNetwork(f.network):
		return nil, fmt.Errorf("--network must be %s", global.NetworkRule)
	case url == "":
		return nil, errors.New("--database is required: pass postgres://... or sqlite:FILE")
	case f.follow && slices.Contains(f.from, "-"):
		return nil, errors.New("--follow can't read stdin; save the input to a file")
	case f.addr != "" && !f.follow:
		return nil, errors.New("--addr requires --follow")
	}
	m = &mirror{policy: consensus.Policy{Network: f.network, ClockSkew: cfg.ClockSkew}, start: f.since}
	if m.policy.Dated, err = f.openRoster(); err != nil {
		return nil, cli.SignersError(err)
	}
	if err := cli.CheckQuorumFlag(m.policy.Dated.Current(), f.quorum); err != nil {
		return nil, err
	}
	for _, name := range f.from {
		src, err := newSource(name, env.Stdin)
		if err != nil {
			return nil, fmt.Errorf("--from: %w", err)
		}
		m.sources = append(m.sources, src)
	}
	return m, nil
}

// openRoster returns a roster that can be reloaded if the mirror follows and --signers names a regular file.
func (f *flags) openRoster() (roster.Source, error) {
	if info, err := os.Stat(f.signers); err == nil && info.Mode().IsRegular() && f.follow {
		return roster.Open(f.signers, f.quorum, time.Now())
	}
	return cli.ReadSigners(f.signers, f.quorum)
}

// copyOnce copies all sources concurrently, so that a slow one can't delay the others, and prints a summary.
func (m *mirror) copyOnce(ctx context.Context, out io.Writer, notes *printer) error {
	m.observer = notes
	results := make([]tally, len(m.sources))
	failures := make([]error, len(m.sources))
	var all sync.WaitGroup
	for i, src := range m.sources {
		all.Go(func() {
			results[i], failures[i] = m.copyAll(ctx, src)
			if failures[i] == nil && src.database != nil {
				failures[i] = m.checkCopy(ctx, src, notes)
			}
		})
	}
	all.Wait()
	skipped := 0
	for i, src := range m.sources {
		if _, err := fmt.Fprintf(out, "%s: %s\n", src.name, &results[i]); err != nil {
			return fmt.Errorf("write summary: %w", err)
		}
		skipped += results[i].skipped()
	}
	if skipped > 0 {
		return errors.Join(errors.Join(failures...), fmt.Errorf("rows skipped: %d", skipped))
	}
	return errors.Join(failures...)
}

// printer is the observer of a mirror that doesn't follow.
type printer struct {
	mu  sync.Mutex // the scans run concurrently
	out io.Writer
}

func (p *printer) printf(format string, args ...any) {
	p.mu.Lock()
	defer p.mu.Unlock()
	fmt.Fprintf(p.out, format+"\n", args...)
}

func (*printer) counted(*source, result, *consensus.Row) {}

func (*printer) storeFailed(error) {}

func (p *printer) skipped(src *source, what string, err error) {
	p.printf("SKIP  %s  %s  %v", src.name, what, err)
}

func (p *printer) progress(src *source, t *tally) {
	p.printf("%s: %s, now at %s", src.name, t, input.FormatTime(t.last))
}
