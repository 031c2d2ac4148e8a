package inspect

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/consortium"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/health/examine"
)

// DoctorCommand returns the doctor command.
func DoctorCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check a node's settings and environment before starting it",
		Long: `Check a node's settings, key, ports, clock, price sources, bootstrap nodes and
database, and suggest a fix for each problem. You can run doctor before the
first start or while the node is running. Checks that cannot run yet are
reported as skipped.

Exits with code 1 if any check is failing. Warnings don't affect the exit code.`,
		Example: `  gossip-price doctor
  GP_DATABASEURL=postgres://USER:PASSWORD@db/prices gossip-price doctor --json`,
		Args: cobra.NoArgs,
	}
	asJSON := c.Flags().Bool("json", false, "print one JSON object per check, in the format of /v1/checks")
	c.RunE = func(c *cobra.Command, _ []string) error {
		gossip.RouteLogs(slog.DiscardHandler) // libp2p logs an error when doctor closes its listener
		fmt.Fprint(env.Stderr, consortium.NotLoaded())
		var checks []health.Check
		if cfg, err := config.Load(); err != nil {
			checks = []health.Check{examine.Invalid(err)}
		} else {
			checks = examine.Examine(c.Context(), cfg, time.Now)
		}
		if err := writeChecks(env.Stdout, checks, *asJSON); err != nil {
			return fmt.Errorf("write checks: %w", err)
		}
		var failing []string
		for i := range checks {
			if checks[i].State == health.Failing {
				failing = append(failing, checks[i].Name)
			}
		}
		if len(failing) > 0 {
			return fmt.Errorf("%s failing: %s", global.Plural(len(failing), "check"), strings.Join(failing, ", "))
		}
		return nil
	}
	return c
}

// writeChecks writes each check as JSON, or as a line of text followed by its remedy.
func writeChecks(out io.Writer, checks []health.Check, asJSON bool) error {
	if asJSON {
		for i := range checks {
			if err := json.NewEncoder(out).Encode(&checks[i]); err != nil {
				return err
			}
		}
		return nil
	}
	const skipped health.State = "skipped" // display only: in JSON, these checks are ok
	var b strings.Builder
	indent := strings.NewReplacer("\n", fmt.Sprintf("\n%-28s", ""))
	counts := map[health.State]int{}
	for i := range checks {
		c := &checks[i]
		state := c.State
		detail, isSkipped := strings.CutPrefix(c.Detail, examine.NotTried)
		if isSkipped {
			state = skipped
		}
		counts[state]++
		fmt.Fprintf(&b, "%-8s %-18s %s\n", state, c.Name, indent.Replace(detail))
		if c.Remedy != "" {
			fmt.Fprintf(&b, "%-27s %s\n", "", indent.Replace(c.Remedy))
		}
	}
	fmt.Fprintf(&b, "\n%d ok, %s, %d failing, %d skipped\n",
		counts[health.OK], global.Plural(counts[health.Warning], "warning"), counts[health.Failing], counts[skipped])
	_, err := io.WriteString(out, b.String())
	return err
}
