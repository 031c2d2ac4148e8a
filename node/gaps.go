package node

import (
	"cmp"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/internal/catchup"
	"github.com/gossip-price/gossip-price/node/internal/gaps"
)

func newGapFinder(self identity, s stores, peers *catchup.Syncer) *gaps.Finder {
	return gaps.New(gaps.Config{
		Policy:      self.policy,
		Archive:     self.cfg.Archive,
		Path:        filepath.Join(self.cfg.DataDir, self.cfg.Network+".gaps.json"),
		Journal:     s.journal,
		Prices:      s.prices,
		Now:         self.now,
		Log:         self.log,
		FirstSigned: peers.FirstSigned,
		Command:     func(since consensus.Round) string { return mirrorCommand(&self.cfg, since) },
	})
}

// describeGaps returns the periods that the database is missing, and the command that fills them all.
func (n *Node) describeGaps() (periods []string, command string) {
	found := n.gaps.Gaps()
	if len(found) == 0 {
		return nil, ""
	}
	for _, gap := range found {
		after, before := global.RFC3339(gap.After.Start()), global.RFC3339(gap.Before.Start())
		periods = append(periods, fmt.Sprintf("between %s and %s", after, before))
	}
	return periods, mirrorCommand(&n.cfg, found[0].After)
}

// mirrorCommand returns the command that copies prices into the node's database. A node doesn't know its peers' API
// addresses, so that is a placeholder. A Postgres URL is a secret, and the command reads it from GP_DATABASEURL.
func mirrorCommand(cfg *config.Config, since consensus.Round) string {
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

var plainPath = regexp.MustCompile(`^[\w./-]+$`)

// shellPath returns a path in a form that works in a shell, in any directory.
func shellPath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil {
		path = absolute
	}
	if plainPath.MatchString(path) {
		return path
	}
	return "'" + strings.ReplaceAll(path, "'", `'\''`) + "'"
}
