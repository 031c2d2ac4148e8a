// Package config reads the settings of a node from GP_ variables, once, and reports all faults at once.
package config

import (
	"log/slog"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Config is a valid set of settings. Load makes one from the environment; a program that embeds nodes may
// fill one itself. The fields are named and ordered as the variables are.
type Config struct {
	Bootstrap          bool
	BootstrapAddr      []peer.AddrInfo
	ConnectionAddr     []multiaddr.Multiaddr
	ExternalAddr       []multiaddr.Multiaddr
	Network            string
	NetworkKey         []byte            // 32 bytes, or none
	Signers            []signing.Address // the roster; none: an open network
	AllowedPeers       []peer.ID
	MinimumSignerCount int         // the quorum
	PrivateKey         signing.Key // zero: KeyFile has it
	KeyFile            string
	DataDir            string
	DatabaseURL        string       // empty: prices.db in DataDir
	NodeDatabaseURL    string       // of the nodes' own database role; only migrations read it
	Pairs              []price.Pair // ascending by bytes, each once
	Sources            []string     // where prices come from, the first one first
	PriceRule          source.Rule
	MinimumSources     int           // 0: as many as the rule needs
	PriceURL           string        // empty: each source's own address
	FetchPriceInterval time.Duration // whole seconds, as SettlePeriod and FlushInterval
	MaxDeviation       uint64        // ppm
	DeviationThreshold uint64        // ppm; 0: a price is signed in each round
	Heartbeat          time.Duration // of prices that don't move
	SettlePeriod       time.Duration
	FlushInterval      time.Duration
	ClockSkew          time.Duration
	Archive            time.Duration
	APIAddr            string
	APIOrigins         []string // "*": all
	MetricsAddr        string   // empty: /metrics is at APIAddr alone
	LogLevel           slog.Level
	LogFormat          string // auto, text or json

	// SignersFile is the file that GP_SIGNERS or GP_ROSTERFILE names. A node follows it in place of Signers.
	SignersFile string
	// Roster is what Load found in that file. Signers has its members at that time.
	Roster *roster.Roster
	// IgnoredRosterFile is GP_ROSTERFILE if it has given way to a list of other members.
	IgnoredRosterFile string

	values   []Setting // in force, for Values
	warnings []string
}

// Warnings returns a message for each setting, or item of a list, that Load accepted but ignores. Each
// message names the variable and the fix, and contains no secret.
func (c Config) Warnings() []string { return c.warnings }

// Values returns the settings in force of a Config that Load has made, in the order of the documentation.
// Secrets are redacted.
func (c Config) Values() []Setting { return c.values }

// PairOrder returns the pairs as GP_PAIRS lists them, for showing them to people. It is empty unless Load has
// made the Config.
func (c Config) PairOrder() []price.Pair {
	var pairs []price.Pair
	for _, setting := range c.values {
		if setting.Name != "GP_PAIRS" {
			continue
		}
		for _, name := range input.List(setting.Value) {
			pair, _ := input.Pair(name) // Load has checked it
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

// KeyPath returns the file of the node's key, for use if PrivateKey is zero.
func (c Config) KeyPath() string {
	if c.KeyFile != "" {
		return c.KeyFile
	}
	return filepath.Join(c.DataDir, "node.key")
}

// JournalPath returns the file of the node's journal. Each network has its own.
func (c Config) JournalPath() string { return filepath.Join(c.DataDir, c.Network+".db") }

// embeddedScheme begins the URL of an embedded price store.
const embeddedScheme = "sqlite:"

// StoreURL returns the URL of the price store: DatabaseURL, or that of the embedded store in DataDir.
func (c Config) StoreURL() string {
	if c.DatabaseURL != "" {
		return c.DatabaseURL
	}
	return embeddedScheme + filepath.Join(c.DataDir, "prices.db")
}

// EmbeddedStore returns the file of an embedded price store by its URL, sqlite:FILE. For other URLs ok is
// false.
func EmbeddedStore(storeURL string) (file string, ok bool) {
	return strings.CutPrefix(storeURL, embeddedScheme)
}

// NetworkRule describes the valid names of networks.
const NetworkRule = "1 to 32 of a-z, 0-9 and -, not beginning with -, and not 'prices'"

var networkName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)

// ValidNetwork reports whether a network can have the name. The journal of "prices" would be prices.db, which
// is the embedded price store.
func ValidNetwork(name string) bool {
	return name != "prices" && networkName.MatchString(name)
}

// String has the name of the network alone. So a Config that is printed or logged by mistake shows no secret,
// not even one of a field that is added later. Values shows the settings.
func (c Config) String() string { return "settings of network " + c.Network }

// GoString hides secrets from %#v as String does from %v.
func (c Config) GoString() string { return c.String() }

// LogValue implements slog.LogValuer with String.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }

// MarshalText makes encoders write String and no fields.
func (c Config) MarshalText() ([]byte, error) { return []byte(c.String()), nil }
