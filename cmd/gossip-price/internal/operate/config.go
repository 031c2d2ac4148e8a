package operate

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org/consortium"
)

// ConfigCommand returns the config command.
func ConfigCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "config",
		Short: "Validate and print the effective settings",
		Long: `Print the effective value of every GP_* setting, with secrets redacted. If any
settings are invalid, list the errors and exit with code 1.`,
		Example: `  GP_FETCHPRICEINTERVAL=30s gossip-price config
  gossip-price config --explain`,
		Args: cobra.NoArgs,
	}
	asJSON := c.Flags().Bool("json", false, "print as a JSON object")
	explain := c.Flags().Bool("explain", false, "include a description of each setting")
	c.RunE = func(*cobra.Command, []string) error {
		fmt.Fprint(env.Stderr, consortium.NotLoaded())
		cfg, err := config.Load()
		if err != nil {
			return err
		}
		for _, warning := range cfg.Warnings() {
			fmt.Fprintln(env.Stderr, "warning:", warning)
		}
		if *asJSON {
			values := make(map[string]string)
			for _, s := range cfg.Values() {
				values[s.Name] = s.Value
				if s.File != "" {
					values[s.Name+config.FileSuffix] = s.File
				}
			}
			return json.NewEncoder(env.Stdout).Encode(values)
		}
		var text strings.Builder
		var lines [][]string
		for _, s := range cfg.Values() {
			lines = append(lines, []string{s.Name, withUnit(s)})
			if s.File != "" {
				lines = append(lines, []string{s.Name + config.FileSuffix, s.File})
			}
			if *explain { // print each setting separately, below its description
				fmt.Fprintf(&text, "# %s\n%s", s.Description, cli.Table(lines))
				lines = nil
			}
		}
		text.WriteString(cli.Table(lines))
		_, err = io.WriteString(env.Stdout, text.String())
		return err
	}
	return c
}

// withUnit returns a setting's value, and adds the unit to a duration that was given as a number of seconds.
func withUnit(s config.Setting) string {
	_, err := time.ParseDuration(s.Default) // every duration has a default
	if isNumber := strings.Trim(s.Value, "+.0123456789") == ""; err == nil && isNumber {
		return s.Value + "s"
	}
	return s.Value
}
