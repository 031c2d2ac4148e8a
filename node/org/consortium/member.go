package consortium

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/org/internal/envfile"
)

// A member line is the only thing that a party publishes about its node:
//
//	alpha=0x1999c14C...@/dns/alpha.example/tcp/8000/p2p/16Uiu2...
//
// Its endpoint, after the @, is a multiaddr that ends in the peer ID. A node that accepts no connections has none.

const (
	defaultPort = "8000"
	wantLine    = "want the member line that 'gossip-price keygen --name NAME --host HOST' prints"
)

var validHost = regexp.MustCompile(`^/(dns[46]?|ip[46])/[\w.:-]+/tcp/[1-9]\d*/p2p/\w+$`)

// MemberLine returns the member line for a key. host is HOST, HOST:PORT, or empty if other members can't
// connect to the node.
func MemberLine(name string, key signing.Key, host string) (string, error) {
	line := name + "=" + key.Address().String()
	if host != "" {
		id, err := nodekey.PeerID(key)
		if err != nil {
			return "", err
		}
		line += fmt.Sprintf("@%s/p2p/%s", hostToMultiaddr(host), id)
	}
	_, _, err := parseMember(line)
	return line, err
}

func hostToMultiaddr(hostPort string) string {
	host, port, err := net.SplitHostPort(hostPort)
	if err != nil {
		host, port = strings.Trim(hostPort, "[]"), defaultPort
	}
	protocol := "dns"
	if ip := net.ParseIP(host); ip.To4() != nil {
		protocol = "ip4"
	} else if ip != nil {
		protocol = "ip6"
	}
	return fmt.Sprintf("/%s/%s/tcp/%s", protocol, host, port)
}

// parseMembers parses files or flag values. Each has one or more member lines, separated by newlines or commas.
// Only blank lines and comments are skipped, so that no party is left out by mistake.
func parseMembers(texts []string) (members []org.Member, endpoints []string, err error) {
	for _, text := range texts {
		lines := input.List(strings.Join(envfile.WithoutComments(strings.Split(text, "\n")), ","))
		if len(lines) == 0 {
			return nil, nil, global.Usagef("got an empty value or file; %s", wantLine)
		}
		for _, line := range lines {
			m, endpoint, err := parseMember(line)
			if err != nil {
				return nil, nil, err
			}
			members, endpoints = append(members, m), append(endpoints, endpoint)
		}
	}
	return members, endpoints, nil
}

func parseMember(line string) (m org.Member, endpoint string, err error) {
	line = input.Trim(strings.TrimPrefix(line, "member line")) // the label in keygen's output
	name, rest, hasName := strings.Cut(line, "=")
	if !hasName {
		return m, "", global.Usagef("%.60q: %s", roster.HideKeys(line), wantLine)
	}
	addressText, endpoint, hasEndpoint := strings.Cut(rest, "@")
	if m, err = org.ParseMember(name, addressText); err != nil || !hasEndpoint {
		return m, "", err
	}
	if err := checkEndpoint(endpoint, m.Address); err != nil {
		return m, "", global.Usagef("%s: %v; %s, with a host such as %[1]s.example or 203.0.113.1:8000", name, err, wantLine)
	}
	return m, endpoint, nil
}

// checkEndpoint also catches a truncated or mixed-up line, because the peer ID and the address derive from
// the same key.
func checkEndpoint(endpoint string, address signing.Address) error {
	if _, err := multiaddr.NewMultiaddr(endpoint); err != nil || !validHost.MatchString(endpoint) {
		return errors.New("invalid host, port or peer ID")
	}
	if ownerOf(endpoint) != address {
		return errors.New("the peer ID belongs to a different key")
	}
	return nil
}

// ownerOf returns the signer address of the peer at an endpoint, or zero if it has none.
func ownerOf(endpoint string) signing.Address {
	info, err := peer.AddrInfoFromString(endpoint)
	if err != nil {
		return signing.Address{}
	}
	address, _ := nodekey.PeerAddress(info.ID)
	return address
}

func withoutPeerID(endpoint string) string {
	transport, _, _ := strings.Cut(endpoint, "/p2p/")
	return transport
}
