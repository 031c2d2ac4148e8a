package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// helpWidth is the maximum width of help output, in columns.
const helpWidth = 80

// fitHelp keeps the help that cobra generates within helpWidth. Flag descriptions are wrapped here for all
// commands. Each command wraps its own Long and Example text.
func fitHelp(root *cobra.Command) {
	root.SetUsageTemplate(strings.NewReplacer(
		".FlagUsages", fmt.Sprint(".FlagUsagesWrapped ", helpWidth),
		"for more information about a command.", "for help on a command.",
	).Replace(root.UsageTemplate()))
	printUsage := root.UsageFunc()
	root.SetUsageFunc(func(c *cobra.Command) error {
		c.Flags().VisitAll(hideBoolValues)
		return printUsage(c)
	})

	// Cobra's instructions for these shells are too wide.
	for shell, instructions := range map[string]string{
		"bash": bashCompletionHelp, "fish": fishCompletionHelp, "zsh": zshCompletionHelp,
	} {
		c, _, _ := root.Find([]string{"completion", shell})
		c.Long = instructions
	}
}

// hideBoolValues makes the help show --json instead of --json[=true|false]. pflag adds that suffix if the value
// has an IsBoolFlag method.
func hideBoolValues(f *pflag.Flag) {
	if f.Value.Type() == "bool" {
		f.Value = struct{ pflag.Value }{f.Value}
	}
}

const bashCompletionHelp = `Generate the autocompletion script for bash. It requires the bash-completion
package.

To load completions in the current shell:

  source <(gossip-price completion bash)

To load them in every new shell (on macOS, use $(brew --prefix)/etc for /etc):

  gossip-price completion bash > /etc/bash_completion.d/gossip-price`

const fishCompletionHelp = `Generate the autocompletion script for fish.

To load completions in the current shell:

  gossip-price completion fish | source

To load them in every new shell:

  gossip-price completion fish > ~/.config/fish/completions/gossip-price.fish`

const zshCompletionHelp = `Generate the autocompletion script for zsh. It requires completion to be enabled
in ~/.zshrc, with 'autoload -U compinit; compinit'.

To load completions in the current shell:

  source <(gossip-price completion zsh)

To load them in every new shell:

  gossip-price completion zsh > "${fpath[1]}/_gossip-price"`
