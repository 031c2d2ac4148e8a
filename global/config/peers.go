package config

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
)

// This file reads identities and addresses in libp2p.

func parsePrivateKey(text string) (signing.Key, error) {
	if _, err := input.Key(text); err != nil {
		return signing.Key{}, fmt.Errorf("%w; 'gossip-price keygen' makes one", err)
	}
	return signing.ParseKey(text)
}

func parsePeerID(text string) (peer.ID, error) {
	id, err := peer.Decode(text)
	if err != nil {
		return "", errors.New("want a peer ID, as 'gossip-price keygen' prints it")
	}
	return id, nil
}

// bootstrapPeers joins the addresses of each peer. A peer stays in the list even if none of its addresses is
// usable, because it is still allowed to connect to this node.
func (p *parser) bootstrapPeers(v *variable) []peer.AddrInfo {
	addrs := parseList(p, v, parseBootstrapAddr)
	peers, _ := peer.AddrInfosFromP2pAddrs(addrs...) // fails only without a peer ID
	for i := range peers {
		peers[i].Addrs = p.skipPortless(v, peers[i].Addrs)
	}
	return peers
}

func parseBootstrapAddr(text string) (multiaddr.Multiaddr, error) {
	const withID = "/p2p/ID, with the peer ID that 'gossip-price keygen' prints"
	addr, err := parseMultiaddr(text)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, withID)
	}
	transport, id := peer.SplitAddr(addr)
	switch {
	case len(transport) > 0 && id != "":
		return addr, nil
	case !hasPort(addr):
		return nil, fmt.Errorf("%w%s", errNoPort, withID)
	default:
		return nil, fmt.Errorf("it has no peer ID: want %s%s", addr, withID)
	}
}

var errNoPort = errors.New("it has no port: want a multiaddr such as " + exampleMultiaddr)

// skipPortless drops the addresses without a port, with a warning. Nobody can dial them, but a node works
// without them.
func (p *parser) skipPortless(v *variable, addrs []multiaddr.Multiaddr) []multiaddr.Multiaddr {
	var usable []multiaddr.Multiaddr
	for _, addr := range addrs {
		if hasPort(addr) {
			usable = append(usable, addr)
			continue
		}
		p.warnf("%s: skipping %s because it has no port. Add one after the host, such as /tcp/8000",
			v.name, v.quote(addr.String()))
	}
	return usable
}

// parseListenAddr requires a port: a node does not start unless it can listen on all of its addresses.
func parseListenAddr(text string) (multiaddr.Multiaddr, error) {
	addr, err := parseMultiaddr(text)
	if err == nil && !hasPort(addr) {
		return nil, errNoPort
	}
	return addr, err
}

// parseMultiaddr reads an address. Its error ends in an example.
func parseMultiaddr(text string) (multiaddr.Multiaddr, error) {
	addr, err := multiaddr.NewMultiaddr(text)
	if err != nil {
		return nil, fmt.Errorf("want a multiaddr such as %s", suggestMultiaddr(text))
	}
	return addr, nil
}

// hasPort is also true for a /dnsaddr, whose port is in its DNS record.
func hasPort(addr multiaddr.Multiaddr) bool {
	return hasProtocol(addr, multiaddr.P_TCP, multiaddr.P_UDP, multiaddr.P_DNSADDR)
}

func hasProtocol(addr multiaddr.Multiaddr, codes ...int) bool {
	isWanted := func(c multiaddr.Component) bool { return slices.Contains(codes, c.Code()) }
	return slices.ContainsFunc(addr, isWanted)
}

const exampleMultiaddr = "/ip4/10.0.0.7/tcp/8000"

// suggestMultiaddr returns HOST:PORT as a multiaddr, and an example for any other text.
func suggestMultiaddr(text string) string {
	host, port, _ := net.SplitHostPort(text) // both are empty after an error
	for _, protocol := range []string{"ip4", "ip6", "dns"} {
		suggestion := fmt.Sprintf("/%s/%s/tcp/%s", protocol, cmp.Or(host, "0.0.0.0"), port)
		if _, err := multiaddr.NewMultiaddr(suggestion); err == nil {
			return suggestion
		}
	}
	return exampleMultiaddr
}
