// Package operate implements the commands that set up and maintain a network: org, keygen, migrate, config and
// compose. It may use package cli and the libraries that do the work, and itself only parses flags and prints.
package operate

import (
	"fmt"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
)

// parsePathFlags parses, in place, the flags that are set and contain the path to a key file or directory. They
// are not pflag.Values, because pflag would echo a private key that was passed by mistake instead of the path.
func parsePathFlags(flags map[string]*string) error {
	for flag, text := range flags {
		if *text == "" {
			continue
		}
		path, err := input.Path(*text)
		if err != nil {
			return fmt.Errorf("%s %q: %w", flag, roster.HideKeys(*text), err)
		}
		*text = path
	}
	return nil
}
