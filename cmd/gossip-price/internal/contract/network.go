package contract

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/pflag"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/node/org"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

const networkHelp = `

DIR is a directory created by 'org new', which contains the roster and the
network settings. Alternatively, pass a ROSTER (a file or a comma-separated list
of addresses) and supply the settings as flags.`

// longestRound is the upper limit of GP_FETCHPRICEINTERVAL and GP_HEARTBEAT.
const longestRound = 24 * time.Hour

// networkFlags holds the network settings that a roster doesn't contain. Except for the quorum, they also
// override the settings in an org directory.
type networkFlags struct {
	name      string
	quorum    int
	round     time.Duration
	heartbeat time.Duration
	maxAge    time.Duration
	isCurrent bool

	set *pflag.FlagSet
}

func (n *networkFlags) register(f *pflag.FlagSet) {
	n.set = f
	cli.TextFlag(f, &n.name, "network", "network `NAME` (the nodes' GP_NETWORK)")
	cli.IntFlag(f, &n.quorum, "quorum", 0, "require `N` signatures; only needed if the roster has no quorum= line")
	cli.DurationFlag(f, &n.round, "interval", 0, "`DURATION` of a round (the nodes' GP_FETCHPRICEINTERVAL)")
	cli.DurationFlag(f, &n.heartbeat, "heartbeat", 0,
		"longest `DURATION` between updates (the nodes' GP_HEARTBEAT); only if they set GP_DEVIATIONTHRESHOLD")
	cli.DurationFlag(f, &n.maxAge, "max-age", 0,
		"make the contract reject prices older than `DURATION` "+
			"(default: its current maxAge if known, or else the interval or heartbeat, plus 1m)")
}

// registerTarget adds the flags of a command that compares the roster with a contract.
func (n *networkFlags) registerTarget(f *pflag.FlagSet) {
	n.register(f)
	targetFlags(f)
	f.BoolVar(&n.isCurrent, "roster-is-current", false, "trust the roster even if it never had the contract's signers")
}

// read loads the network from source (an org directory, a roster file or an address list) and applies the flags.
func (n *networkFlags) read(source string, now time.Time) (admin.Network, error) {
	network, err := n.readSource(source, now)
	if err != nil {
		return admin.Network{}, global.Usagef("%w", err)
	}
	_, err = os.Stat(source)
	isList := err != nil // a list of addresses has no history, so it never explains the signers that it replaces
	round := cmp.Or(n.round, network.Round)
	maxAge := cmp.Or(n.maxAge, admin.DefaultMaxAge(round, cmp.Or(n.heartbeat, network.Heartbeat)))
	return admin.Network{
		Goal:            contracts.Goal{Roster: network.Roster, Round: round, MaxAge: maxAge},
		Name:            cmp.Or(n.name, network.Name),
		IsMaxAgeChosen:  n.maxAge != 0,
		IsRosterCurrent: n.isCurrent || isList,
	}, nil
}

func (n *networkFlags) readSource(source string, now time.Time) (org.Network, error) {
	if err := n.validate(); err != nil {
		return org.Network{}, err
	}
	if isDir(source) {
		if n.quorum != 0 {
			return org.Network{}, errors.New(
				"--quorum cannot be used with a directory; change the quorum with 'org change --quorum'")
		}
		cfg, _ := readConfig(source) // ReadNetwork reports the directory's mistakes
		if err := cfg.ReadFeedsWithoutSecrets(); err != nil && cfg.SharedFeeds && !errors.Is(err, os.ErrNotExist) {
			return org.Network{}, err // a relay's copy may omit the file, but a broken one is a mistake
		}
		return org.ReadNetwork(source, now)
	}
	members, err := cli.ReadSigners(source, n.quorum)
	if err != nil {
		return org.Network{}, fmt.Errorf("expected a roster or a directory created by 'org new': %w", err)
	}
	hasQuorum := len(members.QuorumLines()) > 0
	switch {
	case hasQuorum && n.quorum != 0 && n.quorum != members.At(now).Quorum:
		return org.Network{}, fmt.Errorf("the roster sets a quorum of %d; omit --quorum", members.At(now).Quorum)
	case !hasQuorum && n.quorum == 0:
		return org.Network{}, errors.New(
			"the roster does not set a quorum; pass --quorum with the nodes' GP_MINIMUMSIGNERCOUNT")
	}
	return org.Network{Roster: members}, members.Check(now)
}

// readConfig returns the settings that say which pairs the network signs, and how. They come from the environment if
// dir is empty. It also supplies what a directory may leave to each node.
func readConfig(dir string) (cfg config.Config, err error) {
	fromEnv, settings := config.Tagged("pricing"), map[string]string{}
	if dir == "" {
		fromEnv = append(fromEnv, config.Tagged("public")...)
	} else if settings, err = cli.ReadPricing(dir); err != nil {
		return cfg, err
	}
	for _, name := range fromEnv {
		settings[name] = cmp.Or(settings[name], os.Getenv(name))
	}
	settings["GP_FEEDS"] = cmp.Or(os.Getenv("GP_FEEDS"), settings["GP_FEEDS"]) // the directory's may be a container's path
	if cfg, err = config.Parse(settings); err != nil {
		return cfg, global.Usagef("%w", err)
	}
	return cfg, nil
}

func isDir(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

func (n *networkFlags) validate() error {
	if n.set.Changed("network") && !global.ValidNetwork(n.name) {
		return fmt.Errorf("invalid --network: expected %s", global.NetworkRule)
	}
	if n.set.Changed("quorum") && (n.quorum < 1 || n.quorum > roster.MaxQuorum) {
		return fmt.Errorf("--quorum must be from 1 to %d, got %d", roster.MaxQuorum, n.quorum)
	}
	return cmp.Or(
		n.checkSeconds("interval", n.round, longestRound),
		n.checkSeconds("heartbeat", n.heartbeat, longestRound),
		n.checkSeconds("max-age", n.maxAge, admin.LongestMaxAge))
}

func (n *networkFlags) checkSeconds(flag string, value, limit time.Duration) error {
	if n.set.Changed(flag) && (value < time.Second || value > limit || value%time.Second != 0) {
		return fmt.Errorf("--%s must be a whole number of seconds from 1s to %dh, got %s",
			flag, limit/time.Hour, value)
	}
	return nil
}

// requireMaxAge returns a usage error if maxAge was not given and cannot be derived.
func requireMaxAge(network admin.Network) error {
	if network.MaxAge == 0 {
		return global.Usagef("--interval (the nodes' GP_FETCHPRICEINTERVAL) or --max-age is required")
	}
	return nil
}
