package inspect

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/api"
)

// HealthcheckCommand returns the healthcheck command.
func HealthcheckCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "healthcheck",
		Short: "Probe a running node, for container health checks",
		Long: `Exit with code 0 if the node responds, and 1 otherwise. With --ready, the node
must also be ready: prices are reaching quorum and being stored.`,
		Example: `  gossip-price healthcheck --ready
  gossip-price healthcheck --url http://10.0.0.7:9000/readyz`,
		Args: cobra.NoArgs,
	}
	ready := c.Flags().Bool("ready", false, "probe /readyz instead of /healthz")
	target := cli.URLFlag(c)
	var delay time.Duration // the Kubernetes manifest's preStop hook uses this, because the image has no sleep command
	cli.DurationFlag(c.Flags(), &delay, "delay", 0, "wait for `DURATION` before probing, as in a preStop hook")
	c.RunE = func(c *cobra.Command, _ []string) error {
		path := "/healthz"
		if *ready {
			path = "/readyz"
		}
		if u, err := url.Parse(*target); err == nil && u.Host != "" && strings.Trim(u.Path, "/") != "" {
			path = "" // the URL already includes a path
		}
		node, err := cli.Client(*target)
		if err != nil {
			return err
		}
		if !global.Wait(c.Context(), delay) {
			return c.Context().Err()
		}
		ctx, cancel := context.WithTimeout(c.Context(), requestTimeout)
		defer cancel()
		response := api.Readiness{Ready: true} // stays true unless the response is from /readyz
		if err := node.Get(ctx, path, nil, &response); err != nil || response.Ready {
			return err
		}
		names := make([]string, len(response.Problems))
		for i := range names {
			names[i] = response.Problems[i].Name
		}
		return fmt.Errorf("node is not ready: %s", strings.Join(names, ", "))
	}
	return c
}
