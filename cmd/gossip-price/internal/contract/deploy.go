package contract

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
)

// deployFlags holds the flags of contract deploy.
type deployFlags struct {
	networkFlags
	owner     string
	testChain bool
	json      bool
}

// creation is the --json representation of a contract creation transaction.
type creation struct {
	Contract  string        `json:"contract"`
	Data      hexutil.Bytes `json:"data"`
	Arguments hexutil.Bytes `json:"arguments"` // constructor arguments (the tail of Data), for block explorers
	Warnings  []string      `json:"warnings"`
}

// deployment is the creation transaction for a GossipPrice, with its constructor arguments decoded.
type deployment struct {
	creation
	Network       string            `json:"network"`
	Signers       []signing.Address `json:"signers"`
	Quorum        int               `json:"quorum"`
	MaxAge        uint32            `json:"max_age_seconds"`
	Owner         signing.Address   `json:"owner"`
	UpcomingDates []time.Time       `json:"coming_dates"`
}

func deployCommand(env *cli.Env) *cobra.Command {
	var flags deployFlags
	c := &cobra.Command{
		Use:   "deploy DIR|ROSTER --owner ADDRESS",
		Short: "Print the transaction data to deploy a GossipPrice contract",
		Long: `Print the transaction data to deploy a GossipPrice contract with the roster's
current members. The data goes to stdout and a summary to stderr. If the roster
has upcoming changes, run 'contract check' afterward to get the calls that
schedule them.` + legacyHelp + networkHelp,
		Example: `  data=$(gossip-price contract deploy acme --owner 0x..) &&
    cast send --private-key KEY --create $data
  gossip-price contract deploy roster.txt --network acme --interval 1m \
    --owner 0x.. --json`,
		Args: cli.OneArg,
		RunE: func(_ *cobra.Command, args []string) error { return deployContract(env, &flags, args[0]) },
	}
	f := c.Flags()
	flags.register(f)
	cli.TextFlag(f, &flags.owner, "owner",
		"owner `ADDRESS`, which can change the signers; use a multisig or timelock")
	f.BoolVar(&flags.testChain, "test-chain", false, "allow publicly known keys, such as anvil's test accounts")
	f.BoolVar(&flags.json, "json", false, "print the data and constructor arguments as JSON")
	return c
}

func deployContract(env *cli.Env, flags *deployFlags, source string) error {
	now := time.Now()
	network, err := flags.read(source, now)
	if err != nil {
		return err
	}
	d, err := newDeployment(network, flags, now)
	if err != nil {
		return err
	}
	if flags.json {
		return writeJSON(env, d)
	}
	var text explanation
	text.linef("GossipPrice for network %s: quorum %d of %d, maxAge %d s, owner %s",
		d.Network, d.Quorum, len(d.Signers), d.MaxAge, d.Owner)
	text.writeMembers(network.Roster, d.Signers)
	if len(d.UpcomingDates) > 0 {
		text.linef("The roster changes at %s. Before then, send the calls from 'gossip-price contract check'.",
			global.RFC3339(d.UpcomingDates[0]))
	}
	if network.Round > time.Minute {
		text.linef("Rounds last %d s, so a price move can take that long to reach consumers. For volatile collateral, "+
			"use the settings of 'org new --preset onchain'.", network.Round/time.Second)
	}
	text.writeWarnings(d.Warnings)
	return writeData(env, &text, d.Data)
}

func newDeployment(network contractNetwork, flags *deployFlags, now time.Time) (deployment, error) {
	owner, err := parseChainAddress("--owner", flags.owner)
	if err != nil {
		return deployment{}, err
	}
	if err := checkDeployable(network, owner, flags.testChain, now); err != nil {
		return deployment{}, err
	}
	periods := network.Periods(now)
	d := deployment{
		Network:       network.name,
		Signers:       periods[0].Members,
		Quorum:        periods[0].Quorum,
		MaxAge:        uint32(network.MaxAge / time.Second),
		Owner:         owner,
		UpcomingDates: []time.Time{},
	}
	for _, period := range periods[1:] {
		d.UpcomingDates = append(d.UpcomingDates, period.From.UTC())
	}
	d.creation, err = newCreation("GossipPrice", d.Network, d.Signers, uint8(d.Quorum), d.MaxAge, d.Owner)
	d.Warnings = append(d.Warnings, network.periodWarnings(periods, now)...)
	d.Warnings = append(d.Warnings, network.keyWarnings(owner, now)...)
	return d, err
}

// checkDeployable rejects settings that the constructor would revert on and, unless testChain is set, keys
// that would let anyone control the contract.
func checkDeployable(network contractNetwork, owner signing.Address, testChain bool, now time.Time) error {
	if network.name == "" {
		return fmt.Errorf("%w: --network is required; use the nodes' GP_NETWORK", global.ErrUsage)
	}
	if err := network.requireMaxAge(); err != nil {
		return err
	}
	if err := contracts.CheckTerm(network.Periods(now)[0].Term); err != nil {
		return fmt.Errorf("the contract would reject the roster: %w", err)
	}
	if public := network.publishedKeys(owner, now); len(public) > 0 && !testChain {
		return fmt.Errorf("publicly known private key for %s; use your own keys, or pass --test-chain",
			strings.Join(public, ", "))
	}
	return nil
}

func newCreation(name string, arguments ...any) (creation, error) {
	compiled, err := contracts.Read(name)
	if err != nil {
		return creation{}, err
	}
	encoded, err := compiled.ABI.Pack("", arguments...)
	if err != nil {
		return creation{}, fmt.Errorf("encode %s constructor arguments: %w", name, err)
	}
	data := slices.Concat(compiled.Bytecode, encoded)
	return creation{Contract: name, Data: data, Arguments: encoded, Warnings: []string{}}, nil
}

// periodWarnings returns the warnings for a contract that is configured with periods[0] right away.
func (n contractNetwork) periodWarnings(periods []roster.Period, now time.Time) []string {
	warnings := n.maxAgeWarnings()
	if first := periods[0].From; first.After(now) {
		warnings = append(warnings, fmt.Sprintf("using the members as of %s, because a key is removed then; "+
			"the contract may reject prices from earlier rounds", global.RFC3339(first)))
	}
	for _, period := range periods[1:] {
		if err := contracts.CheckTerm(period.Term); err != nil {
			warnings = append(warnings,
				fmt.Sprintf("the contract would reject the change at %s: %v", global.RFC3339(period.From), err))
		}
	}
	return warnings
}

func (n contractNetwork) keyWarnings(owner signing.Address, now time.Time) (warnings []string) {
	if public := n.publishedKeys(owner, now); len(public) > 0 {
		warnings = append(warnings,
			"publicly known private key for "+strings.Join(public, ", ")+"; never use this contract with real funds")
	}
	if slices.Contains(n.Roster.PeriodsFrom(now)[0].PresentAndComing, owner) {
		warnings = append(warnings,
			"the owner is also a member, so anyone who steals that node's key can set any price")
	}
	return warnings
}
