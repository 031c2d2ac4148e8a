package inspect_test

import (
	"context"
	"io"
	"log/slog"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/inspect"
	"github.com/gossip-price/gossip-price/node/api"
)

// withAPI serves a node's API only while use runs, because virtual time stops while a socket is open.
func withAPI(t *testing.T, node api.Checker, use func(url string)) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	server, err := api.Listen(ctx, api.Options{Addr: "127.0.0.1:0", Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	server.Attach(node)
	stopped := make(chan error, 1)
	go func() { stopped <- server.Run(ctx) }()
	use("http://" + server.Addr())
	cancel()
	must(t, <-stopped)
}

// runCommand returns a command's output, followed by its error message.
func runCommand(ctx context.Context, line string) string {
	var out strings.Builder
	env := &cli.Env{Stdout: &out, Stderr: &out, Screen: io.Discard}
	root := &cobra.Command{SilenceUsage: true}
	root.AddCommand(inspect.StatusCommand(env), inspect.WhyCommand(env))
	root.SetArgs(strings.Fields(line))
	root.SetErr(&out)
	_ = root.ExecuteContext(ctx) // status fails if the node is not ready
	return out.String()
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
