package node

import (
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/members"
)

// surveyNetwork tells members which peers can't take part at present, and returns all that is known of the
// network. connected are the members that this node is connected to.
func (c *common) surveyNetwork(connected []signing.Address) members.Network {
	c.members.SetForeign(c.foreignPeers())
	return c.members.Network(c.now(), connected)
}

// foreignPeers returns the peers of another protocol or network that the operator should hear of.
func (c *common) foreignPeers() (foreign []members.Foreign) {
	for _, err := range c.network.Foreign() {
		if c.policy.Open() && err.OtherNetwork() {
			continue // anybody can come, and be wrong
		}
		address := c.addresses.address(err.Peer)
		foreign = append(foreign, members.Foreign{
			Address:      address,
			Protocol:     err.Version,
			OtherNetwork: err.OtherNetwork(),
			Text:         err.About(address.Short()),
		})
	}
	return foreign
}
