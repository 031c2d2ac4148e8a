// Package prune owns the flags and the output of the prune command, which deletes old prices beside running nodes. It
// may use the settings and consensus/store/prune, which does the work.
package prune

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"

	"github.com/gossip-price/gossip-price/consensus/store/prune"
)

const help = `Delete the old rounds of one network, for all of its pairs. Without --yes, prune
only shows what it would delete. For Postgres, run it as the owner of the table.

Nodes can keep running: prune drops whole partitions where it can, and deletes
the other rows in small batches. It is safe to interrupt and to run again.

With --export, each row is written to a CSV file before it is deleted.
'gossip-price verify' checks that file, and 'gossip-price mirror' restores it.

Nodes rewrite missing rows for as long as their journals keep them, so the
cutoff must be older than GP_ARCHIVE. Set it to the longest that any node uses.
A following mirror also copies pruned rows again, unless it runs with --since.`

type flags struct {
	olderThan, network, export string
	yes                        bool
}

// Command returns the prune command.
func Command(env *cli.Env) *cobra.Command {
	var f flags
	c := &cobra.Command{
		Use:   "prune --older-than AGE --database URL",
		Short: "Delete old prices, optionally exporting them first",
		Long:  help,
		Example: `  gossip-price prune --older-than 90d --database sqlite:prices.db
  gossip-price prune --older-than 2026-01-01 --export 2025.csv --yes \
    --database postgres://postgres:OWNER_PW@localhost/gossip_price`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			// An unset shell variable must not skip the export, or widen what is deleted.
			for name, value := range map[string]string{"network": f.network, "export": f.export} {
				if c.Flags().Changed(name) && input.Trim(value) == "" {
					return global.Usagef("--%s is empty", name)
				}
			}
			return run(c.Context(), env, &f, c.Flags())
		},
	}
	set := c.Flags()
	cli.StartFlag(set, &f.olderThan, "older-than", "delete the rounds older than `AGE`, such as 90d or 2026-01-01")
	set.String("database", "", "database `URL` with the owner's credentials (default: GP_DATABASEURL)")
	cli.TextFlag(set, &f.network, "network", "delete the prices of network `NAME` (required if the table has several)")
	set.StringVar(&f.export, "export", "", "first write the rows to `FILE`, a new CSV file")
	set.BoolVar(&f.yes, "yes", false, "delete the rows instead of only showing them")
	return c
}

// parse validates the flags and the database's URL, and returns the cutoff.
func (f *flags) parse(cfg *config.Config, url string, now time.Time) (cutoff time.Time, err error) {
	cutoff, err = input.Start(f.olderThan, now)
	switch {
	case f.olderThan == "" || err != nil:
		err = errors.New("--older-than is required: pass an age such as 90d, or a date")
	case url == "":
		err = errors.New("--database is required: pass the owner's postgres://... or sqlite:FILE")
	default:
		err = prune.CheckAge(now.Sub(cutoff), cfg.Archive)
	}
	return cutoff.UTC().Truncate(time.Second), err
}

func run(ctx context.Context, env *cli.Env, f *flags, set *pflag.FlagSet) (err error) {
	cfg, err := config.LoadWithoutRoster()
	if err != nil {
		return err
	}
	url, err := cli.TargetDatabase(set, cfg.DatabaseURL)
	if err != nil {
		return err
	}
	cutoff, err := f.parse(&cfg, url, time.Now())
	if err != nil {
		return fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	t, err := prune.Open(ctx, url)
	if err != nil {
		return fmt.Errorf("open database: %w", err)
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	fmt.Fprintf(env.Stderr, "counting the rows before %s in %s\n", input.FormatTime(cutoff), config.RedactURL(url))
	var expected string
	if cli.IsSet("GP_NETWORK") {
		expected = cfg.Network
	}
	p, err := t.Plan(ctx, cutoff, f.network, expected)
	if err != nil {
		return err
	}
	if _, err := io.WriteString(env.Stdout, describe(p)); err != nil {
		return fmt.Errorf("write plan: %w", err)
	}
	if p.IsEmpty() {
		return nil
	}
	if !f.yes {
		fmt.Fprintln(env.Stderr, "nothing was deleted; add --yes to delete")
		return nil
	}
	var export *prune.Export
	if f.export != "" {
		if export, err = prune.CreateExport(f.export); err != nil {
			return err
		}
		defer func() { err = errors.Join(err, export.Close()) }()
	}
	deleted, err := t.Delete(ctx, p, export, env.Stderr)
	_, writeErr := fmt.Fprintf(env.Stdout, "deleted %s\n", global.Plural(deleted, "row"))
	return errors.Join(err, writeErr)
}

func describe(p *prune.Plan) string {
	if p.IsEmpty() {
		return "nothing to delete\n"
	}
	var text strings.Builder
	if p.Rows > 0 {
		fmt.Fprintf(&text, "network %.64s: %s, from %s to %s\n", p.Network, global.Plural(p.Rows, "row"), p.First, p.Last)
	}
	if len(p.Partitions) > 0 {
		fmt.Fprintf(&text, "partitions to drop: %s\n", strings.Join(p.Partitions, ", "))
	}
	return text.String()
}
