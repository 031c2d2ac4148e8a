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

// deployFlags are the flags of the command contract deploy.
type deployFlags struct {
	networkFlags
	owner     string
	testChain bool
	json      bool
}

// creation is a transaction that deploys a contract, as --json has it.
type creation struct {
	Contract  string        `json:"contract"`
	Data      hexutil.Bytes `json:"data"`
	Arguments hexutil.Bytes `json:"arguments"` // the end of the data; explorers ask for it
	Warnings  []string      `json:"warnings"`
}

// deployment is the creation of a GossipPrice.
type deployment struct {
	creation
	Network     string            `json:"network"`
	Signers     []signing.Address `json:"signers"`
	Quorum      int               `json:"quorum"`
	MaxAge      uint32            `json:"max_age_seconds"`
	Owner       signing.Address   `json:"owner"`
	ComingDates []time.Time       `json:"coming_dates"`
}

func deployCommand(env *cli.Env) *cobra.Command {
	var flags deployFlags
	c := &cobra.Command{
		Use:   "deploy DIR|ROSTER --owner ADDRESS",
		Short: "Print the data that deploys a GossipPrice with the present members",
		Long: `Print the data of a transaction that deploys a GossipPrice with the members that count today. What
is in the data goes to stderr. 'contract check' then prints the calls for coming dates.` + networkHelp,
		Example: `  cast send --private-key KEY --create $(gossip-price contract deploy acme --owner 0x..)
  gossip-price contract deploy roster.txt --network acme --interval 1m --owner 0x.. --json`,
		Args: cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error { return deployContract(env, &flags, args[0]) },
	}
	f := c.Flags()
	flags.register(f)
	cli.TextFlag(f, &flags.owner, "owner", "`ADDRESS` that may change the members: a multisig or a timelock")
	f.BoolVar(&flags.testChain, "test-chain", false, "accept published keys, such as those of anvil")
	f.BoolVar(&flags.json, "json", false, "one JSON object: the data, and what it is made of")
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
	var words explanation
	words.linef("GossipPrice for %s: %d of %d members must sign, maxAge %d s, owner %s",
		d.Network, d.Quorum, len(d.Signers), d.MaxAge, d.Owner)
	words.writeMembers(network.Roster, d.Signers)
	if len(d.ComingDates) > 0 {
		words.linef("The roster changes at %s. Before that, send what 'gossip-price contract check' prints.",
			global.RFC3339(d.ComingDates[0]))
	}
	words.writeWarnings(d.Warnings)
	return writeData(env, &words, d.Data)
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
		Network:     network.name,
		Signers:     periods[0].Members,
		Quorum:      periods[0].Quorum,
		MaxAge:      uint32(network.MaxAge / time.Second),
		Owner:       owner,
		ComingDates: []time.Time{},
	}
	for _, period := range periods[1:] {
		d.ComingDates = append(d.ComingDates, period.From.UTC())
	}
	d.creation, err = newCreation("GossipPrice", d.Network, d.Signers, uint8(d.Quorum), d.MaxAge, d.Owner)
	d.Warnings = append(d.Warnings, network.warnOfPeriods(periods, now)...)
	d.Warnings = append(d.Warnings, network.warnOfKeys(owner, now)...)
	return d, err
}

// checkDeployable refuses a contract that can't be deployed, or that everybody could control.
func checkDeployable(network contractNetwork, owner signing.Address, testChain bool, now time.Time) error {
	if network.name == "" {
		return fmt.Errorf("%w: want --network, as GP_NETWORK of the nodes", global.ErrUsage)
	}
	if err := network.needMaxAge(); err != nil {
		return err
	}
	if err := contracts.CheckTerm(network.Periods(now)[0].Term); err != nil {
		return fmt.Errorf("the contract would refuse the roster: %w", err)
	}
	if public := network.publishedKeys(owner, now); len(public) > 0 && !testChain {
		return fmt.Errorf("everybody knows the key of %s: take keys of your own, or add --test-chain",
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
		return creation{}, fmt.Errorf("encode the arguments of %s: %w", name, err)
	}
	data := slices.Concat(compiled.Bytecode, encoded)
	return creation{Contract: name, Data: data, Arguments: encoded, Warnings: []string{}}, nil
}

// warnOfPeriods returns the warnings for a contract that gets the first of these periods at once.
func (n contractNetwork) warnOfPeriods(periods []roster.Period, now time.Time) []string {
	warnings := n.warnOfMaxAge()
	if first := periods[0].From; first.After(now) {
		warnings = append(warnings, fmt.Sprintf("these are the members from %s on, because a key leaves then: "+
			"the contract may refuse earlier prices", global.RFC3339(first)))
	}
	for _, period := range periods[1:] {
		if err := contracts.CheckTerm(period.Term); err != nil {
			warnings = append(warnings, fmt.Sprintf("from %s %v", global.RFC3339(period.From), err))
		}
	}
	return warnings
}

func (n contractNetwork) warnOfKeys(owner signing.Address, now time.Time) (warnings []string) {
	if public := n.publishedKeys(owner, now); len(public) > 0 {
		warnings = append(warnings,
			"everybody knows the key of "+strings.Join(public, ", ")+": never let money depend on this contract")
	}
	if slices.Contains(n.Roster.PeriodsFrom(now)[0].PresentAndComing, owner) {
		warnings = append(warnings, "the owner is a member, so a thief of that node's key can set any price")
	}
	return warnings
}
