package inspect

import (
	"context"
	"fmt"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/node/api"
)

// HealthcheckCommand returns the command healthcheck.
func HealthcheckCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "healthcheck",
		Short: "For containers: exit code 0 if the node answers, with --ready if it is ready",
		Example: `  gossip-price healthcheck --ready
  gossip-price healthcheck --url http://10.0.0.7:9000/readyz`,
		Args: cobra.NoArgs,
	}
	ready := c.Flags().Bool("ready", false, "ask /readyz: do prices reach their quorum, and are they stored?")
	target := cli.URLFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		path := "/healthz"
		if *ready {
			path = "/readyz"
		}
		if u, err := url.Parse(*target); err == nil && u.Host != "" && strings.Trim(u.Path, "/") != "" {
			path = "" // the URL has it
		}
		node, err := cli.Client(*target)
		if err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(c.Context(), askTimeout)
		defer cancel()
		answer := api.Readiness{Ready: true} // other answers leave it so
		if err := node.Get(ctx, path, nil, &answer); err != nil || answer.Ready {
			return err
		}
		names := make([]string, len(answer.Problems))
		for i := range names {
			names[i] = answer.Problems[i].Name
		}
		return fmt.Errorf("the node is not ready: %s", strings.Join(names, ", "))
	}
	return c
}
