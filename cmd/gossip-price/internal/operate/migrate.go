package operate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/migrations"
)

// MigrateCommand returns the command migrate.
func MigrateCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "migrate",
		Short: "Bring the Postgres schema and the nodes' roles up to date",
		Long: `Bring the Postgres schema up to date, and the rights of all nodes' database roles. With
GP_NODEDATABASEURL it makes such a role, or sets its password. It never drops or changes columns.
A new one may block a large table for a while: look at the plan first.

New tables show a price as it was signed, 3192.43. Those of the first release show 18 decimals,
3192.430000000000000000. '--decimals signed' and '--decimals 18' change a table to the one or the other.
This writes the whole table, and nobody can use it in that time: nodes keep their prices and store them
afterwards. Start no pg_dump in that time: it would save an empty table. Look at the plan first.`,
		Example: `  GP_DATABASEURL=postgres://postgres:PASSWORD@localhost/gossip_price gossip-price migrate
  GP_NODEDATABASEURL=postgres://nodes:THEIRS@localhost/gossip_price gossip-price migrate
  gossip-price migrate --plan
  gossip-price migrate --decimals signed --plan`,
		Args: cobra.NoArgs,
	}
	database := c.Flags().String("database", "", "`URL` of the database as its owner; default GP_DATABASEURL")
	decimals := c.Flags().String("decimals", "", "change the table to another `FORM` of prices: signed or 18")
	plan := c.Flags().Bool("plan", false, "print the SQL and change nothing")
	asJSON := c.Flags().Bool("json", false, "one JSON object: the database, the SQL, and whether it was applied")
	c.RunE = func(c *cobra.Command, _ []string) error {
		cfg, err := config.LoadWithoutRoster()
		if err != nil {
			return err
		}
		flagged, err := cli.ParseDatabase("--database", *database)
		if err != nil {
			return err
		}
		cfg.DatabaseURL = cmp.Or(flagged, cfg.DatabaseURL)
		statements, err := migrate(c.Context(), env, cfg, input.Trim(*decimals), *plan)
		if err != nil {
			return err
		}
		noteDottedRole(env, statements)
		shown := config.RedactURL(cfg.StoreURL())
		if *asJSON {
			return json.NewEncoder(env.Stdout).Encode(struct {
				Database   string   `json:"database"`
				Statements []string `json:"statements"`
				Applied    bool     `json:"applied"`
			}{shown, statements, !*plan})
		}
		for _, s := range statements {
			if _, err := fmt.Fprintln(env.Stdout, s+";"); err != nil {
				return fmt.Errorf("write SQL: %w", err)
			}
		}
		if len(statements) == 0 { // which is no result
			fmt.Fprintln(env.Stderr, "up to date:", shown)
		}
		return nil
	}
	return c
}

var createsDottedRole = regexp.MustCompile(`^CREATE ROLE "[^"]*\.`)

// noteDottedRole warns of a new role that may be a pooler's ROLE.PROJECT. If the owner connects directly,
// migrate can't tell the suffix from the name.
func noteDottedRole(env *cli.Env, statements []string) {
	if slices.ContainsFunc(statements, createsDottedRole.MatchString) {
		fmt.Fprintln(env.Stderr, "the new role has a dot in its name: if your pooler wants users as ROLE.PROJECT, "+
			"run migrate with a GP_NODEDATABASEURL that has ROLE alone, or with both URLs through the pooler")
	}
}

// migrate applies or plans, and returns the statements, never nil. A statement that takes long is named on
// stderr.
func migrate(
	ctx context.Context, env *cli.Env, cfg config.Config, decimals string, plan bool,
) ([]string, error) {
	if _, embedded := config.EmbeddedStore(cfg.StoreURL()); embedded {
		return nil, errors.New("there is no database to migrate, for a file needs none: " +
			"set GP_DATABASEURL to that of its owner, postgres://USER:PASSWORD@HOST/DATABASE")
	}
	statements, err := migrations.Run(ctx, migrations.Options{
		DatabaseURL: cfg.StoreURL(),
		NodeURL:     cfg.NodeDatabaseURL,
		Decimals:    decimals,
		PlanOnly:    plan,
		Progress: func(statement string, running time.Duration) {
			fmt.Fprintf(env.Stderr, "running for %s: %.80s..\n", running.Round(time.Second), statement)
		},
	})
	return append([]string{}, statements...), err
}
