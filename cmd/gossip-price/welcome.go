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

// welcomeText follows the help, so it stays on the screen. Its argument is the name of the program.
const welcomeText = `
No node was started, because no GP_ variable is set.

Try a whole network on this machine:
  %[1]s devnet

Make the keys and settings for real nodes; the README.txt in the new folder says how to run them:
  %[1]s org new NAME

Run a node with the defaults. It listens on port 8000 of all interfaces, and anyone may sign:
  GP_LOGLEVEL=info %[1]s
`

// start runs the command line and returns the exit code. A newcomer who types only the name of the program
// gets the help instead of a node with a public listener.
func (p *program) start(args []string) int {
	if len(args) > 0 || hasSettings() || !p.isInteractive() {
		return p.runUntilSignal(args)
	}
	p.run(context.Background(), []string{"--help"})
	fmt.Fprintf(p.Stdout, welcomeText, cli.CalledAs())
	return exitUsage // a script that wanted a node must not see a success
}

// hasSettings reports whether any GP_ variable is set. An empty or misspelt one also asks for a node.
func hasSettings() bool {
	return slices.ContainsFunc(os.Environ(), func(entry string) bool { return strings.HasPrefix(entry, "GP_") })
}

// isInteractive reports whether a person waits for this process at a terminal.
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
