package inspect

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/health/examine"
)

// DoctorCommand returns the command doctor.
func DoctorCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "doctor",
		Short: "Check settings, key, ports, clock, price source and database before the start",
		Long: `Check the settings of a node and all that they name, before it starts, and say what to do.
What can't be tried yet has the words "not tried".
The exit code is 0 if nothing fails; warnings don't count.`,
		Example: `  gossip-price doctor
  GP_DATABASEURL=postgres://nodes:THEIRS@db/gossip_price gossip-price doctor --json`,
		Args: cobra.NoArgs,
	}
	asJSON := c.Flags().Bool("json", false, "one JSON object a check, as /v1/checks has them")
	c.RunE = func(c *cobra.Command, _ []string) error {
		gossip.RouteLogs(slog.DiscardHandler) // libp2p logs an error when doctor closes its listener
		var checks []health.Check
		if cfg, err := config.Load(); err != nil {
			checks = []health.Check{examine.Invalid(err)}
		} else {
			checks = examine.Examine(c.Context(), cfg, time.Now)
		}
		if err := writeChecks(env.Stdout, checks, *asJSON); err != nil {
			return fmt.Errorf("write checks: %w", err)
		}
		if slices.ContainsFunc(checks, func(c health.Check) bool { return c.State == health.Failing }) {
			return errors.New("a check fails")
		}
		return nil
	}
	return c
}

// writeChecks writes a line for each check, and if all is not well what it means and what to do.
func writeChecks(out io.Writer, checks []health.Check, asJSON bool) error {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	for i := range checks {
		if asJSON {
			if err := encoder.Encode(&checks[i]); err != nil {
				return err
			}
			continue
		}
		c := &checks[i]
		state := string(c.State)
		if strings.HasPrefix(c.Detail, examine.NotTried) {
			state = "-"
		}
		fmt.Fprintf(&b, "%-8s %-18s %s\n", state, c.Name, c.Detail)
		for _, text := range []string{c.Meaning, c.Remedy} {
			if text != "" {
				fmt.Fprintf(&b, "%-27s %s\n", "", text)
			}
		}
	}
	_, err := io.WriteString(out, b.String())
	return err
}
