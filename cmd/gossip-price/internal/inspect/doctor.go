package inspect

import (
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/doctor"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/org/consortium"
)

// DoctorCommand returns the doctor command.
func DoctorCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check a node's settings and environment before starting it",
		Long: `Check a node's settings, key, ports, clock, price sources, bootstrap nodes and
database, and suggest a fix for each problem. You can run doctor before the
first start or while the node is running. Checks that cannot run yet are
reported as skipped. The output ends with whatever needs attention.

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
			checks = []health.Check{doctor.Invalid(err)}
		} else {
			checks = doctor.Examine(c.Context(), cfg, time.Now)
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

// writeChecks writes each check as JSON or as text.
func writeChecks(out io.Writer, checks []health.Check, asJSON bool) error {
	if asJSON {
		for i := range checks {
			if err := json.NewEncoder(out).Encode(&checks[i]); err != nil {
				return err
			}
		}
		return nil
	}
	_, err := io.WriteString(out, formatChecks(checks))
	return err
}

// formatChecks ends with the problems, so that they stay on the screen. A problem's background is listed with
// the checks that passed.
func formatChecks(checks []health.Check) string {
	const skipped health.State = "skipped" // display only: in JSON, these checks are ok
	var b strings.Builder
	writeRow := func(state health.State, name, text string) {
		if text != "" {
			fmt.Fprintf(&b, "%-8s %-18s %s\n", state, name, strings.ReplaceAll(text, "\n", fmt.Sprintf("\n%-28s", "")))
		}
	}
	counts := map[health.State]int{}
	for _, c := range checks {
		switch {
		case c.State != health.OK:
			writeRow("", c.Name, strings.TrimSpace(c.Background))
		case c.Skipped:
			c.State = skipped
			writeRow(skipped, c.Name, strings.TrimPrefix(c.Detail, doctor.NotTried))
		default:
			writeRow(health.OK, c.Name, c.Detail)
		}
		counts[c.State]++
	}
	groups := health.GroupByCause(checks)
	if len(groups) > 0 && b.Len() > 0 {
		b.WriteString("\nNeeds attention:\n")
	}
	for _, c := range failingLast(groups) {
		writeRow(c.State, c.Name, strings.TrimSuffix(c.Detail, c.Background))
		writeRow("", "", c.Remedy)
	}
	fmt.Fprintf(&b, "\n%d ok, %s, %d failing, %d skipped\n",
		counts[health.OK], global.Plural(counts[health.Warning], "warning"), counts[health.Failing], counts[skipped])
	return b.String()
}

// failingLast joins the groups, with those that have a failing check behind the others.
func failingLast(groups [][]health.Check) []health.Check {
	var warnings, failing []health.Check
	for _, group := range groups {
		if slices.ContainsFunc(group, func(c health.Check) bool { return c.State == health.Failing }) {
			failing = append(failing, group...)
		} else {
			warnings = append(warnings, group...)
		}
	}
	return append(warnings, failing...)
}
