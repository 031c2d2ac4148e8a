// Package operate implements the commands that set up and maintain a network: org, keygen, migrate and config.
package operate

import (
	"fmt"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

// parsePathFlag reads a flag that says where keys are. An error of pflag would show a key that was given in
// its place.
func parsePathFlag(flag, text string) (string, error) {
	path, err := input.Path(text)
	if err != nil {
		return "", fmt.Errorf("%s %q: %w", flag, roster.HideKeys(text), err)
	}
	return path, nil
}
