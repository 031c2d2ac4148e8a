package config

import (
	"cmp"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Relay is a valid set of relay settings. LoadRelay builds one from the environment. The fields up to MaxSpend
// are named after the GP_RELAY variables, in the same order.
type Relay struct {
	Nodes     []string // URLs
	RPC       string   // one URL or several; see RPCURLs
	Contract  signing.Address
	Threshold uint64 // ppm
	Heartbeat time.Duration
	Others    []signing.Address
	MaxFee    uint64   // wei per unit of gas
	MaxSpend  *big.Int // wei per day

	// Thresholds overrides Threshold for some pairs, in ppm. It may be nil.
	Thresholds map[price.Pair]uint64

	Pairs       []price.Pair // this field and the following ones come from the node settings
	APIAddr     string
	MetricsAddr string
	DataDir     string

	// DeviationThreshold is the nodes' threshold in ppm, which the relay assumes until a node reports its own.
	DeviationThreshold uint64

	KeyFile         string // if empty, relay.key in DataDir is used
	KeyPasswordFile string // if set, the file at KeyPath is a V3 keystore
	RemoteKey       string // such as awskms://ALIAS; if set, there is no key file

	// SignersFile is the roster file named by GP_SIGNERS or GP_ROSTERFILE, if any. If it is set, the relay
	// pushes only prices that are also valid under that roster.
	SignersFile string
	// MinimumSignerCount is the stated quorum for that roster, or 0. The file's own quorum overrides it.
	MinimumSignerCount int

	// AllPairs makes the relay warn if the nodes sign a pair that is not in Pairs. LoadRelay sets it unless the
	// operator has chosen the pairs with GP_PAIRS.
	AllPairs bool

	values []Setting // the effective settings, for LogAttr
}

// KeyPath returns the path of the key file for the account that pays for gas.
func (r *Relay) KeyPath() string { return cmp.Or(r.KeyFile, filepath.Join(r.DataDir, "relay.key")) }

// ThresholdOf returns how far a pair's on-chain price may be from the market, in ppm.
func (r *Relay) ThresholdOf(pair price.Pair) uint64 {
	if own, found := r.Thresholds[pair]; found {
		return own
	}
	return r.Threshold
}

// RelayHeartbeat returns the default of GP_RELAYHEARTBEAT for this network. Less would make a relay unready in a quiet market.
func (c *Config) RelayHeartbeat() time.Duration {
	if c.DeviationThreshold > 0 {
		return max(time.Hour, c.Heartbeat)
	}
	return time.Hour
}

// ParsePushing returns only the thresholds and the heartbeat interval of this network's relays. get returns a setting.
func (c *Config) ParsePushing(get func(name string) string) (relay Relay, _ error) {
	var r rawRelay
	var p parser
	for _, v := range nameVariables(&r) {
		v.set(get(v.name))
	}
	r.RelayHeartbeat.setDefault(c.RelayHeartbeat().String())
	applyTags(&r)
	relay.Threshold, relay.Thresholds = p.thresholds(&r.RelayThreshold, nil) // a relay may push more pairs
	relay.Heartbeat = parseOne(&p, &r.RelayHeartbeat, durationIn(time.Second, maxInterval))
	return relay, p.err()
}

// LoadRelay loads both the node settings and the relay settings. Of the node settings, a relay uses GP_PAIRS,
// GP_DEVIATIONTHRESHOLD, GP_APIADDR, GP_METRICSADDR, GP_DATADIR, GP_LOGLEVEL and GP_LOGFORMAT, plus the roster file and
// GP_MINIMUMSIGNERCOUNT if a roster file is configured. It reports errors in the same way as Load.
func LoadRelay() (Config, Relay, error) { return Defaults{}.LoadRelay() }

// LoadRelay is like the function [LoadRelay], but takes unset variables from d.
func (d Defaults) LoadRelay() (Config, Relay, error) {
	c, err := load(d, (*parser).readRoster)
	if err != nil {
		return Config{}, Relay{}, err
	}
	var r rawRelay
	var p parser
	p.readEnvironment(&r)
	setDefaults(&r, d)
	applyTags(&r)
	relay := p.relay(&r, &c)
	if err := p.err(); err != nil {
		return Config{}, Relay{}, err
	}
	c.warnings = append(c.warnings, p.warnings...)
	relay.AllPairs = input.Trim(os.Getenv("GP_PAIRS")) == ""
	relay.values = append(settingsOf(&r), usedByRelay(c.values)...)
	return c, relay, nil
}

// The relay's limits have no default, because only the operator knows the chain and the budget. "Budget for a crash" in
// docs/guides/relay.md derives the suggested values.
const (
	wantMaxFee = "set the highest gas price that the relay may pay, in gwei. The contract's price freezes while gas " +
		"costs more. On Ethereum, 1500 covers the recorded crashes (see docs/guides/relay.md)"
	wantMaxSpend = "set the most that the relay may spend per day, in the native token. The contract's price freezes " +
		"once that is spent. On Ethereum, 30 covers the recorded crashes for one pair, and 220 for 20 pairs " +
		"(see docs/guides/relay.md)"
)

func (p *parser) relay(r *rawRelay, node *Config) Relay {
	p.require(&r.RelayRPC, wantURL)
	p.require(&r.RelayContract, roster.WantAddress)
	p.require(&r.RelayMaxFee, wantMaxFee)
	p.require(&r.RelayMaxSpend, wantMaxSpend)
	remoteKey := p.remoteKey(&r.RelayRemoteKey, &r.RelayKeyFile, &r.RelayKeyPassword_File)
	threshold, thresholds := p.thresholds(&r.RelayThreshold, node.Pairs)
	return Relay{
		Nodes:              parseList(p, &r.RelayNodes, input.HTTPURL),
		RPC:                parseOne(p, &r.RelayRPC, parseRPC),
		Contract:           parseOne(p, &r.RelayContract, parseAddress),
		Threshold:          threshold,
		Thresholds:         thresholds,
		Heartbeat:          parseOne(p, &r.RelayHeartbeat, durationIn(time.Second, maxInterval)),
		Others:             p.addresses(&r.RelayOthers),
		MaxFee:             parseOne(p, &r.RelayMaxFee, parseGwei),
		MaxSpend:           parseOne(p, &r.RelayMaxSpend, parseTokenAmount),
		Pairs:              node.Pairs,
		APIAddr:            node.APIAddr,
		MetricsAddr:        node.MetricsAddr,
		DataDir:            node.DataDir,
		DeviationThreshold: node.DeviationThreshold,
		KeyFile:            p.parseUntrimmed(&r.RelayKeyFile, input.Path),
		KeyPasswordFile:    p.parseUntrimmed(&r.RelayKeyPassword_File, input.Path),
		RemoteKey:          remoteKey,
		SignersFile:        node.SignersFile,
		MinimumSignerCount: node.StatedQuorum(),
	}
}

// parseAddress omits the text from its error, because it may be a private key.
func parseAddress(text string) (signing.Address, error) {
	address, err := signing.ParseAddress(text)
	if err != nil {
		return signing.Address{}, errors.New(roster.WantAddress)
	}
	return address, nil
}

// RelayRPC returns GP_RELAYRPC or the content of GP_RELAYRPC_FILE, or "" if neither is set. It is for
// commands that need no other setting. The error wraps ErrInvalid and never includes any part of the URL.
func RelayRPC() (string, error) {
	var r rawRelay
	nameVariables(&r)
	r.RelayRPC.set(os.Getenv(r.RelayRPC.name))
	var p parser
	p.readSecretFile(&r.RelayRPC)
	rpc := parseOne(&p, &r.RelayRPC, parseRPC)
	return rpc, p.err()
}
