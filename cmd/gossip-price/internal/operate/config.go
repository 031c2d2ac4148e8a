package operate

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/global/config"
)

// ConfigCommand returns the command config.
func ConfigCommand(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "config",
		Short: "Show the settings in force, without secrets",
		Long: "Show the settings in force, without secrets. If some are wrong, all of them are named, and the exit " +
			"code is 1.",
		Example: `  GP_FETCHPRICEINTERVAL=30s gossip-price config
  gossip-price config --explain     # what each setting is`,
		Args: cobra.NoArgs,
	}
	asJSON := c.Flags().Bool("json", false, "one JSON object of names and values")
	explain := c.Flags().Bool("explain", false, "with the meaning of each setting")
	c.RunE = func(*cobra.Command, []string) error {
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
			lines = append(lines, []string{s.Name, s.Value})
			if s.File != "" {
				lines = append(lines, []string{s.Name + config.FileSuffix, s.File})
			}
			if *explain { // each setting is a table of its own, below its description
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
