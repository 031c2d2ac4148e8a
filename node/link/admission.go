package link

import (
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

// admission returns the connection filter. It admits current and future members, bootstrap nodes and
// explicitly allowed peers. In an open network it returns nil, which admits everyone.
func admission(env environment.Env) func(peer.ID) bool {
	if env.Policy.Open() {
		return nil
	}
	addresses := NewAddressCache()
	return func(id peer.ID) bool {
		now := env.Now()
		isPeer := func(info peer.AddrInfo) bool { return info.ID == id }
		return env.Policy.Admits(addresses.Of(id), now) || slices.Contains(env.Config.AllowedPeers, id) ||
			slices.ContainsFunc(env.Config.BootstrapAddr, isPeer) &&
				slices.ContainsFunc(bootstrapNodes(env.Config.BootstrapAddr, &env.Policy, now, addresses.Of), isPeer)
	}
}

// AllowPublic returns the filter for peers at public addresses, or nil if a roster or a network key already keeps
// outsiders from signing. Otherwise only the peers that the operator vouches for may have such an address.
func AllowPublic(cfg config.Config) func(peer.ID) bool {
	hasRoster := len(cfg.Signers) > 0 || cfg.SignersFile != "" || cfg.Roster != nil
	if hasRoster || cfg.NetworkKey != nil {
		return nil
	}
	return func(id peer.ID) bool {
		// GP_BOOTSTRAPADDR alone vouches for nobody, because it is also set on a network that anyone can join.
		isBootstrap := slices.ContainsFunc(cfg.BootstrapAddr, func(info peer.AddrInfo) bool { return info.ID == id })
		return slices.Contains(cfg.AllowedPeers, id) || isBootstrap && len(cfg.AllowedPeers) > 0
	}
}

// BootstrapNodes returns the entries of GP_BOOTSTRAPADDR that a node uses. Where members serve as bootstrap
// nodes, former members are dropped, so that removing one from the roster disconnects it without a restart.
func BootstrapNodes(listed []peer.AddrInfo, policy consensus.Policy, now time.Time) (used []peer.AddrInfo) {
	return bootstrapNodes(listed, &policy, now, addressOf)
}

func bootstrapNodes(
	listed []peer.AddrInfo, policy *consensus.Policy, now time.Time, addressOf func(peer.ID) signing.Address,
) (used []peer.AddrInfo) {
	hasMember := false
	for _, info := range listed {
		address := addressOf(info.ID)
		hasMember = hasMember || policy.Admits(address, now)
		if policy.LeaveRound(address, now) == 0 {
			used = append(used, info)
		}
	}
	if !hasMember {
		return slices.Clone(listed)
	}
	return used
}
