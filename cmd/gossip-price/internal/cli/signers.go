package cli

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

// QuorumFlag defines the --quorum flag of a command that verifies prices. Its value is 0 unless the user states one.
func QuorumFlag(f *pflag.FlagSet, value *int) {
	parse := func(text string) (int, error) { return input.Int(text, 1, roster.MaxQuorum) }
	f.Var(parsedFlag[int]{value, "int", parse}, "quorum",
		"require at least `N` trusted signatures (default: the roster's quorum, or 3 for up to four members)")
}

// ReadSigners reads a comma-separated list of addresses or a roster file. Unlike roster.Open, it accepts a
// pipe, and a roster whose members have all left.
func ReadSigners(listOrPath string, quorum int) (*roster.Roster, error) {
	if roster.IsList(listOrPath) { // each item becomes a line, so it can have its own dates
		return roster.Parse(strings.NewReader(strings.ReplaceAll(listOrPath, ",", "\n")), quorum)
	}
	file, err := os.Open(listOrPath)
	if err != nil {
		return nil, errors.New(roster.HideKeys(err.Error())) // a key without 0x looks like a path
	}
	defer func() { _ = file.Close() }()
	return roster.Parse(file, quorum)
}

// SignersError attributes an error from reading a roster to the --signers flag.
func SignersError(err error) error {
	if errors.Is(err, roster.ErrNoQuorum) {
		return fmt.Errorf("--signers: %w, or with --quorum", err)
	}
	return fmt.Errorf("--signers: %w", err)
}

// CheckQuorumFlag returns an error if the roster would require fewer signatures than --quorum asks for, or if
// its members have outgrown a quorum that nobody chose.
func CheckQuorumFlag(signers *roster.Roster, quorum int) error {
	if err := signers.CheckOverride(quorum); err != nil {
		return fmt.Errorf("--quorum %d: %w: remove the flag, or raise the quorum in your copy of the roster", quorum, err)
	}
	return signers.CheckGenerated()
}
