package examine

import (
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

	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/health"
)

// checkNetwork listens as the node would, and connects to the bootstrap nodes.
func (e *examination) checkNetwork(ctx context.Context) []health.Check {
	if e.running != nil { // two hosts with one key would disconnect each other
		return passed("ports", "the node that runs here has them")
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
	if e.cfg.Bootstrap || len(e.cfg.BootstrapAddr) == 0 {
		return append(ports, checkAnnounced(own, nil)...)
	}
	h, err := gossip.NewHost(gossip.HostConfig{Key: identity, NetworkKey: e.cfg.NetworkKey}) // needs no port
	if err != nil {
		return append(ports, failed("bootstrap", err)...)
	}
	defer func() { _ = h.Close() }()
	probes := e.probeBootstrapNodes(ctx, h)
	return slices.Concat(ports, checkBootstrap(probes, e.keyErr == nil), checkAnnounced(own, probes))
}

// probe is the result of connecting to one bootstrap node.
type probe struct {
	id     peer.ID
	seenAt multiaddr.Multiaddr // the address at which it sees this node; nil: not known
	err    error
}

// probeBootstrapNodes connects to all bootstrap nodes at once.
func (e *examination) probeBootstrapNodes(ctx context.Context, h host.Host) []probe {
	probes := make([]probe, len(e.cfg.BootstrapAddr))
	var all sync.WaitGroup
	for i, info := range e.cfg.BootstrapAddr {
		all.Go(func() {
			seenAt, err := gossip.Probe(ctx, h, info, e.cfg.Network)
			probes[i] = probe{id: info.ID, seenAt: seenAt, err: err}
		})
	}
	all.Wait()
	return probes
}

// checkBootstrap fails if no bootstrap node lets this node in, and warns if only some do. Without the node's
// own key a refusal is no fault.
func checkBootstrap(probes []probe, ownKey bool) []health.Check {
	var failures []string
	onlyProtocols := true
	for _, p := range probes {
		isExpected := !ownKey && errors.Is(p.err, gossip.ErrDropped)
		if p.err != nil && !isExpected {
			reason, otherProtocol := explainFailure(p.err)
			failures = append(failures, fmt.Sprintf("%s: %s", p.id, reason))
			onlyProtocols = onlyProtocols && otherProtocol
		}
	}
	reached := len(probes) - len(failures)
	detail := fmt.Sprintf("%d of %d bootstrap nodes let this node in", reached, len(probes))
	if !ownKey {
		const untried = "%d of %d bootstrap nodes answer; not tried without a key: whether they let this node in"
		detail = fmt.Sprintf(untried, reached, len(probes))
	}
	if len(failures) == 0 {
		return passed("bootstrap", "%s", detail)
	}
	detail += ": " + strings.Join(failures, "; ")
	state := health.Warning
	if reached == 0 {
		state = health.Failing
	}
	check := health.New("bootstrap", state, detail)
	if onlyProtocols { // no setting is wrong
		check.Remedy = health.New("versions_agree", state, detail).Remedy
	}
	return []health.Check{check}
}

// explainFailure says in one line why a probe failed, and whether only the version of the protocol differs.
func explainFailure(err error) (reason string, otherProtocol bool) {
	if foreign, ok := errors.AsType[*gossip.ForeignError](err); ok {
		address, _ := node.PeerAddress(foreign.Peer) // the host has checked its key
		return foreign.About(address.Short()), !foreign.OtherNetwork()
	}
	// libp2p names each address on a line of its own.
	return strings.Join(strings.Fields(err.Error()), " "), false
}

// addresses are those of a host with the node's settings.
type addresses struct {
	listened  []multiaddr.Multiaddr
	announced []multiaddr.Multiaddr
}

// checkPorts listens as the node would. It returns no addresses if it could not listen for peers.
func (e *examination) checkPorts(ctx context.Context, identity crypto.PrivKey) ([]health.Check, addresses) {
	h, err := gossip.NewHost(gossip.HostConfig{
		Key:        identity,
		Listen:     e.cfg.ConnectionAddr,
		External:   e.cfg.ExternalAddr,
		NetworkKey: e.cfg.NetworkKey,
	})
	if err != nil {
		return failed("ports", fmt.Errorf("GP_CONNECTIONADDR: %w", err)), addresses{}
	}
	defer func() { _ = h.Close() }()
	own := addresses{listened: h.Network().ListenAddresses(), announced: h.Addrs()}
	api, err := new(net.ListenConfig).Listen(ctx, "tcp", e.cfg.APIAddr)
	if err != nil {
		return failed("ports", fmt.Errorf("GP_APIADDR: %w", err)), own
	}
	defer func() { _ = api.Close() }()
	if e.cfg.MetricsAddr == "" {
		return passed("ports", "free: %s for peers, and %s for HTTP", own.listened, e.cfg.APIAddr), own
	}
	metrics, err := new(net.ListenConfig).Listen(ctx, "tcp", e.cfg.MetricsAddr)
	if err != nil {
		return failed("ports", fmt.Errorf("GP_METRICSADDR: %w", err)), own
	}
	_ = metrics.Close()
	const free = "free: %s for peers, %s for HTTP, and %s for metrics"
	return passed("ports", free, own.listened, e.cfg.APIAddr, e.cfg.MetricsAddr), own
}

// checkAnnounced compares the announced addresses with those that the node listens on, and with those at
// which bootstrap nodes see it.
func checkAnnounced(own addresses, probes []probe) []health.Check {
	if len(own.listened) == 0 {
		return notTried("announced", "the node can't listen")
	}
	machine, _ := manet.InterfaceMultiaddrs() // without them each address counts as forwarded
	for _, announced := range own.announced {
		answers := func(listened multiaddr.Multiaddr) bool { return leadsTo(announced, listened, machine) }
		if !slices.ContainsFunc(own.listened, answers) {
			const notListening = "this node announces %s, but by GP_CONNECTIONADDR it listens only on %s"
			return warned("announced", notListening, announced, own.listened)
		}
	}
	return compareWithSeen(own.announced, probes)
}

// leadsTo reports whether a connection to an announced address can arrive at one that is listened on.
func leadsTo(announced, listened multiaddr.Multiaddr, machine []multiaddr.Multiaddr) bool {
	to := endpointOf(announced)
	at := endpointOf(listened)
	switch {
	case to.transport == "": // a /dnsaddr has it in its DNS record
		return true
	case to.transport != at.transport, to.family != "" && to.family != at.family:
		return false
	case slices.ContainsFunc(machine, to.host.Equal): // nothing stands between, so nothing changes the port
		return to.port == at.port && (to.host.Equal(at.host) || manet.IsIPUnspecified(at.host))
	default: // a router or a container engine forwards it, but never to a loopback address
		return to.family == "" || !manet.IsIPLoopback(at.host)
	}
}

// endpoint has the parts of an address.
type endpoint struct {
	host      multiaddr.Multiaddr
	family    string // 4 or 6; empty: a name that may have both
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
		mayMatch := func(a multiaddr.Multiaddr) bool { // a DNS name may stand for any IP address
			return strings.HasPrefix(a.String(), ip.String()+"/") || strings.HasPrefix(a.String(), "/dns")
		}
		if !slices.ContainsFunc(announced, mayMatch) {
			return warned("announced", "this node announces %s, but a bootstrap node sees it at %s", announced, ip)
		}
		compared = true
	}
	if !compared {
		return passed("announced", "this node announces %s; not tried: at which address others see it", announced)
	}
	return passed("announced", "this node announces %s", announced)
}

// announcesOtherFamily reports whether a node is seen by IPv6 and announces only IPv4, or the reverse. A
// machine may have both, so the one says nothing about the other.
func announcesOtherFamily(announced []multiaddr.Multiaddr, seenAt multiaddr.Multiaddr) bool {
	outer := slices.DeleteFunc(slices.Clone(announced), manet.IsIPLoopback)
	mayBeSeen := func(a multiaddr.Multiaddr) bool {
		family := endpointOf(a).family
		return family == "" || family == endpointOf(seenAt).family
	}
	return len(outer) > 0 && !slices.ContainsFunc(outer, mayBeSeen)
}
