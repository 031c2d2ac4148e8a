// Package config parses and validates the settings of a node or a relay. It may use the roster, the price sources'
// names, the environment and the files that settings name, but no network.
//
// A [Config] has the settings for an embedded node, which [github.com/gossip-price/gossip-price/node.Serve] runs.
// [Load] reads the GP_ environment variables and the files that they name. [Parse] takes the same names from a map,
// and reads no file, not even a secret's:
//
//	cfg, err := config.Parse(map[string]string{"GP_PAIRS": "ETH-USD,BTC-USD", "GP_FETCHPRICEINTERVAL": "15s"})
//
// Both report all invalid settings in a single error. The command "gossip-price config --explain" describes each one.
package config

import (
	"log/slog"
	"path/filepath"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Config is a valid set of node settings. Load builds one from the environment, and a program that embeds
// nodes may fill one in directly. The fields have the same names and order as the variables.
//
// Start from [Default] or [Parse], because a zero field doesn't select the default. Without a roster, any peer can sign.
// With a zero Archive, the journal keeps no history, and with a zero FetchPriceInterval or FlushInterval, the node
// panics.
type Config struct {
	Bootstrap          bool
	BootstrapAddr      []peer.AddrInfo
	ConnectionAddr     []multiaddr.Multiaddr
	ExternalAddr       []multiaddr.Multiaddr
	Network            string
	NetworkKey         []byte            // 32 bytes, or nil
	Signers            []signing.Address // the members; empty for an open network
	AllowedPeers       []peer.ID
	MinimumSignerCount int         // the quorum
	PrivateKey         signing.Key // if zero, the key is read from KeyPath
	KeyFile            string
	KeyPasswordFile    string // if set, the file at KeyPath is a V3 keystore
	RemoteKey          string // such as awskms://ALIAS; if set, there is no key file
	DataDir            string
	DatabaseURL        string       // if empty, prices.db in DataDir is used
	NodeDatabaseURL    string       // URL of the nodes' database role; used only by migrations
	Pairs              []price.Pair // sorted bytewise, without duplicates
	Sources            []string     // such as kraken or binance:USDT, starting with the primary source
	PriceRule          source.Rule
	MedianTolerance    uint64        // ppm; if 0, MaxDeviation applies
	MinimumSources     int           // if 0, only PriceRule's own requirements apply
	FeedsFile          string        // GP_FEEDS
	SharedFeeds        bool          // FeedsFile is the shared file beside the roster
	PriceURL           string        // if empty, requests go to the exchanges
	FetchPriceInterval time.Duration // whole seconds, like SettlePeriod and FlushInterval
	MaxDeviation       uint64        // ppm
	QuorumTolerance    uint64        // ppm; if 0, MaxDeviation applies
	DeviationThreshold uint64        // ppm; if 0, a price is signed every round
	Heartbeat          time.Duration // heartbeat interval: how long until an unchanged price is signed again
	SettlePeriod       time.Duration
	FlushInterval      time.Duration
	ClockSkew          time.Duration
	Archive            time.Duration
	APIAddr            string
	APIOrigins         []string // "*" allows any origin
	MetricsAddr        string   // if empty, /metrics is served only at APIAddr
	LogLevel           slog.Level
	LogFormat          string // auto, text or json

	// SignersFile is the roster file named by GP_SIGNERS or GP_ROSTERFILE. If it is set, a node watches the
	// file instead of using Signers.
	SignersFile string
	// Roster is the content of SignersFile when Load ran. Signers lists the members at that time.
	Roster *roster.Roster
	// Feeds is the content of FeedsFile, or nil. It is opaque: pass it on as source.Config.Feeds.
	Feeds *feeds.File

	values   []Setting // the effective settings, for Values
	warnings []string

	isQuorumUnstated bool // MinimumSignerCount was filled in with its default
}

// StatedQuorum returns MinimumSignerCount, or 0 if that is only the default. Pass it to [roster.Open].
func (c Config) StatedQuorum() int {
	if c.isQuorumUnstated && c.MinimumSignerCount == roster.DefaultQuorum {
		return 0
	}
	return c.MinimumSignerCount
}

// Warnings returns a message for each setting or list item that is valid, but ignored or unsafe. Each message names
// the variable or the line of the feeds file and the fix, and contains no secrets.
func (c Config) Warnings() []string { return c.warnings }

// Values returns the effective settings in documentation order, with secrets redacted. It is empty unless the
// Config came from Load.
func (c Config) Values() []Setting { return c.values }

// PairOrder returns the pairs in the order that GP_PAIRS lists them, for display. It is empty unless the
// Config came from Load.
func (c Config) PairOrder() []price.Pair {
	var pairs []price.Pair
	for _, setting := range c.values {
		if setting.Name != "GP_PAIRS" {
			continue
		}
		for _, name := range input.List(setting.Value) {
			pair, _ := input.Pair(name) // already validated by Load
			pairs = append(pairs, pair)
		}
	}
	return pairs
}

// KeyPath returns the path of the node's key file, which is used if PrivateKey is zero.
func (c Config) KeyPath() string {
	if c.KeyFile != "" {
		return c.KeyFile
	}
	return filepath.Join(c.DataDir, "node.key")
}

// JournalPath returns the path of the node's journal. Each network has a separate journal.
func (c Config) JournalPath() string { return filepath.Join(c.DataDir, c.Network+".db") }

// embeddedScheme is the URL prefix of an embedded SQLite database.
const embeddedScheme = "sqlite:"

// StoreURL returns the URL of the database: DatabaseURL if it is set, otherwise the embedded database in
// DataDir.
func (c Config) StoreURL() string {
	if c.DatabaseURL != "" {
		return c.DatabaseURL
	}
	return embeddedScheme + filepath.Join(c.DataDir, "prices.db")
}

// EmbeddedStore returns the file path from a sqlite:FILE URL. For any other URL, ok is false.
func EmbeddedStore(storeURL string) (file string, ok bool) {
	return strings.CutPrefix(storeURL, embeddedScheme)
}

// String returns only the network name, so that a Config printed or logged by mistake never leaks a secret,
// even from a field added later. Use Values to show the settings.
func (c Config) String() string { return "settings of network " + c.Network }

// GoString hides secrets from %#v as String does from %v.
func (c Config) GoString() string { return c.String() }

// LogValue implements slog.LogValuer by returning String.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }

// MarshalText returns String, so that encoders don't write the fields.
func (c Config) MarshalText() ([]byte, error) { return []byte(c.String()), nil }
