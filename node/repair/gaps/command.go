package gaps

import (
	"cmp"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/internal/shell"
)

// MirrorCommand returns the command that copies prices into the node's database. A node doesn't know its peers' API
// addresses, so that is a placeholder. A Postgres URL is a secret, and the command reads it from GP_DATABASEURL.
func MirrorCommand(cfg *config.Config, since consensus.Round) string {
	var addresses []string
	for _, signer := range cfg.Signers {
		addresses = append(addresses, signer.String())
	}
	signers := cmp.Or(strings.Join(addresses, ","), "TRUSTED_ADDRESSES") // an open network has no members
	if cfg.SignersFile != "" {
		signers = shellPath(cfg.SignersFile)
	}
	command := fmt.Sprintf("gossip-price mirror --from PEER_URL --signers %s --quorum %d --network %s --since %s",
		signers, cfg.MinimumSignerCount, cfg.Network, global.RFC3339(since.Start()))
	if file, ok := config.EmbeddedStore(cfg.StoreURL()); ok {
		command += " --database sqlite:" + shellPath(file)
	}
	return command
}

// shellPath returns a path in a form that works in a shell, in any directory.
func shellPath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	return shell.Quote(path)
}
