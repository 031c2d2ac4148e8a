package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kelseyhightower/envconfig"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/source"
)

// ErrInvalid is wrapped by the error of Load for settings that are wrong.
var ErrInvalid = errors.New("invalid settings")

// Bounds of the settings.
const (
	maxInterval = 24 * time.Hour
	maxPeriod   = time.Hour
	maxSkew     = time.Minute
	minArchive  = 24 * time.Hour // nodes ask each other for what they missed in a day
	// maxHeartbeat is how long a node surely knows the last price: by its journal, or by asking others.
	maxHeartbeat = minArchive
	maxArchive   = 10 * 365 * 24 * time.Hour
)

// Load reads the GP_ variables, and the files of secrets that they name. Blanks around a value don't matter,
// and an empty variable is unset. Load reports all faults at once, each on a line of its own with the
// variable's name, its value or the length of a secret, and what would be right. The error wraps ErrInvalid.
func Load() (Config, error) { return load((*parser).readRoster) }

// LoadWithoutRoster is Load for commands that only ask a node or its database. It does not read the file that
// GP_SIGNERS may name, so they work while that file is broken. The Config then lacks what the file says.
func LoadWithoutRoster() (Config, error) { return load(func(*parser, *raw, *Config) {}) }

// Default returns the settings of a node whose environment sets nothing.
func Default() Config {
	var r raw
	r.fillDefaults()
	return new(parser).parseConfig(&r)
}

func load(readFiles func(*parser, *raw, *Config)) (Config, error) {
	var r raw
	if err := envconfig.Process(prefix, &r); err != nil {
		return Config{}, fmt.Errorf("read environment: %w", err)
	}
	p := parser{faults: nameFaults(os.Environ())}
	p.readSecretFiles(&r)
	p.aliasKeyFile(&r)
	r.fillDefaults()
	c := p.parseConfig(&r)
	p.checkMissing(&r)
	p.checkRelations(&r, &c)
	readFiles(&p, &r, &c)
	if err := p.err(); err != nil {
		return Config{}, err
	}
	c.values = settingsOf(&r)
	c.warnings = slices.Sorted(slices.Values(p.warnings))
	return c, nil
}

func (r *raw) fillDefaults() {
	if r.PriceURL.text != "" {
		r.Sources.setDefault("coinbase")
	}
	if home, err := os.UserHomeDir(); err == nil {
		r.DataDir.setDefault(filepath.Join(home, ".gossip-price"))
	}
	applyTags(r)
}

// parseConfig reads each variable on its own.
func (p *parser) parseConfig(r *raw) Config {
	signers, signersFile := p.signers(&r.Signers)
	return Config{
		Bootstrap:          parseOne(p, &r.Bootstrap, input.Bool),
		BootstrapAddr:      p.bootstrapPeers(&r.BootstrapAddr),
		ConnectionAddr:     parseList(p, &r.ConnectionAddr, parseListenAddr),
		ExternalAddr:       p.skipPortless(&r.ExternalAddr, parseList(p, &r.ExternalAddr, parseMultiaddr)),
		Network:            parseOne(p, &r.Network, parseNetwork),
		NetworkKey:         parseOne(p, &r.NetworkKey, input.Key),
		Signers:            signers,
		AllowedPeers:       parseList(p, &r.AllowedPeers, parsePeerID),
		MinimumSignerCount: parseOne(p, &r.MinimumSignerCount, countUpTo(roster.MaxQuorum)),
		PrivateKey:         parseOne(p, &r.PrivateKey, parsePrivateKey),
		KeyFile:            p.parseUntrimmed(&r.KeyFile, input.Path),
		DataDir:            p.parseUntrimmed(&r.DataDir, parseDataDir),
		DatabaseURL:        p.parseUntrimmed(&r.DatabaseURL, parseStoreURL),
		NodeDatabaseURL:    parseOne(p, &r.NodeDatabaseURL, parsePostgresURL),
		Pairs:              p.pairs(&r.Pairs),
		Sources:            distinct(p, &r.Sources, parseList(p, &r.Sources, wordOf(source.Names()...))),
		PriceRule:          parseOne(p, &r.PriceRule, wordOf(source.First, source.Median)),
		MinimumSources:     parseOne(p, &r.MinimumSources, countUpTo(len(source.Names()))),
		PriceURL:           parseOne(p, &r.PriceURL, parsePriceURL),
		FetchPriceInterval: parseOne(p, &r.FetchPriceInterval, secondsUpTo(maxInterval)),
		MaxDeviation:       parseOne(p, &r.MaxDeviation, parsePPM),
		DeviationThreshold: parseOne(p, &r.DeviationThreshold, parsePPM),
		Heartbeat:          parseOne(p, &r.Heartbeat, durationIn(time.Second, maxHeartbeat)),
		SettlePeriod:       parseOne(p, &r.SettlePeriod, secondsUpTo(maxPeriod)),
		FlushInterval:      parseOne(p, &r.FlushInterval, secondsUpTo(maxPeriod)),
		ClockSkew:          parseOne(p, &r.ClockSkew, durationIn(0, maxSkew)),
		Archive:            parseOne(p, &r.Archive, durationIn(minArchive, maxArchive)),
		APIAddr:            parseOne(p, &r.APIAddr, parseAPIAddr),
		APIOrigins:         parseList(p, &r.APIOrigins, parseOrigin),
		MetricsAddr:        parseOne(p, &r.MetricsAddr, parseAPIAddr),
		LogLevel:           parseOne(p, &r.LogLevel, input.LogLevel),
		LogFormat:          parseOne(p, &r.LogFormat, wordOf("auto", "text", "json")),
		SignersFile:        cmp.Or(p.parseUntrimmed(&r.RosterFile, input.Path), signersFile),
	}
}

// checkMissing refuses variables that must not count as unset.
func (p *parser) checkMissing(r *raw) {
	p.require(&r.DataDir, "want a folder, since this user has no home")

	// No env file gives a line feed alone, but 'echo $MISSPELLED >secret' does. Without these variables a node
	// would open its network, take a new key, or write to another store.
	for _, v := range []*variable{&r.NetworkKey, &r.Signers, &r.PrivateKey, &r.DatabaseURL} {
		if strings.Contains(v.untrimmed, "\n") {
			p.require(v, "it is only a line end, like a secret that was saved empty: want a value, or no variable")
		}
	}
}

// checkRelations checks the settings against each other. A wrong one is zero, and causes no second fault.
func (p *parser) checkRelations(r *raw, c *Config) {
	if n := len(c.Signers); n > 0 && c.MinimumSignerCount > n {
		p.refuse(&r.MinimumSignerCount, fmt.Errorf("want at most the %d members in GP_SIGNERS", n))
	}
	if n := len(c.Sources); n > 0 && c.MinimumSources > n {
		const want = "want at most %d, or more sources in GP_SOURCES than %s"
		p.refuse(&r.MinimumSources, fmt.Errorf(want, n, strings.Join(c.Sources, ",")))
	}
	if !c.PrivateKey.IsZero() && c.KeyFile != "" {
		p.refuse(&r.KeyFile, errors.New("want GP_KEYFILE or GP_PRIVATEKEY, not both"))
	}
	if c.MetricsAddr != "" && c.MetricsAddr == c.APIAddr && !strings.HasSuffix(c.APIAddr, ":0") {
		p.refuse(&r.MetricsAddr, errors.New("want another port than in GP_APIADDR, which has /metrics already"))
	}
	if c.NetworkKey != nil {
		p.requireTCP(&r.ConnectionAddr, c.ConnectionAddr)
		p.requireTCP(&r.ExternalAddr, c.ExternalAddr)
	}
}

func (p *parser) requireTCP(v *variable, addrs []multiaddr.Multiaddr) {
	const want = "want TCP only: UDP and QUIC have no private networks (GP_NETWORKKEY)"
	for _, addr := range addrs {
		if hasProtocol(addr, multiaddr.P_UDP) {
			p.refuseItem(v, addr.String(), errors.New(want))
			return
		}
	}
}
