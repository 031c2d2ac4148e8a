package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/term"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
)

// welcomeText is printed after the help, so that it stays on screen. Its argument is the program name.
const welcomeText = `
No node was started, because no GP_* variable is set.

Try a complete network on this machine:
  %[1]s devnet

Generate keys and settings for your own network, then follow NAME/README.txt:
  %[1]s org new NAME

Run a node with the defaults (port 8000 on all interfaces; anyone may sign):
  GP_LOGLEVEL=info %[1]s
`

// start runs the CLI and returns the exit code. A new user who types only the program name gets the help
// instead of a node with a public listener.
func (p *program) start(args []string) int {
	if len(args) > 0 || hasSettings() || !p.isInteractive() {
		return p.runUntilSignal(args)
	}
	p.run(context.Background(), []string{"--help"})
	fmt.Fprintf(p.Stdout, welcomeText, cli.CalledAs())
	return exitUsage // a script that expected a node must not see success
}

// hasSettings reports whether any GP_ variable is set. Even an empty or misspelled one shows that the user
// meant to run a node.
func hasSettings() bool {
	return slices.ContainsFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "GP_") })
}

// isInteractive reports whether the process was started by a user, in the foreground of a terminal.
func (p *program) isInteractive() bool {
	onTerminal := p.Terminal && p.LogTerminal && term.IsTerminal(int(os.Stdin.Fd()))
	return onTerminal && isForeground() && !isService()
}

// isService reports whether this is the main process of a container or of a systemd unit. Both can have a
// terminal.
func isService() bool {
	pid := os.Getpid()
	return pid == 1 || os.Getenv("SYSTEMD_EXEC_PID") == strconv.Itoa(pid)
}
