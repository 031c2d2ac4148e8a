// Package config reads the settings of a node from GP_ variables, once, and reports all faults at once.
package config

import (
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/multiformats/go-multiaddr"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
)

// Config is a valid set of settings. Load makes one from the environment; a program that embeds nodes may fill one
// itself. The fields are named and ordered as the variables are.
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
	LogLevel           slog.Level
	LogFormat          string // auto, text or json

	// SignersFile is the file that GP_SIGNERS or GP_ROSTERFILE names. A node follows it in place of Signers.
	SignersFile string
	// Roster is what Load found in that file. Signers has its members at that time.
	Roster *roster.Roster
	// IgnoredRosterFile is GP_ROSTERFILE if it has given way to a list of other members.
	IgnoredRosterFile string

	values []Setting // in force, for Values
}

// Values returns the settings in force of a Config that Load has made, in the order of the documentation. Secrets are
// redacted.
func (c Config) Values() []Setting { return c.values }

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

// EmbeddedStore returns the file of an embedded price store by its URL, sqlite:FILE. For other URLs ok is false.
func EmbeddedStore(storeURL string) (file string, ok bool) {
	return strings.CutPrefix(storeURL, embeddedScheme)
}

// NetworkRule describes the valid names of networks.
const NetworkRule = "1 to 32 of a-z, 0-9 and -, not beginning with -, and not 'prices'"

// ValidNetwork reports whether a network can have the name. The journal of "prices" would be prices.db, which is the
// embedded price store.
func ValidNetwork(name string) bool {
	return name != "prices" && regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`).MatchString(name)
}

// String has the name of the network alone. So a Config that is printed or logged by mistake shows no secret, not even
// one of a field that is added later. Values shows the settings.
func (c Config) String() string { return "settings of network " + c.Network }

// GoString hides secrets from %#v as String does from %v.
func (c Config) GoString() string { return c.String() }

// LogValue implements slog.LogValuer with String.
func (c Config) LogValue() slog.Value { return slog.StringValue(c.String()) }

// MarshalText makes encoders write String and no fields.
func (c Config) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// hidden stands for a secret.
const hidden = "(hidden)"

// RedactURL returns a database or price URL without its password, be it before the host or in the query. If an
// unescaped password may be elsewhere in the URL, it returns "(hidden)".
func RedactURL(s string) string {
	if _, ok := EmbeddedStore(s); ok {
		return s
	}
	u, err := url.Parse(s)
	if err != nil || u.Scheme == "" || u.Fragment != "" || strings.Contains(u.Opaque+u.Path+u.RawQuery, "@") {
		return hidden
	}
	q, err := url.ParseQuery(u.RawQuery)
	if err != nil || q.Has("password") || q.Has("sslpassword") {
		u.RawQuery = hidden
	}
	return u.Redacted()
}

// prefix begins the name of every variable.
const prefix = "GP"

// raw holds the variables as they are in the environment. It is the one list of settings: the documentation's table and
// the help are made from its tags.
type raw struct {
	Bootstrap          string `default:"false" desc:"run as a bootstrap node, which only connects others: no price, no signature, no database"`
	BootstrapAddr      string `desc:"addresses of bootstrap nodes, comma list of multiaddrs that end in /p2p/ID"`
	ConnectionAddr     string `default:"/ip4/0.0.0.0/tcp/8000" desc:"where to listen for peers, comma list of multiaddrs"`
	ExternalAddr       string `desc:"the public address of this node, if it is behind NAT or in a container; comma list of multiaddrs"`
	Network            string `default:"gossip-price" desc:"name of the network; networks of different names never mix"`
	NetworkKey         string `secret:"true" desc:"32 bytes hex shared by the network; nobody connects without it"`
	Signers            string `desc:"the roster: a file with members, quorum and their dates, read every 5 s, or a comma list of addresses; unset: an open network, everybody is a member"`
	RosterFile         string `desc:"path of the roster, set by the compose file and local.sh of org new; overrides GP_SIGNERS, unless that is a list that matches no period of the file"`
	AllowedPeers       string `desc:"peer IDs that may connect besides the roster and the bootstrap nodes, comma list"`
	MinimumSignerCount string `default:"3" desc:"quorum: how many members must sign a price, at most 31; not used if the file of GP_SIGNERS names a quorum"`
	PrivateKey         string `secret:"true" desc:"the node's secp256k1 key, 64 hex digits: signer and peer identity"`
	KeyFile            string `desc:"file with the key instead; unset: node.key in GP_DATADIR, made on the first start"`
	DataDir            string `desc:"folder for the key, the journal and the embedded price store, an absolute path; default ~/.gossip-price"`
	DatabaseURL        string `secret:"url" desc:"price store: postgres://USER:PASSWORD@HOST/DB or sqlite:FILE; unset: prices.db in GP_DATADIR"`
	NodeDatabaseURL    string `secret:"url" desc:"read by migrate only: the nodes' GP_DATABASEURL; migrate makes its user and gives it the rights of a node"`
	Pairs              string `default:"ETH-USD" desc:"the pairs to price, comma list of BASE-QUOTE; about 1,000 at most"`
	Sources            string `default:"coinbase,kraken,bitstamp,gemini" desc:"where prices come from, comma list of names in docs/sources.md, the first one first; coinbase alone if GP_PRICEURL is set"`
	PriceRule          string `default:"first" desc:"first: the price of the first source, unless the others agree that it is wrong; median: that of all sources, if most agree"`
	MinimumSources     string `desc:"how many sources must have a price of a pair; unset: as many as the rule needs"`
	PriceURL           string `secret:"url" desc:"a server that answers like the sources, each at /NAME, or like the only one; unset: the sources themselves"`
	FetchPriceInterval string `default:"10m" desc:"length of a round; a bare number is seconds"`
	MaxDeviation       string `default:"1%" desc:"how far from the price that this node saw a price may be to be signed"`
	DeviationThreshold string `desc:"sign a price only when it has moved by more than that, such as 0.5%, or after GP_HEARTBEAT; unset: in each round"`
	Heartbeat          string `default:"1h" desc:"with GP_DEVIATIONTHRESHOLD: how long after its last one a price is signed again though it did not move, at most 24h"`
	SettlePeriod       string `default:"30s" desc:"how long after its last signature a price is written"`
	FlushInterval      string `default:"30s" desc:"how often settled prices are written"`
	ClockSkew          string `default:"5s" desc:"how far apart the clocks of nodes may be; others ignore the prices of a node beyond it"`
	Archive            string `default:"48h" desc:"how long signed prices, and what each node saw, are kept in GP_DATADIR, at least 24h"`
	APIAddr            string `default:"127.0.0.1:9000" desc:"where HTTP is served: / for people, /healthz, /readyz, /metrics, and /v1, which /v1/openapi.json describes; HOST:PORT"`
	APIOrigins         string `desc:"web pages whose scripts may read the API, comma list of origins such as https://example.com, or *; unset: none"`
	LogLevel           string `default:"info" desc:"debug, info, warn or error"`
	LogFormat          string `default:"auto" desc:"text, json, or auto: text on a terminal, json elsewhere"`
}

// Setting is one variable.
type Setting struct {
	Name        string // GP_...
	Default     string
	Description string
	Value       string // in force, secrets redacted; empty in Settings
	secret      string // "", "true" or "url"
}

// Settings returns all variables of a node in the order of the documentation.
func Settings() []Setting { return settingsOf(new(raw)) }

// settingsOf returns the variables with the values that a pointer to a struct of them has.
func settingsOf(variables any) []Setting {
	v := reflect.ValueOf(variables).Elem()
	list := make([]Setting, v.NumField())
	for i := range list {
		f := v.Type().Field(i)
		list[i] = Setting{
			Name:        prefix + "_" + strings.ToUpper(f.Name),
			Default:     f.Tag.Get("default"),
			Description: f.Tag.Get("desc"),
			Value:       v.Field(i).String(),
			secret:      f.Tag.Get("secret"),
		}
	}
	return list
}

// redacted returns the variables with the values of r, without secrets.
func (r *raw) redacted() []Setting {
	list := settingsOf(r)
	for i, s := range list {
		switch {
		case s.Value == "" || s.secret == "":
		case s.secret == "url":
			list[i].Value = RedactURL(s.Value)
		default:
			list[i].Value = "(set)"
		}
	}
	return list
}

// fillDefaults sets all empty variables that have a default: an empty variable counts as unset.
func (r *raw) fillDefaults() {
	if r.Sources == "" && r.PriceURL != "" {
		r.Sources = "coinbase"
	}
	setDefaults(r)
	if home, err := os.UserHomeDir(); err == nil && r.DataDir == "" {
		r.DataDir = filepath.Join(home, ".gossip-price")
	}
}

// setDefaults sets the empty variables of a pointer to a struct of them.
func setDefaults(variables any) {
	v := reflect.ValueOf(variables).Elem()
	for i := range v.NumField() {
		if v.Field(i).Len() == 0 {
			v.Field(i).SetString(v.Type().Field(i).Tag.Get("default"))
		}
	}
}
