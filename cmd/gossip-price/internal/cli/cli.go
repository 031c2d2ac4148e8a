// Package cli contains the code shared by commands: I/O streams and logging, flag types and list output. It may use any
// library package, and only commands may use it.
package cli

import (
	"io"
	"os"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/devnet"
)

// Env holds a command's I/O streams and version. Commands keep the pointer and read its fields when they run,
// because main may replace Stdout after parsing the arguments.
type Env struct {
	Stdin          io.Reader
	Stdout, Stderr io.Writer // control characters are escaped
	Screen         io.Writer // raw stdout, for terminal control sequences
	Terminal       bool      // stdout is a terminal
	LogTerminal    bool      // stderr is a terminal
	Version        string    // program version
}

// CalledAs returns the command that invokes this program, for use in suggested command lines.
func CalledAs() string {
	path, err := os.Executable()
	if err == nil && strings.Contains(path, "go-build") {
		return "go run ./cmd/gossip-price"
	}
	return devnet.ShellWord(os.Args[0])
}

// IsSet reports whether an environment variable has a non-empty value.
func IsSet(name string) bool { return input.Trim(os.Getenv(name)) != "" }
