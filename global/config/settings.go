package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/agext/levenshtein"

	"github.com/gossip-price/gossip-price/global/input"
)

// raw holds the variables of a node. It is the one list of settings: the documentation's table and the help
// are made from its tags.
//
// The tag of a default is "defaultValue". With "default", envconfig would apply it itself: only to unset
// variables, not to empty ones, and before the files of secrets are read.
type raw struct {
	Bootstrap          variable `defaultValue:"false" desc:"run as a bootstrap node, which only connects others: no price, no signature, no database"`
	BootstrapAddr      variable `desc:"addresses of bootstrap nodes, comma list of multiaddrs that end in /p2p/ID"`
	ConnectionAddr     variable `defaultValue:"/ip4/0.0.0.0/tcp/8000,/ip6/::/tcp/8000" desc:"where to listen for peers, comma list of multiaddrs; the default works without IPv6 too"`
	ExternalAddr       variable `desc:"the public address of this node, if it is behind NAT or in a container; comma list of multiaddrs"`
	Network            variable `defaultValue:"gossip-price" desc:"name of the network; networks of different names never mix"`
	NetworkKey         variable `secret:"true" desc:"32 bytes hex shared by the network; nobody connects without it"`
	Signers            variable `desc:"the roster: a file with members, quorum and their dates, read every 5 s, or a comma list of addresses; unset: an open network, everybody is a member"`
	RosterFile         variable `desc:"path of the roster, set by the compose file and local.sh of org new; overrides GP_SIGNERS, unless that is a list that matches no period of the file. If both name existing but different files, the node warns"`
	AllowedPeers       variable `desc:"peer IDs that may connect besides the roster and the bootstrap nodes, comma list"`
	MinimumSignerCount variable `defaultValue:"3" desc:"quorum: how many members must sign a price, at most 31; not used if the file of GP_SIGNERS names a quorum"`
	PrivateKey         variable `secret:"true" desc:"the node's secp256k1 key, 64 hex digits: signer and peer identity"`
	KeyFile            variable `desc:"file with the key instead; unset: node.key in GP_DATADIR, made on the first start"`
	DataDir            variable `desc:"folder for the key, the journal and the embedded price store, an absolute path; default ~/.gossip-price"`
	DatabaseURL        variable `secret:"url" desc:"price store: postgres://USER:PASSWORD@HOST/DB or sqlite:FILE; unset: prices.db in GP_DATADIR"`
	NodeDatabaseURL    variable `secret:"url" desc:"read by migrate only: the nodes' GP_DATABASEURL; migrate makes its user and gives it the rights of a node"`
	Pairs              variable `defaultValue:"ETH-USD" desc:"the pairs to price, comma list of BASE-QUOTE; about 1,000 at most"`
	Sources            variable `defaultValue:"coinbase,kraken,bitstamp,gemini" desc:"where prices come from, comma list of names in docs/sources.md, the first one first; coinbase alone if GP_PRICEURL is set"`
	PriceRule          variable `defaultValue:"first" desc:"first: the price of the first source, unless the others agree that it is wrong; median: that of all sources, if most agree"`
	MinimumSources     variable `desc:"how many sources must have a price of a pair; unset: as many as the rule needs"`
	PriceURL           variable `secret:"url" desc:"a server that answers like the sources, each at /NAME, or like the only one; unset: the sources themselves"`
	FetchPriceInterval variable `defaultValue:"10m" desc:"length of a round; a bare number is seconds"`
	MaxDeviation       variable `defaultValue:"1%" desc:"how far from the price that this node saw a price may be to be signed"`
	DeviationThreshold variable `desc:"sign a price only when it has moved by more than that, such as 0.5%, or after GP_HEARTBEAT; unset: in each round"`
	Heartbeat          variable `defaultValue:"1h" desc:"with GP_DEVIATIONTHRESHOLD: how long after its last one a price is signed again though it did not move, at most 24h"`
	SettlePeriod       variable `defaultValue:"30s" desc:"how long after its last signature a price is written"`
	FlushInterval      variable `defaultValue:"30s" desc:"how often settled prices are written"`
	ClockSkew          variable `defaultValue:"5s" desc:"how far apart the clocks of nodes may be; others ignore the prices of a node beyond it"`
	Archive            variable `defaultValue:"48h" desc:"how long signed prices, and what each node saw, are kept in GP_DATADIR, at least 24h"`
	APIAddr            variable `defaultValue:"127.0.0.1:9000" desc:"where HTTP is served: / for people, /healthz, /readyz, /metrics, and /v1, which /v1/openapi.json describes; HOST:PORT"`
	APIOrigins         variable `desc:"web pages whose scripts may read the API, comma list of origins such as https://example.com, or *; unset: none"`
	MetricsAddr        variable `desc:"a second address that serves /metrics and nothing else, for a Prometheus on another machine; HOST:PORT"`
	LogLevel           variable `defaultValue:"info" desc:"debug, info, warn or error"`
	LogFormat          variable `defaultValue:"auto" desc:"text, json, or auto: text on a terminal, json elsewhere"`
}

// rawRelay holds the variables that only a relay reads.
type rawRelay struct {
	RelayNodes     variable `defaultValue:"http://127.0.0.1:9000" secret:"url" desc:"URLs of the nodes whose prices the relay takes, comma list"`
	RelayRPC       variable `secret:"url" desc:"JSON-RPC URL of the chain, http or https"`
	RelayContract  variable `desc:"address of the contract GossipPrice"`
	RelayThreshold variable `defaultValue:"0.5%" desc:"push a price if it moved by that much from the contract's"`
	RelayHeartbeat variable `defaultValue:"1h" desc:"push a price if its round began that long after the round of the contract's price"`
	RelayOthers    variable `desc:"addresses of the other relays of this contract, comma list: they take turns"`
	RelayMaxFee    variable `defaultValue:"50" desc:"the most to pay for a unit of gas, in gwei; while the chain wants more, nothing is pushed"`
	RelayMaxSpend  variable `defaultValue:"0.05" desc:"the most to spend in a day (UTC), in the chain's coin"`
}

// Setting is one variable.
type Setting struct {
	Name        string // GP_...
	Default     string
	Description string
	Value       string // in force, secrets redacted; empty in Settings
	Secret      bool   // a variable with FileSuffix may name a file that has the value
	File        string // the file that Value was read from; empty: none
}

// Settings returns all variables of a node in the order of the documentation.
func Settings() []Setting { return settingsOf(new(raw)) }

// RelaySettings returns all variables that only a relay reads, in the order of the documentation.
func RelaySettings() []Setting { return settingsOf(new(rawRelay)) }

// prefix begins the name of every variable.
const prefix = "GP"

// variable is a field of raw or rawRelay.
type variable struct {
	name      string
	tag       reflect.StructTag
	text      string // trimmed, or the default; empty: unset
	untrimmed string // as the environment has it
	file      string // the path of a secret that is in a file
}

// Decode implements envconfig.Decoder.
func (v *variable) Decode(value string) error {
	v.text = input.Trim(value)
	v.untrimmed = value
	return nil
}

func (v *variable) setDefault(value string) {
	if v.text == "" && value != "" {
		v.text = value
		v.untrimmed = value
	}
}

func (v *variable) isSecret() bool { return v.tag.Get("secret") != "" }

func (v *variable) isURL() bool { return v.tag.Get("secret") == "url" }

// nameVariables gives each field of a *raw or *rawRelay its name and its tag, and returns the fields.
func nameVariables(table any) []*variable {
	var variables []*variable
	for field, value := range reflect.ValueOf(table).Elem().Fields() {
		v, _ := reflect.TypeAssert[*variable](value.Addr()) // the tables have no other type
		v.name = prefix + "_" + strings.ToUpper(field.Name)
		v.tag = field.Tag
		variables = append(variables, v)
	}
	return variables
}

// applyTags makes a table ready to be parsed: its variables get their names and their defaults.
func applyTags(table any) {
	for _, v := range nameVariables(table) {
		v.setDefault(v.tag.Get("defaultValue"))
	}
}

// settingsOf returns the variables of a table, without secrets.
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

var (
	// settingName finds a name also behind what shells and YAML put before it. Only the name is ever shown: the
	// rest of a line such as "GP_X: value" may be a secret.
	settingName = regexp.MustCompile(`^(?i:export\s+|set\s+|\$env:|-\s+)?["']?(GP_[\w.-]{0,64})`)

	// serviceLink matches the variables that Kubernetes gives each pod for a Service called gp or gp-node1.
	serviceLink = regexp.MustCompile(`^GP_([^=]+_)?(SERVICE_HOST=|SERVICE_PORT(_[^=]+)?=|` +
		`PORT_[0-9]+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?=|PORT=[a-z]+://)`)
)

// nameFaults finds variables that were meant as settings, but would not be read.
func nameFaults(environ []string) []string {
	known := knownNames()
	var faults []string
	for _, entry := range environ {
		written, value, _ := strings.Cut(entry, "=")
		match := settingName.FindStringSubmatch(input.Trim(written))
		if match == nil || input.Trim(value) == "" || serviceLink.MatchString(entry) {
			continue
		}
		name := match[1]
		if err := checkName(name, written, known); err != nil {
			faults = append(faults, fmt.Sprintf("%s: %v", name, err))
		}
	}
	return faults
}

// knownNames returns the names of all variables that a node or a relay reads.
func knownNames() (names []string) {
	for _, s := range append(Settings(), RelaySettings()...) {
		names = append(names, s.Name)
		if s.Secret {
			names = append(names, s.Name+FileSuffix)
		}
	}
	return names
}

// checkName checks a name, and all that was written before the equals sign.
func checkName(name, written string, known []string) error {
	removed := []string{"GP_PROPOSERS", "GP_PRICEFRESHNESS", "GP_STAGEDELAY"}
	switch {
	case slices.Contains(removed, name):
		return errors.New("not used since version 2: remove it")
	case !slices.Contains(known, name):
		return fmt.Errorf("no such setting; the nearest is %s", nearestName(name, known))
	case written == name:
		return nil
	case strings.HasPrefix(written, "\ufeff"):
		return errors.New("its file begins with a byte order mark: save it as UTF-8 without one")
	case input.Trim(written) == name:
		return fmt.Errorf("there is a blank beside its name: want %s=VALUE", name)
	default:
		return fmt.Errorf("there is text beside its name, such as export or a colon: want %s=VALUE", name)
	}
}

func nearestName(name string, known []string) string {
	distance := func(other string) int { return levenshtein.Distance(strings.ToUpper(name), other, nil) }
	return slices.MinFunc(known, func(a, b string) int { return distance(a) - distance(b) })
}
