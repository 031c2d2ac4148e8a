// Package compose implements the steps that the repository's docker-compose.yaml runs, so that each cluster has keys
// and passwords of its own. They are part of the binary because the image has no shell.
package compose

import (
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/operate"
)

// Command returns the compose command. It is hidden, because users never type it.
func Command(env *cli.Env) *cobra.Command {
	const root volumes = "/"
	setup := &cobra.Command{
		Use:   "setup",
		Short: "Generate missing keys and passwords, and update the roster",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return root.setUp(c.Context(), env.Stderr, time.Now()) },
	}
	handover := &cobra.Command{
		Use:   "handover",
		Short: "Write the first roster once the nodes have stopped",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return root.handOver(c.Context(), env.Stderr) },
	}
	migrate := operate.MigrateCommand(env)
	migrate.Short = "Replace the database's published passwords, and migrate it"
	migrate.PreRunE = func(c *cobra.Command, _ []string) error { return root.prepareMigration(c.Context(), env.Stderr) }
	node := &cobra.Command{
		Use:   "node",
		Short: "Wait for the generated files, and run a node",
		Args:  cobra.NoArgs,
		RunE:  func(c *cobra.Command, _ []string) error { return root.runNode(c.Context(), env.Stderr) },
	}
	c := &cobra.Command{Use: "compose", Short: "Steps of the repository's docker-compose.yaml", Hidden: true}
	c.AddCommand(setup, handover, migrate, node)
	return c
}

// volumes is the directory under which docker-compose.yaml mounts the volumes. Each service mounts only those that it
// may read.
type volumes string

func (v volumes) path(names ...string) string {
	return filepath.Join(string(v), filepath.Join(names...))
}

func (v volumes) roster() string              { return v.path("cluster", "roster.txt") }
func (v volumes) bootstrapAddr() string       { return v.path("cluster", "bootstrap.txt") }
func (v volumes) key(service string) string   { return v.path("nodes", service, "node.key") }
func (v volumes) password(user string) string { return v.path("passwords", user, "password") }
func (v volumes) passfile(user string) string { return v.path("passwords", user, "pgpass") }
