package main

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/spf13/cobra"
)

func TestHelpFitsTheTerminalWidth(t *testing.T) {
	t.Parallel()
	root := new(program).root()
	root.InitDefaultHelpCmd()
	for commands := []*cobra.Command{root}; len(commands) > 0; commands = commands[1:] {
		c := commands[0]
		commands = append(commands, c.Commands()...)
		args := strings.Fields(c.CommandPath() + " --help")[1:]
		help := expect(t, 0, "Usage:\n  "+c.CommandPath(), "", "", args...)
		for line := range strings.SplitSeq(strings.ReplaceAll(help, "\t", "        "), "\n") {
			if width := utf8.RuneCountInString(line); width > helpWidth {
				t.Errorf("%s: help line is %d columns wide, want at most %d:\n%s", c.CommandPath(), width, helpWidth, line)
			}
		}
	}
}

func TestHelpShowsBooleanFlagsWithoutValues(t *testing.T) {
	t.Parallel()
	expect(t, 0, "      --json  ", "", "", "status", "--help")
	expect(t, 0, "      --json  ", "", "", "help", "status")
}
