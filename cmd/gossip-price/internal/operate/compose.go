package operate

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/node/org/compose"
)

// ComposeCommand returns the compose command. It is hidden, because users never type it.
func ComposeCommand(env *cli.Env) *cobra.Command {
	const root compose.Volumes = "/"
	setup := &cobra.Command{
		Use:   "setup",
		Short: "Generate missing keys and passwords, and update the roster",
		Args:  cobra.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return root.SetUp(env.Stderr, time.Now()) },
	}
	migrate := MigrateCommand(env)
	migrate.Short = "Migrate the database of a cluster that has been set up"
	migrate.PreRunE = func(*cobra.Command, []string) error { return root.CheckMigration() }
	node := &cobra.Command{
		Use:   "node",
		Short: "Wait for the generated files, and run a node",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return root.RunNode(c.Context(), env.Stderr) },
	}
	c := &cobra.Command{Use: "compose", Short: "Steps of the repository's docker-compose.yaml", Hidden: true}
	c.AddCommand(setup, migrate, node)
	return c
}
