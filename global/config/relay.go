package config

import (
	"errors"
	"fmt"
	"math/big"
	"net/url"
	"path/filepath"
	"time"

	"github.com/kelseyhightower/envconfig"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Relay is a valid set of a relay's settings. LoadRelay makes one from the environment; a program that embeds a relay
// may fill one itself. The fields are named and ordered as the variables are.
type Relay struct {
	Nodes     []string // URLs
	RPC       string
	Contract  signing.Address
	Threshold uint64 // ppm
	Heartbeat time.Duration
	Others    []signing.Address
	MaxFee    uint64   // wei for a unit of gas
	MaxSpend  *big.Int // wei a day

	Pairs   []price.Pair // of a node's variables, as what follows
	APIAddr string
	DataDir string

	// SignersFile is GP_SIGNERS if that names a file. The relay then pushes only prices that hold by this
	// roster too. It may be empty.
	SignersFile string
	// MinimumSignerCount is the quorum of that roster, unless the file names one.
	MinimumSignerCount int
}

// KeyPath returns the file of the key that pays.
func (r *Relay) KeyPath() string { return filepath.Join(r.DataDir, "relay.key") }

// rawRelay holds the variables of a relay as they are in the environment, as raw holds those of a node.
type rawRelay struct {
	RelayNodes     string `default:"http://127.0.0.1:9000" secret:"true" desc:"URLs of the nodes whose prices the relay takes, comma list"`
	RelayRPC       string `secret:"true" desc:"JSON-RPC URL of the chain, http or https"`
	RelayContract  string `desc:"address of the contract GossipPrice"`
	RelayThreshold string `default:"0.5%" desc:"push a price if it moved by that much from the contract's"`
	RelayHeartbeat string `default:"1h" desc:"push a price if its round began that long after the round of the contract's price"`
	RelayOthers    string `desc:"addresses of the other relays of this contract, comma list: they take turns"`
	RelayMaxFee    string `default:"50" desc:"the most to pay for a unit of gas, in gwei; while the chain wants more, nothing is pushed"`
	RelayMaxSpend  string `default:"0.05" desc:"the most to spend in a day (UTC), in the chain's coin"`
}

// RelaySettings returns all variables that only a relay reads, in the order of the documentation.
func RelaySettings() []Setting { return settingsOf(new(rawRelay)) }

// LoadRelay reads the settings of a relay, and those of a node, of which a relay uses GP_PAIRS, GP_APIADDR,
// GP_DATADIR, GP_LOGLEVEL and GP_LOGFORMAT, and with a file in GP_SIGNERS that file and
// GP_MINIMUMSIGNERCOUNT. Errors are those of Load.
func LoadRelay() (Config, Relay, error) {
	c, err := Load()
	if err != nil {
		return Config{}, Relay{}, err
	}
	var r rawRelay
	if err := envconfig.Process(prefix, &r); err != nil {
		return Config{}, Relay{}, fmt.Errorf("read environment: %w", err)
	}
	setDefaults(&r)
	var p parser
	relay := p.relay(&r)
	relay.Pairs, relay.APIAddr, relay.DataDir = c.Pairs, c.APIAddr, c.DataDir
	relay.SignersFile = c.SignersFile
	relay.MinimumSignerCount = c.MinimumSignerCount
	if len(p.faults) > 0 {
		return Config{}, Relay{}, invalid(p.faults)
	}
	return c, relay, nil
}

func (p *parser) relay(r *rawRelay) Relay {
	contract, err := signing.ParseAddress(r.RelayContract)
	if err != nil {
		p.fault("GP_RELAYCONTRACT", roster.HideKeys(r.RelayContract), wantAddress)
	}
	if _, err := parseHTTP(r.RelayRPC); err != nil {
		p.fault("GP_RELAYRPC", hidden, "an http or https URL")
	}
	relay := Relay{
		Nodes:     items(p, "GP_RELAYNODES", r.RelayNodes, "the URL of a node such as http://10.0.0.7:9000", parseHTTP),
		RPC:       r.RelayRPC,
		Contract:  contract,
		Threshold: p.ppm("GP_RELAYTHRESHOLD", r.RelayThreshold),
		Heartbeat: p.duration("GP_RELAYHEARTBEAT", r.RelayHeartbeat, time.Second, maxInterval),
		Others:    p.addresses("GP_RELAYOTHERS", r.RelayOthers),
		MaxFee:    p.coins("GP_RELAYMAXFEE", r.RelayMaxFee, 1e9, 1_000_000).Uint64(),
		MaxSpend:  p.coins("GP_RELAYMAXSPEND", r.RelayMaxSpend, 1, 1_000_000),
	}
	once(p, "GP_RELAYOTHERS", relay.Others)
	return relay
}

func parseHTTP(value string) (string, error) {
	u, err := url.Parse(value)
	if err == nil && !isHTTP(u) {
		err = errors.New("want http or https")
	}
	return value, err
}

// coins parses a decimal number of coins, or of parts of which there are so many in a coin, and returns wei.
func (p *parser) coins(name, value string, parts, most int64) *big.Int {
	amount, err := price.Parse(value) // it has 18 decimals, as coins have
	word := amount.Word()
	wei := new(big.Int).SetBytes(word[:])
	if err != nil || wei.Cmp(new(big.Int).Mul(big.NewInt(most), big.NewInt(1e18))) > 0 {
		p.fault(name, value, fmt.Sprintf("a number above 0 and up to %d, such as 0.05", most))
	}
	return wei.Div(wei, big.NewInt(parts))
}
