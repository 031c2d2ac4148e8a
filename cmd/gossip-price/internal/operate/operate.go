// Package operate implements the commands that set up and maintain a network: org, keygen, migrate and config.
package operate

import (
	"fmt"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

// parsePathFlag parses a flag that holds the path to a key file or directory. It is not a pflag.Value,
// because pflag would echo a private key that was passed by mistake instead of the path.
func parsePathFlag(flag, text string) (string, error) {
	path, err := input.Path(text)
	if err != nil {
		return "", fmt.Errorf("%s %q: %w", flag, roster.HideKeys(text), err)
	}
	return path, nil
}
