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
		RunE:  func(c *cobra.Command, _ []string) error { return root.SetUp(c.Context(), env.Stderr, time.Now()) },
	}
	handover := &cobra.Command{
		Use:   "handover",
		Short: "Write the first roster once the nodes have stopped",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return root.HandOver(c.Context(), env.Stderr) },
	}
	migrate := MigrateCommand(env)
	migrate.Short = "Replace the database's published passwords, and migrate it"
	migrate.PreRunE = func(c *cobra.Command, _ []string) error { return root.PrepareMigration(c.Context(), env.Stderr) }
	node := &cobra.Command{
		Use:   "node",
		Short: "Wait for the generated files, and run a node",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return root.RunNode(c.Context(), env.Stderr) },
	}
	c := &cobra.Command{Use: "compose", Short: "Steps of the repository's docker-compose.yaml", Hidden: true}
	c.AddCommand(setup, handover, migrate, node)
	return c
}
