package config

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"net"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// oneOf returns a parser that accepts any of the given words, ignoring case.
func oneOf(words ...string) func(string) (string, error) {
	return func(text string) (string, error) {
		for _, word := range words {
			if strings.EqualFold(text, word) {
				return word, nil
			}
		}
		last := len(words) - 1
		return "", fmt.Errorf("want %s or %s", strings.Join(words[:last], ", "), words[last])
	}
}

// parseNetwork rejects upper case instead of converting it, because the name is signed, and contracts and SQL
// compare it exactly.
func parseNetwork(text string) (string, error) {
	if !global.ValidNetwork(text) {
		return "", errors.New("want " + global.NetworkRule)
	}
	return text, nil
}

// A node signs its prices as text of at most 30 KiB, with one line per pair. maxPrices leaves room for the
// rest of the message. priceLength covers any price below 1, and any larger price with up to 17 significant
// digits, which is as many as sources return.
const (
	maxPrices   = 30<<10 - 256
	priceLength = 20
)

// pairs parses GP_PAIRS and returns the pairs sorted.
func (p *parser) pairs(v *variable) []price.Pair {
	pairs := distinct(p, v, parseList(p, v, input.Pair))
	length := 0
	for _, pair := range pairs {
		length += len(pair) + len(" ") + priceLength + len("\n")
	}
	if length > maxPrices {
		maximum := len(pairs) * maxPrices / length
		p.reject(v, fmt.Errorf("too many pairs (%d): want at most about %d", len(pairs), maximum))
		return nil
	}
	slices.Sort(pairs)
	return pairs
}

func countUpTo(maximum int) func(string) (int, error) {
	return func(text string) (int, error) { return input.Int(text, 1, maximum) }
}

func durationIn(minimum, maximum time.Duration) func(string) (time.Duration, error) {
	return func(text string) (time.Duration, error) {
		d, err := input.Duration(text)
		if err != nil {
			return 0, fmt.Errorf("want a duration from %s to %s, in seconds or with a unit (s, m, h or d)",
				minimum, maximum)
		}
		if d < minimum || d > maximum {
			return 0, fmt.Errorf("want a duration from %s to %s", minimum, maximum)
		}
		return d, nil
	}
}

// secondsUpTo requires whole seconds, because rounds and flush windows are identified by Unix time in
// seconds.
func secondsUpTo(maximum time.Duration) func(string) (time.Duration, error) {
	parse := durationIn(time.Second, maximum)
	return func(text string) (time.Duration, error) {
		d, err := parse(text)
		if d%time.Second != 0 {
			return 0, errors.New("want whole seconds")
		}
		return d, err
	}
}

// maxAmount is the largest amount accepted, in native tokens or in gwei. Gas costs millions of gwei on some
// chains. This many gwei still fit in a uint64 as wei.
const maxAmount = 1_000_000_000

// parseTokenAmount parses an amount of the chain's native token and returns it in wei.
func parseTokenAmount(text string) (*big.Int, error) {
	amount, err := input.Price(text) // a price has 18 decimals, like the native token
	if errors.Is(err, input.ErrAmbiguous) {
		return nil, err
	}
	word := amount.Word()
	wei := new(big.Int).SetBytes(word[:])
	maximum := new(big.Int).Mul(big.NewInt(maxAmount), big.NewInt(1e18))
	if err != nil || wei.Cmp(maximum) > 0 {
		return nil, fmt.Errorf("want a positive number up to %d without a unit, such as 0.05", maxAmount)
	}
	return wei, nil
}

// parseGwei parses an amount in gwei and returns it in wei.
func parseGwei(text string) (uint64, error) {
	const gweiPerToken = 1e9
	wei, err := parseTokenAmount(text)
	if err != nil {
		return 0, err
	}
	return wei.Div(wei, big.NewInt(gweiPerToken)).Uint64(), nil
}

// parseDataDir requires an absolute path. Otherwise, starting the node from another directory would generate
// a new key.
func parseDataDir(text string) (string, error) {
	path, err := input.Path(text)
	if err == nil && !filepath.IsAbs(path) {
		return "", errors.New("want an absolute path")
	}
	return path, err
}

func parseStoreURL(text string) (string, error) {
	storeURL, err := input.StoreURL(text)
	if err != nil {
		return "", err
	}
	_, embedded := EmbeddedStore(storeURL)
	if !embedded && !namesDatabase(storeURL) {
		return "", errors.New(wantDatabase)
	}
	return storeURL, nil
}

func parsePostgresURL(text string) (string, error) {
	if err := input.CheckPostgres(text); err != nil {
		return "", err
	}
	if !namesDatabase(text) {
		return "", errors.New(wantDatabase)
	}
	return input.StoreURL(text)
}

const wantDatabase = "want a URL that includes the database name: postgres://USER:PASSWORD@HOST/DATABASE"

// namesDatabase reports whether storeURL is a Postgres URL with a database name. Postgres defaults to the
// database named after the user, so nodes with different users would end up in different databases.
func namesDatabase(storeURL string) bool {
	u, err := input.SplitURL(storeURL)
	return err == nil && strings.HasPrefix(u.Scheme, "postgres") && (len(u.Path) > len("/") || u.Query().Get("dbname") != "")
}

func parsePrivateKey(text string) (signing.Key, error) {
	if _, err := input.Key(text); err != nil {
		return signing.Key{}, fmt.Errorf("%w (generate one with 'gossip-price keygen')", err)
	}
	return signing.ParseKey(text)
}

func parsePeerID(text string) (peer.ID, error) {
	id, err := peer.Decode(text)
	if err != nil {
		return "", errors.New("want a peer ID as printed by 'gossip-price keygen'")
	}
	return id, nil
}

// bootstrapPeers groups the addresses by peer. A peer stays in the list even if none of its addresses is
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
	const withID = "/p2p/ID, where ID is the peer ID from 'gossip-price keygen'"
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
		return nil, fmt.Errorf("missing peer ID: want %s%s", addr, withID)
	}
}

var errNoPort = errors.New("missing port: want a multiaddr such as " + exampleMultiaddr)

// skipPortless drops addresses that have no port, with a warning. They can't be dialed, but the node works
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

// warnOfWildcards warns about announced addresses that are valid only for listening.
func (p *parser) warnOfWildcards(v *variable, addrs []multiaddr.Multiaddr) {
	isWildcard := func(part multiaddr.Component) bool {
		return slices.Contains([]string{"/ip4/0.0.0.0", "/ip6/::", "/tcp/0", "/udp/0"}, part.String())
	}
	for _, addr := range addrs {
		if slices.ContainsFunc(addr, isWildcard) {
			p.warnf("%s: peers can't connect to the wildcard address %s. Use this node's public address and port, or unset it",
				v.name, v.quote(addr.String()))
		}
	}
}

// parseListenAddr requires a port, because a node fails to start if it can't listen on one of its addresses.
func parseListenAddr(text string) (multiaddr.Multiaddr, error) {
	addr, err := parseMultiaddr(text)
	if err == nil && !hasPort(addr) {
		return nil, errNoPort
	}
	return addr, err
}

// parseMultiaddr parses a multiaddr. Its error ends with an example, which parseBootstrapAddr extends.
func parseMultiaddr(text string) (multiaddr.Multiaddr, error) {
	addr, err := multiaddr.NewMultiaddr(text)
	if err != nil {
		return nil, fmt.Errorf("want a multiaddr such as %s", suggestMultiaddr(text))
	}
	return addr, nil
}

// hasPort reports whether addr includes a port. A /dnsaddr qualifies because its DNS record supplies one.
func hasPort(addr multiaddr.Multiaddr) bool {
	return hasProtocol(addr, multiaddr.P_TCP, multiaddr.P_UDP, multiaddr.P_DNSADDR)
}

func hasProtocol(addr multiaddr.Multiaddr, codes ...int) bool {
	isWanted := func(c multiaddr.Component) bool { return slices.Contains(codes, c.Code()) }
	return slices.ContainsFunc(addr, isWanted)
}

const exampleMultiaddr = "/ip4/10.0.0.7/tcp/8000"

// suggestMultiaddr converts HOST:PORT to a multiaddr. For any other text it returns a generic example.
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

var numericPort = regexp.MustCompile(`^\S*:\d+$`)

// parseAPIAddr rejects a named or empty port, because commands such as status build a URL from the address.
func parseAPIAddr(text string) (string, error) {
	addr, err := input.HostPort(text)
	if err == nil && !numericPort.MatchString(addr) {
		return "", errors.New("want HOST:PORT with a numeric port, such as 127.0.0.1:9000")
	}
	return addr, err
}

// parseOrigin accepts * or an origin, which it normalizes to the form that browsers send.
func parseOrigin(text string) (string, error) {
	const want = "want an origin such as https://example.com, without a path, or just *"
	if text == "*" {
		return text, nil
	}
	origin, err := input.HTTPURL(strings.ToLower(strings.TrimSuffix(text, "/")))
	scheme, host, _ := strings.Cut(origin, "://")
	if err != nil || strings.ContainsAny(host, "/?#@*") {
		return "", errors.New(want)
	}
	defaultPorts := map[string]string{"http": ":80", "https": ":443"}
	return strings.TrimSuffix(origin, defaultPorts[scheme]), nil
}

// parsePriceURL parses a base URL. It must have no query or fragment, because request paths are appended to
// it.
func parsePriceURL(text string) (string, error) {
	priceURL, err := input.HTTPURL(text)
	if strings.ContainsAny(priceURL, "?#") {
		return "", errors.New("want an http or https URL without a query or fragment")
	}
	return priceURL, err
}
