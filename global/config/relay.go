package config

import (
	"errors"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"time"

	"github.com/kelseyhightower/envconfig"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
)

// Relay is a valid set of a relay's settings. LoadRelay makes one from the environment; a program that embeds
// a relay may fill one itself. The fields are named and ordered as the variables are.
type Relay struct {
	Nodes     []string // URLs
	RPC       string
	Contract  signing.Address
	Threshold uint64 // ppm
	Heartbeat time.Duration
	Others    []signing.Address
	MaxFee    uint64   // wei for a unit of gas
	MaxSpend  *big.Int // wei a day

	Pairs       []price.Pair // of a node's variables, as what follows
	APIAddr     string
	MetricsAddr string
	DataDir     string

	// SignersFile is GP_SIGNERS if that names a file. The relay then pushes only prices that hold by this
	// roster too. It may be empty.
	SignersFile string
	// MinimumSignerCount is the quorum of that roster, unless the file names one.
	MinimumSignerCount int

	values []Setting // in force, for LogAttr
}

// KeyPath returns the file of the key that pays.
func (r *Relay) KeyPath() string { return filepath.Join(r.DataDir, "relay.key") }

// LoadRelay reads the settings of a relay, and those of a node, of which a relay uses GP_PAIRS, GP_APIADDR,
// GP_METRICSADDR, GP_DATADIR, GP_LOGLEVEL and GP_LOGFORMAT, and with a file in GP_SIGNERS that file and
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
	var p parser
	p.readSecretFiles(&r)
	applyTags(&r)
	relay := p.relay(&r, &c)
	if err := p.err(); err != nil {
		return Config{}, Relay{}, err
	}
	relay.values = append(settingsOf(&r), usedByRelay(c.values)...)
	return c, relay, nil
}

func (p *parser) relay(r *rawRelay, node *Config) Relay {
	p.require(&r.RelayRPC, "want an http or https URL")
	p.require(&r.RelayContract, roster.WantAddress)
	return Relay{
		Nodes:              parseList(p, &r.RelayNodes, input.HTTPURL),
		RPC:                parseOne(p, &r.RelayRPC, input.HTTPURL),
		Contract:           parseOne(p, &r.RelayContract, parseAddress),
		Threshold:          parseOne(p, &r.RelayThreshold, parsePPM),
		Heartbeat:          parseOne(p, &r.RelayHeartbeat, durationIn(time.Second, maxInterval)),
		Others:             p.addresses(&r.RelayOthers),
		MaxFee:             parseOne(p, &r.RelayMaxFee, parseGwei),
		MaxSpend:           parseOne(p, &r.RelayMaxSpend, parseCoins),
		Pairs:              node.Pairs,
		APIAddr:            node.APIAddr,
		MetricsAddr:        node.MetricsAddr,
		DataDir:            node.DataDir,
		SignersFile:        node.SignersFile,
		MinimumSignerCount: node.MinimumSignerCount,
	}
}

// parseAddress keeps the text out of its error: it may be a key.
func parseAddress(text string) (signing.Address, error) {
	address, err := signing.ParseAddress(text)
	if err != nil {
		return signing.Address{}, errors.New(roster.WantAddress)
	}
	return address, nil
}

// RelayRPC returns GP_RELAYRPC, or the content of its file. It is empty if neither is set. It is for commands
// that read no other setting. The error wraps ErrInvalid, and shows no part of the URL.
func RelayRPC() (string, error) {
	var r rawRelay
	nameVariables(&r)
	_ = r.RelayRPC.Decode(os.Getenv(r.RelayRPC.name)) // never fails
	var p parser
	p.readSecretFile(&r.RelayRPC)
	rpc := parseOne(&p, &r.RelayRPC, input.HTTPURL)
	return rpc, p.err()
}
