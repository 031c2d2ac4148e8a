package config

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/kelseyhightower/envconfig"

	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/source"
)

// ErrInvalid is wrapped by the error of Load for settings that are wrong.
var ErrInvalid = errors.New("invalid settings")

// Bounds of the settings.
const (
	maxQuorum   = 31 // signatures of a price
	maxInterval = 24 * time.Hour
	maxPeriod   = time.Hour
	maxSkew     = time.Minute
	minArchive  = 24 * time.Hour // nodes ask each other for what they missed in a day
	// maxHeartbeat is how long a node surely knows the last price: by its journal, or by asking others.
	maxHeartbeat = minArchive
	maxArchive   = 10 * 365 * 24 * time.Hour
)

// Load reads the GP_ variables. Blanks around a value don't matter, and an empty variable is unset. Load
// reports all faults at once, each on a line of its own with the variable's name, its value or the length of
// a secret, and what would be right. The error wraps ErrInvalid.
func Load() (Config, error) { return load((*parser).readRoster) }

// LoadWithoutRoster is Load for commands that only ask a node or its database. It does not read the file that
// GP_SIGNERS may name, so they work while that file is broken. The Config then lacks what the file says.
func LoadWithoutRoster() (Config, error) { return load(func(*parser, *raw, *Config) {}) }

// Default returns the settings of a node whose environment sets nothing.
func Default() Config {
	var r raw
	r.fillDefaults()
	return new(parser).config(&r)
}

func load(readFiles func(*parser, *raw, *Config)) (Config, error) {
	var r raw
	if err := envconfig.Process(prefix, &r); err != nil {
		return Config{}, fmt.Errorf("read environment: %w", err)
	}
	r.fillDefaults()
	p := parser{faults: nameFaults(os.Environ())}
	c := p.config(&r)
	p.checkMissing(&r)
	p.checkRelations(&r, &c)
	readFiles(&p, &r, &c)
	if err := p.err(); err != nil {
		return Config{}, err
	}
	c.values = settingsOf(&r)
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

// config reads each variable on its own.
func (p *parser) config(r *raw) Config {
	signers, signersFile := p.signers(&r.Signers)
	return Config{
		Bootstrap:          one(p, &r.Bootstrap, input.Bool),
		BootstrapAddr:      p.bootstrapPeers(&r.BootstrapAddr),
		ConnectionAddr:     list(p, &r.ConnectionAddr, parseMultiaddr),
		ExternalAddr:       list(p, &r.ExternalAddr, parseMultiaddr),
		Network:            one(p, &r.Network, parseNetwork),
		NetworkKey:         one(p, &r.NetworkKey, input.Key),
		Signers:            signers,
		AllowedPeers:       list(p, &r.AllowedPeers, parsePeerID),
		MinimumSignerCount: one(p, &r.MinimumSignerCount, countUpTo(maxQuorum)),
		PrivateKey:         one(p, &r.PrivateKey, parsePrivateKey),
		KeyFile:            p.path(&r.KeyFile, input.Path),
		DataDir:            p.path(&r.DataDir, parseDataDir),
		DatabaseURL:        p.path(&r.DatabaseURL, parseStoreURL),
		NodeDatabaseURL:    one(p, &r.NodeDatabaseURL, parsePostgresURL),
		Pairs:              p.pairs(&r.Pairs),
		Sources:            distinct(p, &r.Sources, list(p, &r.Sources, wordOf(source.Names()...))),
		PriceRule:          one(p, &r.PriceRule, wordOf(source.First, source.Median)),
		MinimumSources:     one(p, &r.MinimumSources, countUpTo(len(source.Names()))),
		PriceURL:           one(p, &r.PriceURL, parsePriceURL),
		FetchPriceInterval: one(p, &r.FetchPriceInterval, secondsUpTo(maxInterval)),
		MaxDeviation:       one(p, &r.MaxDeviation, parsePPM),
		DeviationThreshold: one(p, &r.DeviationThreshold, parsePPM),
		Heartbeat:          one(p, &r.Heartbeat, durationIn(time.Second, maxHeartbeat)),
		SettlePeriod:       one(p, &r.SettlePeriod, secondsUpTo(maxPeriod)),
		FlushInterval:      one(p, &r.FlushInterval, secondsUpTo(maxPeriod)),
		ClockSkew:          one(p, &r.ClockSkew, durationIn(0, maxSkew)),
		Archive:            one(p, &r.Archive, durationIn(minArchive, maxArchive)),
		APIAddr:            one(p, &r.APIAddr, parseAPIAddr),
		APIOrigins:         list(p, &r.APIOrigins, parseOrigin),
		LogLevel:           one(p, &r.LogLevel, parseLogLevel),
		LogFormat:          one(p, &r.LogFormat, wordOf("auto", "text", "json")),
		SignersFile:        cmp.Or(p.path(&r.RosterFile, input.Path), signersFile),
	}
}
