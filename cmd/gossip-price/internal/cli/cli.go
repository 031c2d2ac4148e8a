// Package cli has what the commands share: their streams and logger, flag types, the list writer, and the
// choice between reading from a node and from a database.
package cli

import (
	"io"
	"os"
	"strings"

	"github.com/gossip-price/gossip-price/node/devnet"
)

// Env is the process as a command sees it. Commands keep the pointer and read its fields when they run,
// because main may replace Stdout after it has parsed the arguments.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer // these escape control characters
	Screen         io.Writer // stdout without that escaping
	Terminal       bool      // stdout is a terminal
	LogTerminal    bool      // stderr is a terminal
	Version        string    // of the program
}

// CalledAs returns how the user can call this program again.
func CalledAs() string {
	path, err := os.Executable()
	if err == nil && strings.Contains(path, "go-build") {
		return "go run ./cmd/gossip-price"
	}
	return devnet.ShellWord(os.Args[0])
}
