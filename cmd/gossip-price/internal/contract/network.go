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
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/org"
)

const networkHelp = `

The argument is a folder of 'org new', which has all settings. Or it is a roster, as a file or a comma list,
and flags name the settings.`

const (
	// longestRound bounds GP_FETCHPRICEINTERVAL and GP_HEARTBEAT.
	longestRound = 24 * time.Hour
	// longestMaxAge is the bound of the contract.
	longestMaxAge = 25 * time.Hour
	// maxAgeMargin is how long a relay has to bring a price after the next one is due.
	maxAgeMargin = time.Minute
)

// networkFlags say what a roster does not. They replace the settings of a folder.
type networkFlags struct {
	name      string
	quorum    int
	round     time.Duration
	heartbeat time.Duration
	maxAge    time.Duration

	set *pflag.FlagSet
}

// contractNetwork is what a contract should have. Name, Round and MaxAge are zero if nothing names them.
type contractNetwork struct {
	contracts.Goal
	name string
}

func (n *networkFlags) register(f *pflag.FlagSet) {
	n.set = f
	cli.TextFlag(f, &n.name, "network", "`NAME` of the network: GP_NETWORK")
	cli.IntFlag(f, &n.quorum, "quorum", 0, "`N` members must sign; for a roster without quorum=")
	cli.DurationFlag(f, &n.round, "interval", 0, "`TIME` from a round to the next: GP_FETCHPRICEINTERVAL")
	cli.DurationFlag(f, &n.heartbeat, "heartbeat", 0,
		"GP_HEARTBEAT, a `TIME`, if the nodes have GP_DEVIATIONTHRESHOLD")
	cli.DurationFlag(f, &n.maxAge, "max-age", 0,
		"how old a price may be when it comes, a `TIME`; default: the interval or the heartbeat, and a minute")
}

// read returns the network of a folder, a roster file or a list.
func (n *networkFlags) read(source string, now time.Time) (contractNetwork, error) {
	network, err := n.readSource(source, now)
	if err != nil {
		return contractNetwork{}, fmt.Errorf("%w: %w", global.ErrUsage, err)
	}
	round := cmp.Or(n.round, network.Round)
	maxAge := cmp.Or(n.maxAge, usualMaxAge(round, cmp.Or(n.heartbeat, network.Heartbeat)))
	return contractNetwork{
		Goal: contracts.Goal{Roster: network.Roster, Round: round, MaxAge: maxAge},
		name: cmp.Or(n.name, network.Name),
	}, nil
}

func (n *networkFlags) readSource(source string, now time.Time) (org.Network, error) {
	if err := n.validate(); err != nil {
		return org.Network{}, err
	}
	if info, err := os.Stat(source); err == nil && info.IsDir() {
		if n.quorum != 0 {
			return org.Network{}, errors.New("the folder names the quorum: change it with 'org change --quorum'")
		}
		return org.ReadNetwork(source, now)
	}
	members, err := cli.ReadSigners(source, n.quorum)
	if err != nil {
		return org.Network{}, fmt.Errorf("want a folder of 'org new' or a roster: %w", err)
	}
	hasQuorum := len(members.QuorumLines()) > 0
	switch {
	case hasQuorum && n.quorum != 0:
		return org.Network{}, errors.New("the roster names the quorum of each round: leave out --quorum")
	case !hasQuorum && n.quorum == 0:
		return org.Network{}, errors.New("the roster names no quorum: want --quorum, as GP_MINIMUMSIGNERCOUNT")
	}
	return org.Network{Roster: members}, members.Check(now)
}

func (n *networkFlags) validate() error {
	if n.set.Changed("network") && !config.ValidNetwork(n.name) {
		return fmt.Errorf("--network: want %s", config.NetworkRule)
	}
	if n.set.Changed("quorum") && (n.quorum < 1 || n.quorum > roster.MaxQuorum) {
		return fmt.Errorf("--quorum %d, want 1 to %d", n.quorum, roster.MaxQuorum)
	}
	return cmp.Or(
		n.checkSeconds("interval", n.round, longestRound),
		n.checkSeconds("heartbeat", n.heartbeat, longestRound),
		n.checkSeconds("max-age", n.maxAge, longestMaxAge))
}

func (n *networkFlags) checkSeconds(flag string, value, most time.Duration) error {
	if n.set.Changed(flag) && (value < time.Second || value > most || value%time.Second != 0) {
		return fmt.Errorf("--%s %s, want whole seconds from 1s to %dh", flag, value, most/time.Hour)
	}
	return nil
}

// usualMaxAge is the longest time between two prices of a pair, and the time to bring one. It is zero if the
// round is not known.
func usualMaxAge(round, heartbeat time.Duration) time.Duration {
	if round == 0 {
		return 0
	}
	wholeRounds := (heartbeat + round - 1).Truncate(round)
	return min(max(round, wholeRounds)+maxAgeMargin, longestMaxAge)
}

// needMaxAge fails unless the network has what configure takes.
func (n contractNetwork) needMaxAge() error {
	if n.MaxAge == 0 {
		return fmt.Errorf("%w: want --interval, as GP_FETCHPRICEINTERVAL of the nodes, or --max-age",
			global.ErrUsage)
	}
	return nil
}

// warnOfMaxAge returns a warning if the newest price may be too old for the contract, or none.
func (n contractNetwork) warnOfMaxAge() []string {
	if n.MaxAge == 0 || n.MaxAge > n.Round {
		return nil
	}
	return []string{"maxAge is a round or less: the contract refuses a price that comes late in a round"}
}

// publishedKeys returns the owner and the present and coming members, if their keys are published.
func (n contractNetwork) publishedKeys(owner signing.Address, now time.Time) (found []string) {
	if health.DevelopmentKey(owner) {
		found = append(found, "the owner "+owner.String())
	}
	for _, member := range n.Roster.PeriodsFrom(now)[0].PresentAndComing {
		if health.DevelopmentKey(member) {
			found = append(found, "the member "+member.String())
		}
	}
	return found
}

// parseChainAddress reads the address of an account. Its error has no part of the text, which may be a key.
func parseChainAddress(what, text string) (signing.Address, error) {
	address, err := signing.ParseAddress(input.Trim(text))
	if err != nil {
		return signing.Address{}, fmt.Errorf("%w: %s: %s", global.ErrUsage, what, roster.WantAddress)
	}
	if address == (signing.Address{}) {
		return signing.Address{}, fmt.Errorf("%w: %s: want another address than zero", global.ErrUsage, what)
	}
	return address, nil
}
