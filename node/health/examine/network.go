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
	if e.keyErr != nil { // any key will do to listen
		var err error
		identity, _, err = crypto.GenerateSecp256k1Key(rand.Reader)
		if err != nil {
			return failed("ports", err)
		}
	}
	h, err := gossip.NewHost(gossip.HostConfig{
		Key:        identity,
		Listen:     e.cfg.ConnectionAddr,
		External:   e.cfg.ExternalAddr,
		NetworkKey: e.cfg.NetworkKey,
	})
	if err != nil {
		return failed("ports", fmt.Errorf("GP_CONNECTIONADDR: %w", err))
	}
	defer func() { _ = h.Close() }()
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", e.cfg.APIAddr)
	if err != nil {
		return failed("ports", fmt.Errorf("GP_APIADDR: %w", err))
	}
	_ = l.Close()
	checks := passed("ports", "free: %s for peers, and %s for HTTP", e.cfg.ConnectionAddr, e.cfg.APIAddr)
	if e.cfg.Bootstrap || e.keyErr != nil || len(e.cfg.BootstrapAddr) == 0 {
		return checks
	}
	probes := e.probeBootstrapNodes(ctx, h)
	return slices.Concat(checks, checkBootstrap(probes), checkAnnounced(h.Addrs(), probes))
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

// checkBootstrap fails if no bootstrap node lets this node in, and warns if only some do.
func checkBootstrap(probes []probe) []health.Check {
	var failures []string
	onlyProtocols := true
	for _, p := range probes {
		if p.err != nil {
			reason, otherProtocol := explainFailure(p.err)
			failures = append(failures, fmt.Sprintf("%s: %s", p.id, reason))
			onlyProtocols = onlyProtocols && otherProtocol
		}
	}
	reached := len(probes) - len(failures)
	detail := fmt.Sprintf("%d of %d bootstrap nodes let this node in", reached, len(probes))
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

// checkAnnounced compares the announced addresses with those at which bootstrap nodes see this node.
func checkAnnounced(announced []multiaddr.Multiaddr, probes []probe) []health.Check {
	for _, p := range probes {
		if p.seenAt == nil {
			continue
		}
		ip, _ := multiaddr.SplitFirst(p.seenAt)
		mayMatch := func(a multiaddr.Multiaddr) bool { // a DNS name may stand for any IP address
			return strings.HasPrefix(a.String(), ip.String()+"/") || strings.HasPrefix(a.String(), "/dns")
		}
		if !slices.ContainsFunc(announced, mayMatch) {
			return warned("announced", "this node announces %s, but a bootstrap node sees it at %s", announced, ip)
		}
	}
	return passed("announced", "this node announces %s", announced)
}
