package config

import (
	"reflect"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/global/input"
)

// raw holds the unparsed variables of a node. It is the only list of settings: the reference table and the
// help text are generated from its tags.
//
// Defaults use the tag "defaultValue" because envconfig would apply "default" itself. It would do so only for
// unset variables, not empty ones, and before secret files are read.
type raw struct {
	Bootstrap          variable `defaultValue:"false" desc:"Run as a bootstrap node, which only helps other nodes find each other."`
	BootstrapAddr      variable `tags:"public" desc:"Comma-separated multiaddrs of the bootstrap nodes, each ending in /p2p/ID."`
	ConnectionAddr     variable `defaultValue:"/ip4/0.0.0.0/tcp/8000,/ip6/::/tcp/8000" desc:"Comma-separated multiaddrs to listen on for peers."`
	ExternalAddr       variable `desc:"Comma-separated multiaddrs to announce to peers instead of the listen addresses. Set it behind NAT or in a container."`
	Network            variable `defaultValue:"gossip-price" tags:"public" desc:"Network name, which is part of every signature."`
	NetworkKey         variable `secret:"true" desc:"Pre-shared key (64 hex digits) that peers need in order to connect."`
	Signers            variable `tags:"compared" desc:"The roster: the path of a roster file, or comma-separated member addresses. Without a roster, any peer can sign, so a node without GP_NETWORKKEY or GP_ALLOWEDPEERS talks only to loopback and private addresses."`
	RosterFile         variable `desc:"Path of the roster file, set by the files that 'org new' generates. It overrides GP_SIGNERS, which must not contradict it."`
	AllowedPeers       variable `tags:"public" desc:"Comma-separated peer IDs that may connect in addition to members and bootstrap nodes."`
	MinimumSignerCount variable `defaultValue:"3" tags:"compared" desc:"The quorum: how many members must sign a price, at most 31. The default applies only to up to four members. A quorum in the roster file overrides it."`
	PrivateKey         variable `secret:"true" desc:"The node's secp256k1 private key (64 hex digits), used both for signing and as its peer identity."`
	KeyFile            variable `desc:"Path of a file or pipe containing the private key. If no key is set, the node uses node.key in GP_DATADIR, generating it on first start."`
	KeyPassword_File   variable `desc:"Path of a file or pipe containing the password of an encrypted key file (see docs/guides/keys.md)."` //nolint:staticcheck // the field's name is the variable's name
	RemoteKey          variable `desc:"Location of a key in a KMS or HSM, to use instead of a private key: awskms://ALIAS, gcpkms://projects/.../cryptoKeyVersions/N or command://PATH (see docs/guides/keys.md)."`
	DataDir            variable `desc:"Absolute path of the data directory, which contains the key, the journal and the embedded SQLite database. Defaults to ~/.gossip-price."`
	DatabaseURL        variable `secret:"url" desc:"Database for signed prices: postgres://USER:PASSWORD@HOST/DB or sqlite:FILE. Defaults to prices.db in GP_DATADIR."`
	NodeDatabaseURL    variable `secret:"url" desc:"The Postgres URL that the nodes use. Only 'migrate' uses this setting, to create that role and grant it the privileges a node needs."`
	Pairs              variable `defaultValue:"ETH-USD" tags:"compared,public" desc:"Comma-separated pairs to price, written as BASE-QUOTE. The limit is about 1,000 pairs."`
	Sources            variable `defaultValue:"coinbase,kraken,bitstamp,gemini" tags:"pricing,devnet" desc:"Comma-separated sources, starting with the primary source (see docs/guides/sources.md). A suffix, as in binance:USDT, converts from that currency. If GP_PRICEURL is set, the default is coinbase only."`
	PriceRule          variable `defaultValue:"first" tags:"pricing,devnet" desc:"How a node combines its sources. 'first' uses the primary source's price if another confirms it, and 'median' uses their median. A pair that is also a leg defaults to 'median'."`
	MedianTolerance    variable `tags:"pricing,devnet" desc:"Under 'median', how far sources may be from their median, and how wide a spread may be, when at least three have a price. A value such as 45% keeps prices coming in a crash. By default, the limits are GP_MAXDEVIATION and 1%."`
	MinimumSources     variable `tags:"pricing,devnet" desc:"Minimum number of sources that must return a price for a pair. By default, only the price rule applies."`
	Feeds              variable `desc:"Path of a YAML file with custom sources and per-pair settings, read at startup (see docs/guides/feeds.md)."`
	SharedFeeds        variable `defaultValue:"false" tags:"public" desc:"Unless GP_FEEDS is set, read feeds.yaml in the roster file's directory. A consortium uses this to share a feeds file."`
	PriceURL           variable `secret:"url" desc:"Base URL of a mock or proxy to use instead of the exchanges. With several exchanges, requests go to URL/EXCHANGE. Custom sources ignore it."`
	FetchPriceInterval variable `defaultValue:"10m" tags:"compared,public" desc:"Length of a round, which is how often prices are fetched. A number without a unit means seconds."`
	MaxDeviation       variable `defaultValue:"1%" tags:"compared,public,devnet" desc:"How far a source or a member may be from the median before it is an outlier. An outlier doesn't support a price, unless GP_MEDIANTOLERANCE (for sources) or GP_QUORUMTOLERANCE (for members) allows more."`
	QuorumTolerance    variable `tags:"compared,public,devnet" desc:"A price is signed only if a quorum of observations lies within this distance of it. Defaults to GP_MAXDEVIATION, which is also the minimum. A wider value keeps prices coming when nodes reach different exchanges in a crash, but two colluding members of four can move a price that far."`
	DeviationThreshold variable `tags:"compared,public" desc:"Sign a new price only when it differs from the last signed price by more than this percentage (such as 0.5%), or when GP_HEARTBEAT has passed. By default, a price is signed every round."`
	Heartbeat          variable `defaultValue:"1h" tags:"compared,public" desc:"Heartbeat interval: how long to wait before signing a price again when it has not moved, at most 24h. Applies only with GP_DEVIATIONTHRESHOLD."`
	SettlePeriod       variable `defaultValue:"30s" tags:"compared,public" desc:"How long to wait after a price's last signature before writing it to the database."`
	FlushInterval      variable `defaultValue:"30s" tags:"compared,public" desc:"Interval between database writes. Shorter rounds share a write, so by default their prices are stored up to a minute late."`
	ClockSkew          variable `defaultValue:"5s" tags:"compared,public" desc:"Tolerated clock difference between nodes. Peers may ignore a node whose clock is further off."`
	Archive            variable `defaultValue:"48h" desc:"How long the journal keeps certificates and their observations, at least 24h. Pending prices and database rows don't expire."`
	APIAddr            variable `defaultValue:"127.0.0.1:9000" desc:"HOST:PORT of the HTTP server, which serves the status page, the /v1 API, /healthz, /readyz and /metrics."`
	APIOrigins         variable `tags:"devnet" desc:"Comma-separated origins that may call the API from a browser (CORS), such as https://example.com, or * for any. By default, none may."`
	MetricsAddr        variable `desc:"HOST:PORT of an additional listener that serves only /metrics."`
	LogLevel           variable `defaultValue:"info" desc:"Minimum level to log: debug, info, warn or error."`
	LogFormat          variable `defaultValue:"auto" desc:"Log format: text, json or auto. 'auto' uses text on a terminal and JSON otherwise."`
}

// rawRelay holds the variables that only a relay reads.
type rawRelay struct {
	RelayNodes            variable `defaultValue:"http://127.0.0.1:9000" secret:"url" desc:"Comma-separated API URLs of the nodes that the relay reads prices from."`
	RelayRPC              variable `secret:"url" desc:"HTTP or HTTPS URL of the chain's JSON-RPC endpoint, or a comma-separated list in which the later ones are spares. Required."`
	RelayContract         variable `desc:"Address of the GossipPrice contract. Required."`
	RelayKeyFile          variable `desc:"Path of a file or pipe containing the key of the account that pays for gas. By default, the relay uses relay.key in GP_DATADIR, generating it on first start."`
	RelayKeyPassword_File variable `desc:"Like GP_KEYPASSWORD_FILE, for the relay's key."` //nolint:staticcheck // the field's name is the variable's name
	RelayRemoteKey        variable `desc:"Like GP_REMOTEKEY, for the relay's key."`
	RelayThreshold        variable `defaultValue:"0.5%" desc:"Push a price when it differs from the contract's price by at least this percentage, less the nodes' GP_DEVIATIONTHRESHOLD. Pairs can have their own, as in 0.5%,USDC-USD=0.1%."`
	RelayHeartbeat        variable `defaultValue:"1h" desc:"Push a price, even if it has not moved, when the contract's price is this old."`
	RelayOthers           variable `desc:"Comma-separated account addresses of the contract's other relays. Relays that list each other take turns."`
	RelayMaxFee           variable `desc:"Maximum fee per unit of gas, in gwei. The relay pushes nothing while gas costs more. Required (see docs/guides/relay.md)."`
	RelayMaxSpend         variable `desc:"Maximum gas spend per UTC day, in the chain's native token (such as ETH). Required (see docs/guides/relay.md)."`
}

// Setting describes one environment variable.
type Setting struct {
	Name        string // GP_...
	Default     string
	Description string
	Value       string // the effective value with secrets redacted; empty in the result of Settings
	Secret      bool   // if true, the value may also come from the file named by Name + FileSuffix
	File        string // the file that Value was read from, if any
}

// Settings returns all node settings in documentation order.
func Settings() []Setting { return settingsOf(new(raw)) }

// RelaySettings returns the relay-only settings in documentation order.
func RelaySettings() []Setting { return settingsOf(new(rawRelay)) }

// Tagged returns the names of the node settings that have a tag, in documentation order. The tags are:
//
//   - "compared": the setting must match across a network, so status heartbeats report it.
//   - "public": the setting is allowed in a consortium's network.env, which another party writes.
//   - "pricing": the setting is allowed there too, but each member may override it.
//   - "devnet": a devnet passes the setting on to its nodes.
func Tagged(tag string) (names []string) {
	for _, v := range nameVariables(new(raw)) {
		if slices.Contains(strings.Split(v.tag.Get("tags"), ","), tag) {
			names = append(names, v.name)
		}
	}
	return names
}

// prefix starts every variable name.
const prefix = "GP"

// variable is a field of raw or rawRelay.
type variable struct {
	name      string
	tag       reflect.StructTag
	text      string // the trimmed value or the default; empty if unset
	untrimmed string // the value exactly as it is in the environment
	file      string // the path of the secret file, if the value came from one
	isDefault bool   // nobody set the variable
}

// Decode implements envconfig.Decoder.
func (v *variable) Decode(value string) error {
	v.set(value)
	return nil
}

func (v *variable) set(value string) {
	v.text = input.Trim(value)
	v.untrimmed = value
}

func (v *variable) setDefault(value string) {
	if v.text == "" && value != "" {
		v.text = value
		v.untrimmed = value
		v.isDefault = true
	}
}

func (v *variable) isSecret() bool { return v.tag.Get("secret") != "" }

func (v *variable) isURL() bool { return v.tag.Get("secret") == "url" }

// nameVariables sets the name and tag of each field of a *raw or *rawRelay, and returns the fields.
func nameVariables(table any) []*variable {
	var variables []*variable
	for field, value := range reflect.ValueOf(table).Elem().Fields() {
		v, _ := reflect.TypeAssert[*variable](value.Addr()) // every field is a variable
		v.name = prefix + "_" + strings.ToUpper(field.Name)
		v.tag = field.Tag
		variables = append(variables, v)
	}
	return variables
}

// setDefaults gives each unset variable of a table its value in values.
func setDefaults(table any, values map[string]string) {
	for _, v := range nameVariables(table) {
		if value, ok := values[v.name]; ok && v.text == "" {
			v.set(value)
		}
	}
}

// applyTags prepares a table for parsing by setting each variable's name and default.
func applyTags(table any) {
	for _, v := range nameVariables(table) {
		v.setDefault(v.tag.Get("defaultValue"))
	}
}

// settingsOf returns the variables of a table with secrets redacted.
func settingsOf(table any) []Setting {
	var settings []Setting
	for _, v := range nameVariables(table) {
		settings = append(settings, Setting{
			Name:        v.name,
			Default:     v.tag.Get("defaultValue"),
			Description: v.tag.Get("desc"),
			Value:       v.redacted(),
			Secret:      v.isSecret(),
			File:        v.file,
		})
	}
	return settings
}
