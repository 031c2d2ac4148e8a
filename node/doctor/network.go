package doctor

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"

	"github.com/libp2p/go-libp2p/core/crypto"
	"github.com/libp2p/go-libp2p/core/host"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"
	manet "github.com/multiformats/go-multiaddr/net"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/link"
)

// checkNetwork opens the node's ports and connects to the bootstrap nodes.
func (e *examination) checkNetwork(ctx context.Context) []health.Check {
	if e.running != nil { // two hosts with one key would disconnect each other
		return passed("ports", "in use by the running node")
	}
	identity := e.identity
	if e.keyErr != nil { // a temporary key tests everything except admission
		var err error
		identity, _, err = crypto.GenerateSecp256k1Key(rand.Reader)
		if err != nil {
			return failed("ports", err)
		}
	}
	ports, own := e.checkPorts(ctx, identity)
	// Members may serve as each other's bootstrap nodes, with one list for all.
	isSelf := func(info peer.AddrInfo) bool { return info.ID.MatchesPrivateKey(identity) }
	policy := node.Policy(e.cfg)
	others := slices.DeleteFunc(link.BootstrapNodes(e.cfg.BootstrapAddr, policy, e.now()), isSelf)
	if e.cfg.Bootstrap || len(e.cfg.BootstrapAddr) == 0 {
		return append(ports, checkAnnounced(own, nil)...)
	}
	if len(others) == 0 {
		return slices.Concat(ports, passed("bootstrap", "this node is the only bootstrap node"), checkAnnounced(own, nil))
	}
	h, err := gossip.NewHost(gossip.HostConfig{ // needs no port
		Key:         identity,
		NetworkKey:  e.cfg.NetworkKey,
		AllowPublic: link.AllowPublic(e.cfg),
	})
	if err != nil {
		return append(ports, failed("bootstrap", err)...)
	}
	defer func() { _ = h.Close() }()
	probes := probeBootstrapNodes(ctx, h, others, e.cfg.Network)
	return slices.Concat(ports, checkBootstrap(probes, e.keyErr == nil, policy.Members().Names()), checkAnnounced(own, probes))
}

// probe is the result of connecting to one bootstrap node.
type probe struct {
	id     peer.ID
	seenAt multiaddr.Multiaddr // this node's address as the bootstrap node sees it; nil if unknown
	err    error
}

// probeBootstrapNodes connects to the bootstrap nodes concurrently.
func probeBootstrapNodes(ctx context.Context, h host.Host, nodes []peer.AddrInfo, network string) []probe {
	probes := make([]probe, len(nodes))
	var all sync.WaitGroup
	for i, info := range nodes {
		all.Go(func() {
			seenAt, err := gossip.Probe(ctx, h, info, network)
			probes[i] = probe{id: info.ID, seenAt: seenAt, err: err}
		})
	}
	all.Wait()
	return probes
}

// checkBootstrap fails if no bootstrap node accepts this node, and warns if only some do. If the probes used
// a temporary key, being rejected as a non-member is expected.
func checkBootstrap(probes []probe, ownKey bool, names roster.Names) []health.Check {
	var failures, remedies []string
	for _, p := range probes {
		isExpected := !ownKey && errors.Is(p.err, gossip.ErrDropped)
		if p.err != nil && !isExpected {
			address, _ := nodekey.PeerAddress(p.id) // zero if it has none
			reason, remedy := explainFailure(p.err, names.Label(address))
			failures = append(failures, fmt.Sprintf("%s: %s", cmp.Or(names[address], p.id.String()), reason))
			if !slices.Contains(remedies, remedy) {
				remedies = append(remedies, remedy)
			}
		}
	}
	reached := len(probes) - len(failures)
	detail := fmt.Sprintf("%d of %d bootstrap nodes accepted this node", reached, len(probes))
	if !ownKey {
		const untried = "%d of %d bootstrap nodes responded (admission not tried without a key)"
		detail = fmt.Sprintf(untried, reached, len(probes))
	}
	if len(failures) == 0 {
		return passed("bootstrap", "%s", detail)
	}
	detail += ": " + strings.Join(failures, "; ")
	remedy := strings.Join(remedies, " ")
	if reached == 0 {
		return withAdvice(failed("bootstrap", errors.New(detail)), "", remedy)
	}
	return withAdvice(warned("bootstrap", "%s", detail),
		"The node can discover peers, but it depends on the remaining bootstrap nodes.", remedy)
}

// explainFailure returns a one-line reason for a failed probe, and the remedy.
func explainFailure(err error, label string) (reason, remedy string) {
	if foreign, ok := errors.AsType[*gossip.ForeignError](err); ok {
		if foreign.OtherNetwork() {
			return foreign.About(label), "Use the same GP_NETWORK on this node and the bootstrap node."
		}
		return foreign.About(label), "Upgrade all nodes to the same version."
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok {
		return lookup.Error(), "Check the host name in GP_BOOTSTRAPADDR, its DNS record, and this machine's DNS settings. " +
			"A container's name resolves only while it is running."
	}
	if errors.Is(err, gossip.ErrPublicAddress) {
		return gossip.ErrPublicAddress.Error(), "Set a roster, or use the bootstrap node's private address."
	}
	_, reason, _ = strings.Cut(err.Error(), "all dials failed") // after the peer ID, one line per address
	reason = strings.Join(strings.Fields(cmp.Or(reason, err.Error())), " ")
	if errors.Is(err, gossip.ErrDropped) {
		return reason, "Add this node's address to GP_SIGNERS on the bootstrap node. " +
			"If you just did, wait 10 seconds and retry."
	}
	return reason, "Check that the bootstrap node is running, and that GP_BOOTSTRAPADDR and GP_NETWORKKEY are correct."
}

// addresses are the listen and announce addresses that result from the node's settings.
type addresses struct {
	listened  []multiaddr.Multiaddr
	announced []multiaddr.Multiaddr
}

// checkPorts opens and closes each of the node's ports. It returns no addresses if it can't listen for peers.
func (e *examination) checkPorts(ctx context.Context, identity crypto.PrivKey) ([]health.Check, addresses) {
	h, err := gossip.NewHost(gossip.HostConfig{
		Key:        identity,
		Listen:     e.cfg.ConnectionAddr,
		External:   e.cfg.ExternalAddr,
		NetworkKey: e.cfg.NetworkKey,
	})
	if err != nil {
		return listenFailed("GP_CONNECTIONADDR", err), addresses{}
	}
	defer func() { _ = h.Close() }()
	own := addresses{listened: h.Network().ListenAddresses(), announced: h.Addrs()}
	api, err := new(net.ListenConfig).Listen(ctx, "tcp", e.cfg.APIAddr)
	if err != nil {
		return listenFailed("GP_APIADDR", err), own
	}
	defer func() { _ = api.Close() }()
	if e.cfg.MetricsAddr == "" {
		return passed("ports", "available: %s for peers, %s for HTTP", own.listened, e.cfg.APIAddr), own
	}
	metrics, err := new(net.ListenConfig).Listen(ctx, "tcp", e.cfg.MetricsAddr)
	if err != nil {
		return listenFailed("GP_METRICSADDR", err), own
	}
	_ = metrics.Close()
	const available = "available: %s for peers, %s for HTTP, %s for metrics"
	return passed("ports", available, own.listened, e.cfg.APIAddr, e.cfg.MetricsAddr), own
}

// listenFailed returns the ports check for a setting whose address can't be listened on.
func listenFailed(setting string, err error) []health.Check {
	return withAdvice(failed("ports", fmt.Errorf("%s: %w", setting, err)), "",
		fmt.Sprintf("Change %s, or stop the process that uses the port.", setting))
}

// checkAnnounced compares the announced addresses with the listen addresses, and with the addresses that the
// bootstrap nodes see.
func checkAnnounced(own addresses, probes []probe) []health.Check {
	if len(own.listened) == 0 {
		return notTried("announced", "the node can't listen for peers")
	}
	machine, _ := manet.InterfaceMultiaddrs() // on error, every address is assumed to be forwarded
	for _, announced := range own.announced {
		if manet.IsIPUnspecified(announced) || endpointOf(announced).port == "0" {
			return warned("announced", "this node announces the wildcard address %s, which peers can't connect to", announced)
		}
		reaches := func(listened multiaddr.Multiaddr) bool { return leadsTo(announced, listened, machine) }
		if !slices.ContainsFunc(own.listened, reaches) {
			const notListening = "this node announces %s, but listens only on %s"
			remedy := "Change GP_CONNECTIONADDR or GP_EXTERNALADDR so that they match."
			if endpointOf(announced).family == "6" {
				remedy += " To listen on IPv6, use an address such as /ip6/::/tcp/8000."
			}
			return withAdvice(warned("announced", notListening, announced, own.listened), "", remedy)
		}
	}
	return compareWithSeen(own.announced, probes)
}

// leadsTo reports whether a connection to the announced address can reach the listen address. machine lists
// the local interface addresses.
func leadsTo(announced, listened multiaddr.Multiaddr, machine []multiaddr.Multiaddr) bool {
	to := endpointOf(announced)
	at := endpointOf(listened)
	switch {
	case to.transport == "": // a /dnsaddr keeps its transport in the DNS record
		return true
	case to.transport != at.transport, to.family != "" && to.family != at.family:
		return false
	case slices.ContainsFunc(machine, to.host.Equal): // a local address, so nothing can remap the port
		return to.port == at.port && (to.host.Equal(at.host) || manet.IsIPUnspecified(at.host))
	default: // forwarded by a router or container engine, which can't reach a loopback address
		return to.family == "" || !manet.IsIPLoopback(at.host)
	}
}

// endpoint is a parsed multiaddr.
type endpoint struct {
	host      multiaddr.Multiaddr
	family    string // "4" or "6"; empty for a DNS name that may resolve to either
	transport string // tcp or udp
	port      string
}

func endpointOf(addr multiaddr.Multiaddr) (e endpoint) {
	for _, part := range addr {
		switch name := part.Protocol().Name; name {
		case "ip4", "dns4", "ip6", "dns6", "dns":
			e.host = part.Multiaddr()
			e.family = strings.TrimLeft(name, "ipdns")
		case "tcp", "udp":
			e.transport = name
			e.port = part.Value()
		}
	}
	return e
}

func compareWithSeen(announced []multiaddr.Multiaddr, probes []probe) []health.Check {
	compared := false
	for _, p := range probes {
		if p.seenAt == nil || announcesOtherFamily(announced, p.seenAt) {
			continue
		}
		ip, _ := multiaddr.SplitFirst(p.seenAt)
		mayMatch := func(a multiaddr.Multiaddr) bool { // a DNS name may resolve to any IP address
			return strings.HasPrefix(a.String(), ip.String()+"/") || strings.HasPrefix(a.String(), "/dns")
		}
		if !slices.ContainsFunc(announced, mayMatch) {
			check := warned("announced", "this node announces %s, but a bootstrap node sees it at %s", announced, ip)
			if isHidden(announced, p.seenAt) {
				return withAdvice(check,
					"The bootstrap node doesn't pass on this node's private address, so peers can't discover it.",
					"Set GP_EXTERNALADDR to this node's public address and port. If all nodes share a private network, "+
						"you can use the bootstrap node's private address in GP_BOOTSTRAPADDR instead.")
			}
			return check
		}
		compared = true
	}
	if !compared {
		return passed("announced", "this node announces %s (comparison with its observed address not tried)", announced)
	}
	return passed("announced", "this node announces %s", announced)
}

// isHidden reports whether the node is reachable on a private network, but can't be discovered there. libp2p ignores
// the private addresses of a peer that connects from a public one.
func isHidden(announced []multiaddr.Multiaddr, seenAt multiaddr.Multiaddr) bool {
	outer := slices.DeleteFunc(slices.Clone(announced), manet.IsIPLoopback)
	return manet.IsPublicAddr(seenAt) && len(outer) > 0 && !slices.ContainsFunc(outer, manet.IsPublicAddr)
}

// announcesOtherFamily reports whether the node was seen over IPv6 but announces only IPv4, or vice versa. On
// a dual-stack machine, that comparison proves nothing.
func announcesOtherFamily(announced []multiaddr.Multiaddr, seenAt multiaddr.Multiaddr) bool {
	outer := slices.DeleteFunc(slices.Clone(announced), manet.IsIPLoopback)
	mayBeSeen := func(a multiaddr.Multiaddr) bool {
		family := endpointOf(a).family
		return family == "" || family == endpointOf(seenAt).family
	}
	return len(outer) > 0 && !slices.ContainsFunc(outer, mayBeSeen)
}
