package config

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/agext/levenshtein"
	"github.com/kelseyhightower/envconfig"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// ErrInvalid is wrapped by the error of Load for settings that are wrong.
var ErrInvalid = errors.New("invalid settings")

// Bounds of the settings.
const (
	maxSigners  = 1024 // of the roster
	maxQuorum   = 31   // signatures of a price
	maxInterval = 24 * time.Hour
	maxPeriod   = time.Hour
	maxSkew     = time.Minute
	minArchive  = 24 * time.Hour // nodes ask each other for what they missed in a day
	// maxHeartbeat is how long a node surely knows the last price: by its journal, or by asking others.
	maxHeartbeat = minArchive
	maxArchive   = 10 * 365 * 24 * time.Hour

	// A node signs its prices as text of at most 30 KiB, with a line for each pair. maxPrices leaves room for the rest of
	// the message. No price below 1 has more than 20 characters, and none above 1 of up to 17 significant digits, as
	// sources give.
	maxPrices   = 30<<10 - 256
	priceLength = 20
)

// Load reads the GP_ variables. It reports all faults at once, each on a line of its own with the variable's name, its
// value unless that is secret, and what would be right. The error wraps ErrInvalid.
func Load() (Config, error) { return load((*parser).readRoster) }

// LoadWithoutRoster is Load for commands that only ask a node or its database. It does not read the file that
// GP_SIGNERS may name, so they work while that file is broken. The Config then lacks what the file says.
func LoadWithoutRoster() (Config, error) { return load(func(*parser, *raw, *Config) {}) }

func load(readFiles func(*parser, *raw, *Config)) (Config, error) {
	var r raw
	if err := envconfig.Process(prefix, &r); err != nil {
		return Config{}, fmt.Errorf("read environment: %w", err)
	}
	if faults := fileFaults(os.Environ()); len(faults) > 0 { // each would make further faults
		return Config{}, invalid(faults)
	}
	r.fillDefaults()
	p := parser{faults: nameFaults(os.Environ())}
	c := p.config(&r)
	p.relations(&c)
	readFiles(&p, &r, &c)
	if len(p.faults) > 0 {
		return Config{}, invalid(p.faults)
	}
	c.values = r.redacted()
	return c, nil
}

func invalid(faults []string) error {
	slices.Sort(faults)
	return fmt.Errorf("%w:\n  %s", ErrInvalid, strings.Join(faults, "\n  "))
}

// Default returns the settings of a node whose environment sets nothing.
func Default() Config {
	var r raw
	r.fillDefaults()
	return new(parser).config(&r)
}

// fileFaults finds what an editor has put into a file of variables, unseen.
func fileFaults(environ []string) []string {
	const mark = "\ufeff"
	var faults []string
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		if !strings.HasPrefix(strings.TrimPrefix(name, mark), prefix+"_") {
			continue
		}
		i := strings.IndexFunc(value, unicode.IsControl)
		switch {
		case strings.HasPrefix(name, mark):
			faults = append(faults, name[len(mark):]+": its file begins with a byte order mark: save it as UTF-8 without one")
		case i >= 0 && value[i] == '\r':
			faults = append(faults, name+": ends with a carriage return: save its file with Unix line ends (LF)")
		case i >= 0:
			faults = append(faults, fmt.Sprintf("%s: has a control character, %q: remove it", name, value[i]))
		case strings.IndexAny(value, `'"`) == 0:
			faults = append(faults, name+": begins with a quote, which only a shell removes: write the value without quotes")
		}
	}
	return faults
}

// nameFaults finds variables that look like settings but are none, with the nearest name.
func nameFaults(environ []string) []string {
	removed := []string{"GP_PROPOSERS", "GP_PRICEFRESHNESS", "GP_STAGEDELAY"}
	// Kubernetes gives each pod variables for each Service. Those of a Service called gp or gp-node1 begin with GP_.
	service := regexp.MustCompile(
		`^GP_([^=]+_)?(SERVICE_HOST=|SERVICE_PORT(_[^=]+)?=|PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?=|PORT=[a-z]+://)`)
	settings := append(Settings(), RelaySettings()...)
	var faults []string
	for _, entry := range environ {
		name, value, _ := strings.Cut(entry, "=")
		known := slices.ContainsFunc(settings, func(s Setting) bool { return s.Name == name })
		if known || value == "" || !strings.HasPrefix(name, prefix+"_") || service.MatchString(entry) {
			continue
		}
		if slices.Contains(removed, name) {
			faults = append(faults, name+": not used since version 2: remove it")
			continue
		}
		nearest := slices.MinFunc(settings, func(a, b Setting) int {
			return levenshtein.Distance(name, a.Name, nil) - levenshtein.Distance(name, b.Name, nil)
		})
		faults = append(faults, fmt.Sprintf("%s: no such setting; the nearest is %s", name, nearest.Name))
	}
	return faults
}

// relations checks the settings against each other. Fields that are zero have a fault of their own.
func (p *parser) relations(c *Config) {
	if n := len(c.Signers); n > 0 && c.MinimumSignerCount > n && !p.mentions("GP_SIGNERS") {
		want := fmt.Sprintf("at most the %d members in GP_SIGNERS", n)
		p.fault("GP_MINIMUMSIGNERCOUNT", strconv.Itoa(c.MinimumSignerCount), want)
	}
	if n := len(c.Sources); c.MinimumSources > n && !p.mentions("GP_SOURCES") {
		p.fault("GP_MINIMUMSOURCES", strconv.Itoa(c.MinimumSources), fmt.Sprintf("at most %d, as many as GP_SOURCES has", n))
	}
	if !c.PrivateKey.IsZero() && c.KeyFile != "" {
		p.fault("GP_KEYFILE", c.KeyFile, "GP_KEYFILE or GP_PRIVATEKEY, not both")
	}
	if c.NetworkKey != nil {
		p.overTCP("GP_CONNECTIONADDR", c.ConnectionAddr)
		p.overTCP("GP_EXTERNALADDR", c.ExternalAddr)
	}
	if len(c.ConnectionAddr) == 0 && !p.mentions("GP_CONNECTIONADDR") {
		p.fault("GP_CONNECTIONADDR", "", "at least one multiaddr")
	}
}

// overTCP refuses addresses that can't have a network key.
func (p *parser) overTCP(name string, addrs []multiaddr.Multiaddr) {
	for _, a := range addrs {
		if strings.Contains(a.String(), "/udp/") {
			p.fault(name, a.String(), "TCP only: UDP and QUIC have no private networks (GP_NETWORKKEY)")
		}
	}
}

// parser turns the variables into a Config and collects their faults.
type parser struct{ faults []string }

// fault notes that a variable is wrong, and what would be right.
func (p *parser) fault(name, value, want string) {
	if strings.Contains(value, "@") { // there may be a password before it
		value = hidden
	}
	p.faults = append(p.faults, fmt.Sprintf("%s=%s: want %s", name, value, want))
}

// mentions reports whether a variable has a fault already.
func (p *parser) mentions(name string) bool {
	return slices.ContainsFunc(p.faults, func(f string) bool { return strings.HasPrefix(f, name+"=") })
}

// config parses every variable. The field of a wrong one stays zero if other checks use it.
func (p *parser) config(r *raw) Config {
	c := Config{
		Bootstrap:          p.boolean("GP_BOOTSTRAP", r.Bootstrap),
		BootstrapAddr:      p.bootstrapAddr(r.BootstrapAddr),
		ConnectionAddr:     items(p, "GP_CONNECTIONADDR", r.ConnectionAddr, wantAddr, multiaddr.NewMultiaddr),
		ExternalAddr:       items(p, "GP_EXTERNALADDR", r.ExternalAddr, wantAddr, multiaddr.NewMultiaddr),
		Network:            r.Network,
		NetworkKey:         p.networkKey(r.NetworkKey),
		Signers:            p.signers(r.Signers),
		AllowedPeers:       items(p, "GP_ALLOWEDPEERS", r.AllowedPeers, wantPeer, peer.Decode),
		MinimumSignerCount: p.count("GP_MINIMUMSIGNERCOUNT", r.MinimumSignerCount, maxQuorum),
		PrivateKey:         p.privateKey(r.PrivateKey),
		KeyFile:            r.KeyFile,
		DataDir:            p.dataDir(r.DataDir),
		DatabaseURL:        p.databaseURL(r.DatabaseURL),
		NodeDatabaseURL:    p.postgresURL("GP_NODEDATABASEURL", r.NodeDatabaseURL, wantPostgres),
		Pairs:              p.pairs(r.Pairs),
		Sources:            p.sources(r.Sources),
		PriceRule:          source.Rule(r.PriceRule),
		MinimumSources:     p.count("GP_MINIMUMSOURCES", r.MinimumSources, len(source.Names())),
		PriceURL:           p.priceURL(r.PriceURL),
		FetchPriceInterval: p.seconds("GP_FETCHPRICEINTERVAL", r.FetchPriceInterval, maxInterval),
		MaxDeviation:       p.ppm("GP_MAXDEVIATION", r.MaxDeviation),
		DeviationThreshold: p.ppm("GP_DEVIATIONTHRESHOLD", r.DeviationThreshold),
		Heartbeat:          p.duration("GP_HEARTBEAT", r.Heartbeat, time.Second, maxHeartbeat),
		SettlePeriod:       p.seconds("GP_SETTLEPERIOD", r.SettlePeriod, maxPeriod),
		FlushInterval:      p.seconds("GP_FLUSHINTERVAL", r.FlushInterval, maxPeriod),
		ClockSkew:          p.duration("GP_CLOCKSKEW", r.ClockSkew, 0, maxSkew),
		Archive:            p.duration("GP_ARCHIVE", r.Archive, minArchive, maxArchive),
		APIAddr:            p.hostPort("GP_APIADDR", r.APIAddr),
		APIOrigins:         items(p, "GP_APIORIGINS", r.APIOrigins, wantOrigin, parseOrigin),
		LogFormat:          r.LogFormat,
		SignersFile:        cmp.Or(r.RosterFile, signersFile(r.Signers)),
	}
	if !ValidNetwork(r.Network) {
		p.fault("GP_NETWORK", r.Network, NetworkRule)
	}
	if c.LogLevel.UnmarshalText([]byte(r.LogLevel)) != nil {
		p.fault("GP_LOGLEVEL", r.LogLevel, "debug, info, warn or error")
	}
	if c.PriceRule != source.First && c.PriceRule != source.Median {
		p.fault("GP_PRICERULE", r.PriceRule, "first or median")
	}
	if !slices.Contains([]string{"auto", "text", "json"}, r.LogFormat) {
		p.fault("GP_LOGFORMAT", r.LogFormat, "auto, text or json")
	}
	return c
}

// What is right for items of lists.
const (
	wantAddr   = "a multiaddr such as /ip4/0.0.0.0/tcp/8000"
	wantPeer   = "a peer ID, as 'gossip-price keygen' prints it"
	wantOrigin = "an origin such as https://example.com, without a path, or *"
)

// items parses a comma list, and notes each item that is wrong. An empty list has none.
func items[T any](p *parser, name, value, want string, parse func(string) (T, error)) (list []T) {
	if strings.TrimSpace(value) == "" {
		return nil
	}
	for item := range strings.SplitSeq(value, ",") {
		item = strings.TrimSpace(item)
		if parsed, err := parse(item); err == nil {
			list = append(list, parsed)
		} else {
			p.fault(name, item, want)
		}
	}
	return list
}

// once notes each item that is in a list again.
func once[T comparable](p *parser, name string, list []T) {
	for i, item := range list {
		if slices.Contains(list[:i], item) {
			p.fault(name, fmt.Sprint(item), "each one once")
		}
	}
}

func (p *parser) boolean(name, value string) bool {
	b, err := strconv.ParseBool(value)
	if err != nil {
		p.fault(name, value, "true or false")
	}
	return b
}

// count parses a whole number. Unset it is 0.
func (p *parser) count(name, value string, most int) int {
	n, err := strconv.Atoi(value)
	if value != "" && (err != nil || n < 1 || n > most) {
		p.fault(name, value, fmt.Sprintf("a whole number from 1 to %d", most))
		return 0
	}
	return n
}

// duration parses 30s, 10m, or a bare number of seconds.
func (p *parser) duration(name, value string, least, most time.Duration) time.Duration {
	d, err := time.ParseDuration(value)
	if n, bare := strconv.ParseUint(value, 10, 31); bare == nil {
		d, err = time.Duration(n)*time.Second, nil
	}
	if err != nil || d < least || d > most {
		p.fault(name, value, fmt.Sprintf("a duration from %s to %s, such as 30s, 10m or 600", least, most))
		return 0
	}
	return d
}

// seconds parses a duration of whole seconds: rounds and flush windows are named by unix seconds.
func (p *parser) seconds(name, value string, most time.Duration) time.Duration {
	d := p.duration(name, value, time.Second, most)
	if d%time.Second != 0 {
		p.fault(name, value, "whole seconds")
	}
	return d
}

// ppm parses a percentage of up to four decimals, exactly. Unset it is 0.
func (p *parser) ppm(name, value string) uint64 {
	if value == "" {
		return 0
	}
	m := regexp.MustCompile(`^([0-9]{1,3})(?:\.([0-9]{1,4}))?%$`).FindStringSubmatch(value)
	if m == nil {
		p.fault(name, value, "a percentage such as 1% or 0.25%")
		return 0
	}
	n, err := strconv.ParseUint(m[1]+m[2]+"0000"[len(m[2]):], 10, 64)
	if err != nil || n == 0 || n > 1_000_000 {
		p.fault(name, value, "more than 0% and at most 100%")
	}
	return n
}

func (p *parser) networkKey(value string) []byte {
	if value == "" {
		return nil
	}
	key, err := hex.DecodeString(strings.TrimPrefix(value, "0x"))
	if err != nil || len(key) != 32 {
		p.fault("GP_NETWORKKEY", hidden, "32 bytes as 64 hex digits")
		return nil
	}
	return key
}

func (p *parser) privateKey(value string) signing.Key {
	if value == "" {
		return signing.Key{}
	}
	key, err := signing.ParseKey(value)
	if err != nil {
		p.fault("GP_PRIVATEKEY", hidden, "a secp256k1 key as 64 hex digits; 'gossip-price keygen' makes one")
	}
	return key
}

func (p *parser) pairs(value string) []price.Pair {
	pairs := items(p, "GP_PAIRS", value, "BASE-QUOTE in capitals, such as ETH-USD", price.ParsePair)
	length := 0
	for _, pair := range pairs {
		length += len(pair) + len(" ") + priceLength + len("\n")
	}
	switch {
	case length > maxPrices:
		most := len(pairs) * maxPrices / length
		p.fault("GP_PAIRS", fmt.Sprintf("(%d pairs)", len(pairs)), fmt.Sprintf("at most about %d", most))
		return nil
	case length == 0 && !p.mentions("GP_PAIRS"):
		p.fault("GP_PAIRS", value, "at least one pair")
	}
	once(p, "GP_PAIRS", pairs)
	slices.Sort(pairs)
	return pairs
}

// dataDir parses an absolute path. What a shell would have expanded or removed is refused, for else a node would begin
// in a new folder, with a new key.
func (p *parser) dataDir(value string) string {
	switch {
	case value == "":
		p.fault("GP_DATADIR", value, "a folder, since this user has no home")
	case !filepath.IsAbs(value):
		p.fault("GP_DATADIR", value, "an absolute path, without ~ or quotes")
	case regexp.MustCompile(`["']| #|/~`).MatchString(value):
		p.fault("GP_DATADIR", value, "a path without quotes, ~ or a comment")
	}
	return value
}

// bootstrapAddr parses multiaddrs that end in a peer ID, and joins those of the same peer.
func (p *parser) bootstrapAddr(value string) []peer.AddrInfo {
	const name, want = "GP_BOOTSTRAPADDR", "a multiaddr with the peer ID, such as /dns4/HOST/tcp/8000/p2p/ID"
	addrs := items(p, name, value, want, func(item string) (multiaddr.Multiaddr, error) {
		a, err := multiaddr.NewMultiaddr(item)
		if transport, id := peer.SplitAddr(a); err == nil && (transport == nil || id == "") {
			err = errors.New("no transport, or no peer ID")
		}
		return a, err
	})
	infos, err := peer.AddrInfosFromP2pAddrs(addrs...)
	if err != nil {
		p.fault(name, value, want)
	}
	return infos
}

func (p *parser) sources(value string) []string {
	names := source.Names()
	want := "one of " + strings.Join(names, ", ")
	sources := items(p, "GP_SOURCES", value, want, func(name string) (string, error) {
		if !slices.Contains(names, name) {
			return "", errors.New("no such source")
		}
		return name, nil
	})
	if strings.TrimSpace(value) == "" {
		p.fault("GP_SOURCES", value, want)
	}
	once(p, "GP_SOURCES", sources)
	return sources
}

func (p *parser) priceURL(value string) string {
	u, err := url.Parse(value)
	if value == "" || err == nil && isHTTP(u) && u.RawQuery == "" && u.Fragment == "" {
		return value
	}
	p.fault("GP_PRICEURL", value, "an http or https URL without a query")
	return ""
}

func isHTTP(u *url.URL) bool { return (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" }

func (p *parser) hostPort(name, value string) string {
	_, port, err := net.SplitHostPort(value)
	if _, number := strconv.ParseUint(port, 10, 16); err != nil || number != nil {
		p.fault(name, value, "HOST:PORT, such as 127.0.0.1:9000")
	}
	return value
}

// parseOrigin reads what browsers send as Origin, or *.
func parseOrigin(item string) (string, error) {
	u, err := url.Parse(item)
	if item != "*" && (err != nil || !isHTTP(u) || item != u.Scheme+"://"+u.Host) {
		return "", errors.New("not an origin")
	}
	return item, nil
}

const wantPostgres = "postgres://USER:PASSWORD@HOST/DATABASE"

func (p *parser) databaseURL(value string) string {
	if file, ok := EmbeddedStore(value); ok && file != "" {
		if file[0] == '~' { // only a shell expands it
			p.fault("GP_DATABASEURL", value, "sqlite:FILE without ~")
		}
		return value
	}
	return p.postgresURL("GP_DATABASEURL", value, wantPostgres+" or sqlite:FILE")
}

func (p *parser) postgresURL(name, value, want string) string {
	u, err := url.Parse(value)
	if value != "" && (err != nil || (u.Scheme != "postgres" && u.Scheme != "postgresql") || len(u.Path) < 2) {
		p.fault(name, hidden, want)
	}
	return value
}
