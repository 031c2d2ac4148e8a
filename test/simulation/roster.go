package simulation

import (
	"os"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	nodekey "github.com/gossip-price/gossip-price/node/key"
)

// SetRoster sets the authoritative roster, which the audit uses to verify rows. It is not given to any node.
func (n *Network) SetRoster(text string) {
	n.T.Helper()
	var err error
	n.Settings.Roster, err = roster.Parse(strings.NewReader(text), n.Settings.MinimumSignerCount)
	n.check(err)
}

// Signer returns the node's address. It works before the node has started.
func (n *Node) Signer() signing.Address { return n.key.Address() }

// CopyRoster writes the node's roster file, which the node uses as GP_SIGNERS from its next start.
func (n *Node) CopyRoster(text string) {
	n.network.T.Helper()
	n.rosterFile = n.Folder() + "-roster.txt"
	n.network.check(os.WriteFile(n.rosterFile, []byte(text), 0o600))
}

// admission returns the connection filter for a node with a roster file, or nil if it has none. The
// simulation has to supply the filter, because a node can't install one on a host that is passed in.
func (n *Node) admission() func(peer.ID) bool {
	if n.rosterFile == "" {
		return nil
	}
	return func(id peer.ID) bool {
		policy := n.policy.Load()
		address, err := nodekey.PeerAddress(id)
		return policy != nil && err == nil && policy.Admits(address, n.Now())
	}
}
