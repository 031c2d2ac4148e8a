package simulation

import (
	"os"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node"
)

// SetRoster makes a text the true roster, by which the audit checks rows. No node gets it.
func (n *Network) SetRoster(text string) {
	n.T.Helper()
	var err error
	n.Settings.Roster, err = roster.Parse(strings.NewReader(text), n.Settings.MinimumSignerCount)
	n.check(err)
}

// Signer returns the node's address, also before its first start.
func (n *Node) Signer() signing.Address { return n.key.Address() }

// CopyRoster writes the node's roster file. From its next start on, GP_SIGNERS names that file.
func (n *Node) CopyRoster(text string) {
	n.network.T.Helper()
	n.rosterFile = n.Folder() + "-roster.txt"
	n.network.check(os.WriteFile(n.rosterFile, []byte(text), 0o600))
}

// admission returns who may connect to a node with a roster file. A node can't set that on a host that it was
// given.
func (n *Node) admission() func(peer.ID) bool {
	if n.rosterFile == "" {
		return nil
	}
	return func(id peer.ID) bool {
		policy := n.policy.Load()
		address, err := node.PeerAddress(id)
		return policy != nil && err == nil && policy.Admits(address, n.Now())
	}
}
