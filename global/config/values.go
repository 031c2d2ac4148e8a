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
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// wordOf returns a parser of one of some words, in any letter case.
func wordOf[T ~string](words ...T) func(string) (T, error) {
	return func(text string) (T, error) {
		var names []string
		for _, word := range words {
			if strings.EqualFold(text, string(word)) {
				return word, nil
			}
			names = append(names, string(word))
		}
		last := len(names) - 1
		return "", fmt.Errorf("want %s or %s", strings.Join(names[:last], ", "), names[last])
	}
}

// parseNetwork refuses capitals: the name is signed, and contracts and SQL compare it exactly.
func parseNetwork(text string) (string, error) {
	if !ValidNetwork(text) {
		return "", errors.New("want " + NetworkRule)
	}
	return text, nil
}

// A node signs its prices as text of at most 30 KiB, with a line for each pair. maxPrices leaves room for the
// rest of the message. No price below 1 has more than 20 characters, and none above 1 of up to 17 significant
// digits, as sources give.
const (
	maxPrices   = 30<<10 - 256
	priceLength = 20
)

// pairs returns the pairs in ascending order.
func (p *parser) pairs(v *variable) []price.Pair {
	pairs := distinct(p, v, parseList(p, v, input.Pair))
	length := 0
	for _, pair := range pairs {
		length += len(pair) + len(" ") + priceLength + len("\n")
	}
	if length > maxPrices {
		most := len(pairs) * maxPrices / length
		p.refuse(v, fmt.Errorf("it has %d pairs: want at most about %d", len(pairs), most))
		return nil
	}
	slices.Sort(pairs)
	return pairs
}

func countUpTo(most int) func(string) (int, error) {
	return func(text string) (int, error) { return input.Int(text, 1, most) }
}

func durationIn(least, most time.Duration) func(string) (time.Duration, error) {
	return func(text string) (time.Duration, error) {
		d, err := input.Duration(text)
		if err != nil {
			return 0, fmt.Errorf("want a duration from %s to %s, in seconds or with a unit: s, m, h, d", least, most)
		}
		if d < least || d > most {
			return 0, fmt.Errorf("want a duration from %s to %s", least, most)
		}
		return d, nil
	}
}

// secondsUpTo wants whole seconds, because rounds and flush windows are named by unix seconds.
func secondsUpTo(most time.Duration) func(string) (time.Duration, error) {
	parse := durationIn(time.Second, most)
	return func(text string) (time.Duration, error) {
		d, err := parse(text)
		if d%time.Second != 0 {
			return 0, errors.New("want whole seconds")
		}
		return d, err
	}
}

func parsePPM(text string) (uint64, error) {
	ppm, err := input.Percent(text)
	if err != nil {
		return 0, err
	}
	if ppm < 1 || ppm > 1_000_000 {
		return 0, errors.New("want from 0.0001% to 100%")
	}
	return uint64(ppm), nil
}

// maxAmount bounds an amount of coins or of gwei.
const maxAmount = 1_000_000

// parseCoins reads an amount of the chain's coin, and returns wei.
func parseCoins(text string) (*big.Int, error) {
	const want = "want a number above 0 and up to %d without a unit, such as 0.05"
	amount, err := input.Price(text) // it has 18 decimals, as coins have
	if errors.Is(err, input.ErrAmbiguous) {
		return nil, err
	}
	if err != nil {
		return nil, fmt.Errorf(want, maxAmount)
	}
	word := amount.Word()
	wei := new(big.Int).SetBytes(word[:])
	most := new(big.Int).Mul(big.NewInt(maxAmount), big.NewInt(1e18))
	if wei.Cmp(most) > 0 {
		return nil, fmt.Errorf(want, maxAmount)
	}
	return wei, nil
}

// parseGwei reads an amount of gwei, and returns wei.
func parseGwei(text string) (uint64, error) {
	const gweiPerCoin = 1e9
	wei, err := parseCoins(text)
	if err != nil {
		return 0, err
	}
	return wei.Div(wei, big.NewInt(gweiPerCoin)).Uint64(), nil
}

// parseDataDir wants an absolute path. Otherwise a start in another folder would make a new key.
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

const wantDatabase = "want a URL with the name of the database: postgres://USER:PASSWORD@HOST/DATABASE"

// namesDatabase reports whether a URL is one of Postgres with a database. The default database is named like
// the user, so nodes with different users would not share it.
func namesDatabase(storeURL string) bool {
	u, err := input.SplitURL(storeURL)
	return err == nil && strings.HasPrefix(u.Scheme, "postgres") && len(u.Path) > len("/")
}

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

var numericPort = regexp.MustCompile(`^\S*:\d+$`)

// parseAPIAddr rejects a named or empty port, because commands such as status make a URL of the address.
func parseAPIAddr(text string) (string, error) {
	addr, err := input.HostPort(text)
	if err == nil && !numericPort.MatchString(addr) {
		return "", errors.New("want HOST:PORT with a number as port, such as 127.0.0.1:9000")
	}
	return addr, err
}

// parseOrigin returns an origin as browsers send it, or *.
func parseOrigin(text string) (string, error) {
	const want = "want an origin such as https://example.com, without a path, or * alone"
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

// parsePriceURL reads a URL to which the path of a request can be added.
func parsePriceURL(text string) (string, error) {
	priceURL, err := input.HTTPURL(text)
	if strings.ContainsAny(priceURL, "?#") {
		return "", errors.New("want an http or https URL without a query or a #")
	}
	return priceURL, err
}
