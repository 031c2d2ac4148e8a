package operate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/migrations"
	"github.com/gossip-price/gossip-price/migrations/grants"
)

// MigrateCommand returns the migrate command.
func MigrateCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "migrate",
		Short: "Create or update the Postgres schema and node roles",
		Long: `Create or update the Postgres schema and the privileges of all node roles. Run
it as the database owner. If GP_NODEDATABASEURL is set, migrate also creates the
role in that URL, or updates its password. SQLite needs no migration.

A regular migration never drops or alters a column. Adding a column can lock a
large table for a while, so review the SQL with --plan first. While another
session, such as a backup, uses the table, migrate retries for a minute. If an
existing object differs from the schema, migrate warns and prints the SQL that
changes it. It fails instead if the nodes rely on it, as with the primary key or
a column type.

If you edit schema.hcl, migrate rejects an edit that would alter, lose or
duplicate rows, and changes nothing. Only a check or a foreign key may reject
rows, and gets a warning. So do blocks and attributes that have no effect.

Non-unique indexes on prices are added after the other changes are committed,
and a failure is only a warning. A large table is indexed while inserts
continue. Where that is impossible, migrate skips the index and prints how to
add it. If a build is interrupted, run migrate again.

New tables store prices as signed (3192.43). --decimals signed converts a table
with 18 fixed decimals (3192.430000000000000000) to that format. --partition
splits the table into monthly partitions, and from then on nodes and mirrors add
new ones as needed. On a partitioned table, it adds any missing partitions. Both
conversions rewrite the table under an exclusive lock; nodes keep their prices
and store them afterward. If a conversion would lose an object or a setting,
migrate names it and changes nothing. Don't start pg_dump during a conversion,
or the dump will contain an empty table.

Finally, migrate warns about other roles that could alter prices, row-level
security that hides rows, and months without a partition.`,
		Example: `  # Create the schema and a role for the nodes
  export GP_DATABASEURL=postgres://postgres:OWNER_PW@localhost/gossip_price
  export GP_NODEDATABASEURL=postgres://nodes:NODE_PW@localhost/gossip_price
  gossip-price migrate

  # Review the SQL without applying it
  gossip-price migrate --plan
  gossip-price migrate --decimals signed --plan
  gossip-price migrate --partition --plan`,
		Args: cobra.NoArgs,
	}
	c.Flags().String("database", "", "database `URL` with the owner's credentials (default: GP_DATABASEURL)")
	decimals := c.Flags().String("decimals", "", "convert stored prices to `FORMAT`, which must be signed")
	partition := c.Flags().Bool("partition", false, "partition the prices table by month, or add missing partitions")
	plan := c.Flags().Bool("plan", false, "print the SQL without applying it")
	asJSON := c.Flags().Bool("json", false, "print the database, the SQL and whether it was applied, as JSON")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := config.LoadWithoutRoster()
		if err != nil {
			return err
		}
		if cfg.DatabaseURL, err = cli.TargetDatabase(c.Flags(), cfg.DatabaseURL); err != nil {
			return err
		}
		var notes strings.Builder
		statements, err := migrate(c.Context(), env, migrations.Options{
			DatabaseURL: cfg.StoreURL(), NodeURL: cfg.NodeDatabaseURL,
			Decimals: input.Trim(*decimals), Partition: *partition, PlanOnly: *plan,
			OnNote: func(text string) { fmt.Fprintln(&notes, "warning:", text) },
		})
		if err != nil {
			fmt.Fprint(env.Stderr, notes.String()) // they may explain it
			return err
		}
		if !*plan {
			defer warnAboutAccess(c.Context(), env, cfg.StoreURL()) // after the SQL, where it will be seen
		}
		defer fmt.Fprint(env.Stderr, notes.String()) // after the SQL
		redacted := config.RedactURL(cfg.StoreURL())
		if *asJSON {
			return json.NewEncoder(env.Stdout).Encode(struct {
				Database   string   `json:"database"`
				Statements []string `json:"statements"`
				Applied    bool     `json:"applied"`
			}{redacted, statements, !*plan})
		}
		for _, s := range statements {
			if _, err := fmt.Fprintln(env.Stdout, s+";"); err != nil {
				return fmt.Errorf("write SQL: %w", err)
			}
		}
		if len(statements) == 0 { // stdout is reserved for SQL
			fmt.Fprintln(env.Stderr, "up to date:", redacted)
		}
		return nil
	}
	return c
}

// migrate applies or plans the migration and returns its statements, never nil. It reports long-running
// statements on stderr.
func migrate(ctx context.Context, env *cli.Env, o migrations.Options) ([]string, error) {
	if _, embedded := config.EmbeddedStore(o.DatabaseURL); embedded {
		return nil, errors.New("SQLite needs no migration; to migrate Postgres, " +
			"set GP_DATABASEURL to the owner's URL, postgres://USER:PASSWORD@HOST/DATABASE")
	}
	o.Progress = func(statement string, running time.Duration) {
		fmt.Fprintf(env.Stderr, "running for %s: %.80s...\n", running.Round(time.Second), statement)
	}
	statements, err := migrations.Run(ctx, o)
	if errors.Is(err, migrations.ErrIndexUnfinished) && ctx.Err() == nil { // Compose starts no node if migrate fails
		fmt.Fprintln(env.Stderr, "warning:", err)
		return append(statements, "-- an index is unfinished"), nil
	}
	return append([]string{}, statements...), err
}

// warnAboutAccess prints the findings of an audit. The migration has been committed, so a failure is only a warning.
func warnAboutAccess(ctx context.Context, env *cli.Env, url string) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	findings, err := grants.Audit(ctx, url)
	if err != nil {
		findings = []string{err.Error()}
	}
	for _, finding := range findings {
		fmt.Fprintln(env.Stderr, "warning:", finding)
	}
}
