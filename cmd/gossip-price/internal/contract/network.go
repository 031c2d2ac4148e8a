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
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/org"
)

const networkHelp = `

DIR is a directory created by 'org new', which contains the roster and the
network settings. Alternatively, pass a ROSTER (a file or a comma-separated list
of addresses) and supply the settings as flags.`

const (
	// longestRound is the upper limit of GP_FETCHPRICEINTERVAL and GP_HEARTBEAT.
	longestRound = 24 * time.Hour
	// longestMaxAge is the largest maxAge that the contract accepts.
	longestMaxAge = 25 * time.Hour
	// maxAgeMargin is the extra time that a relay gets to deliver a price once the next one is due.
	maxAgeMargin = time.Minute
	// maxAgeTolerance is how far a contract's maxAge may exceed the default before contract check fails.
	maxAgeTolerance = 10 * time.Minute
)

// networkFlags holds the network settings that a roster doesn't contain. Except for the quorum, they also
// override the settings in an org directory.
type networkFlags struct {
	name      string
	quorum    int
	round     time.Duration
	heartbeat time.Duration
	maxAge    time.Duration

	set *pflag.FlagSet
}

// contractNetwork is a contract's desired configuration. The name, Round and MaxAge are zero if unspecified.
type contractNetwork struct {
	contracts.Goal
	name          string
	hasMaxAgeFlag bool // MaxAge is from --max-age, and not the default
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

// read loads the network from source (an org directory, a roster file or an address list) and applies the flags.
func (n *networkFlags) read(source string, now time.Time) (contractNetwork, error) {
	network, err := n.readSource(source, now)
	if err != nil {
		return contractNetwork{}, fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	round := cmp.Or(n.round, network.Round)
	maxAge := cmp.Or(n.maxAge, defaultMaxAge(round, cmp.Or(n.heartbeat, network.Heartbeat)))
	return contractNetwork{
		Goal:          contracts.Goal{Roster: network.Roster, Round: round, MaxAge: maxAge},
		name:          cmp.Or(n.name, network.Name),
		hasMaxAgeFlag: n.maxAge != 0,
	}, nil
}

func (n *networkFlags) readSource(source string, now time.Time) (org.Network, error) {
	if err := n.validate(); err != nil {
		return org.Network{}, err
	}
	if info, err := os.Stat(source); err == nil && info.IsDir() {
		if n.quorum != 0 {
			return org.Network{}, errors.New(
				"--quorum cannot be used with a directory; change the quorum with 'org change --quorum'")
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
		n.checkSeconds("max-age", n.maxAge, longestMaxAge))
}

func (n *networkFlags) checkSeconds(flag string, value, limit time.Duration) error {
	if n.set.Changed(flag) && (value < time.Second || value > limit || value%time.Second != 0) {
		return fmt.Errorf("--%s must be a whole number of seconds from 1s to %dh, got %s",
			flag, limit/time.Hour, value)
	}
	return nil
}

// defaultMaxAge returns the longest gap between two prices of a pair, plus a margin for delivery. It returns
// zero if the round length is unknown.
func defaultMaxAge(round, heartbeat time.Duration) time.Duration {
	if round == 0 {
		return 0
	}
	wholeRounds := (heartbeat + round - 1).Truncate(round)
	return min(max(round, wholeRounds)+maxAgeMargin, longestMaxAge)
}

// requireMaxAge returns a usage error if maxAge was not given and cannot be derived.
func (n contractNetwork) requireMaxAge() error {
	if n.MaxAge == 0 {
		return fmt.Errorf("%w: --interval (the nodes' GP_FETCHPRICEINTERVAL) or --max-age is required",
			global.ErrUsage)
	}
	return nil
}

// maxAgeWarnings warns if maxAge is so short that even the latest price can be too old for the contract.
func (n contractNetwork) maxAgeWarnings() []string {
	if n.MaxAge == 0 || n.MaxAge > n.Round {
		return nil
	}
	return []string{"maxAge is one round or less, so the contract may reject prices sent late in a round"}
}

// publishedKeys lists the owner and any current or future members whose private keys are publicly known.
func (n contractNetwork) publishedKeys(owner signing.Address, now time.Time) (found []string) {
	if health.DevelopmentKey(owner) {
		found = append(found, "owner "+owner.String())
	}
	for _, member := range n.Roster.PeriodsFrom(now)[0].PresentAndComing {
		if health.DevelopmentKey(member) {
			found = append(found, "member "+member.String())
		}
	}
	return found
}

// parseChainAddress parses a nonzero account address. Errors never quote the input, which could be a private
// key pasted by mistake.
func parseChainAddress(what, text string) (signing.Address, error) {
	address, err := signing.ParseAddress(input.Trim(text))
	if err != nil {
		return signing.Address{}, fmt.Errorf("%w: %s: %s", global.ErrUsage, what, roster.WantAddress)
	}
	if address == (signing.Address{}) {
		return signing.Address{}, fmt.Errorf("%w: %s: the zero address is not allowed", global.ErrUsage, what)
	}
	return address, nil
}
