package contract

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// contractCheckFlags are the flags of the command contract check. An empty one is refused: it is often a
// variable that was not set, and the default may stand for another contract.
type contractCheckFlags struct {
	networkFlags
	contract string
	owner    string
	data     bool
	json     bool
}

// comparison is the result of contract check, as --json has it. No list is nil.
type comparison struct {
	Contract     signing.Address `json:"contract"`
	Network      string          `json:"network"`
	Owner        signing.Address `json:"owner"`
	FirstRelease bool            `json:"first_release"`
	MaxAge       int64           `json:"max_age_seconds"`
	Terms        []printedTerm   `json:"terms"`
	Differences  []string        `json:"differences"`
	Warnings     []string        `json:"warnings"`
	Calls        []printedCall   `json:"calls"`
}

// printedTerm is a term that a contract has.
type printedTerm struct {
	From    time.Time         `json:"from,omitzero"`
	Signers []signing.Address `json:"signers"`
	Quorum  int               `json:"quorum"`
}

func checkCommand(env *cli.Env) *cobra.Command {
	var flags contractCheckFlags
	c := &cobra.Command{
		Use:   "check DIR|ROSTER",
		Short: "Say how a contract differs from the roster, and print the calls that end that",
		Long: `Compare a GossipPrice with the roster: the network's name, the members and the quorum of today and of
each coming date, and maxAge. Print the calls that the owner must send, in their order and with their times.
The exit code is 0 only if nothing differs.` + networkHelp,
		Example: `  gossip-price contract check acme --rpc https://RPC --contract 0x..
  gossip-price contract check roster.txt --network acme --interval 10m --owner 0x.. --json
  for data in $(gossip-price contract check acme --data); do cast send CONTRACT $data --ledger; done`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return checkContract(c.Context(), env, &flags, args[0])
		},
	}
	f := c.Flags()
	flags.register(f)
	cli.TextFlag(f, &flags.contract, "contract", "`ADDRESS` of the GossipPrice; default: GP_RELAYCONTRACT")
	rpcFlag(f)
	cli.TextFlag(f, &flags.owner, "owner", "`ADDRESS` that should own the contract")
	f.BoolVar(&flags.data, "data", false,
		"only the data of the calls that may be sent at once, a line each; the rest goes to stderr")
	f.BoolVar(&flags.json, "json", false, "one JSON object: the settings, the differences and the calls")
	c.MarkFlagsMutuallyExclusive("data", "json")
	return c
}

func checkContract(ctx context.Context, env *cli.Env, flags *contractCheckFlags, source string) error {
	network, err := flags.read(source, time.Now())
	if err != nil {
		return err
	}
	owner, err := flags.wantedOwner()
	if err != nil {
		return err
	}
	rpc, address, err := flags.target()
	if err != nil {
		return err
	}
	state, err := askContract(ctx, rpc, address)
	if err != nil {
		return err
	}
	result := describeContract(address, state)
	if err := result.compare(state, network, owner, time.Now()); err != nil {
		return err
	}
	if err := writeComparison(env, &result, flags); err != nil {
		return err
	}
	if len(result.Differences) > 0 {
		return errors.New("the contract differs from the roster")
	}
	return nil
}

// wantedOwner is zero without the flag.
func (flags *contractCheckFlags) wantedOwner() (signing.Address, error) {
	if !flags.set.Changed("owner") {
		return signing.Address{}, nil
	}
	return parseChainAddress("--owner", flags.owner)
}

func (flags *contractCheckFlags) target() (rpc string, contract signing.Address, err error) {
	rpc, err = chooseRPC(flags.set)
	if err != nil {
		return "", signing.Address{}, err
	}
	if rpc == "" {
		return "", signing.Address{}, fmt.Errorf("%w: want --rpc or GP_RELAYRPC; without a chain, "+
			"'contract schedule' prints the calls for the coming dates", global.ErrUsage)
	}
	text := os.Getenv("GP_RELAYCONTRACT")
	if flags.set.Changed("contract") {
		text = flags.contract
	}
	contract, err = parseChainAddress("--contract or GP_RELAYCONTRACT", text)
	return rpc, contract, err
}

func describeContract(address signing.Address, state contractState) comparison {
	result := comparison{
		Contract:     address,
		Network:      state.network,
		Owner:        state.owner,
		FirstRelease: state.firstRelease,
		MaxAge:       int64(state.MaxAge / time.Second),
		Differences:  []string{},
		Warnings:     []string{},
		Calls:        []printedCall{},
	}
	for _, term := range state.Terms {
		result.Terms = append(result.Terms, printedTerm{term.From, term.Members, term.Quorum})
	}
	return result
}

// compare fills in the differences, the warnings and the calls. owner may be zero: then any is right.
func (c *comparison) compare(
	state contractState, network contractNetwork, owner signing.Address, now time.Time,
) (err error) {
	if network.name != "" && network.name != state.network { // a call could break another network's contract
		c.differ("the contract is for the network %.80q, not %q, and no call changes that: "+
			"check the address, or deploy a new contract", state.network, network.name)
		return nil
	}
	if owner != (signing.Address{}) && owner != state.owner {
		c.differ("the owner is %s, not %s: the first sends transferOwnership, then the second acceptOwnership",
			state.owner, owner)
	}
	c.warn(state, network, now)
	planner := state.Plan
	if state.firstRelease {
		planner = state.PlanFirstRelease
	}
	plan := planner(network.Goal, now)
	c.Differences = append(c.Differences, plan.Differences...)
	if len(plan.Calls) > 0 && state.owner == (signing.Address{}) {
		c.differ("the contract has no owner, so no call helps: deploy a new contract")
		return nil
	}
	c.Calls, err = encodeCalls(plan.Calls...)
	return err
}

func (c *comparison) differ(format string, args ...any) {
	c.Differences = append(c.Differences, fmt.Sprintf(format, args...))
}

func (c *comparison) warn(state contractState, network contractNetwork, now time.Time) {
	c.Warnings = append(c.Warnings, network.warnOfKeys(state.owner, now)...)
	c.Warnings = append(c.Warnings, network.warnOfMaxAge()...)
	if network.name == "" {
		c.Warnings = append(c.Warnings, "without --network, the network's name is not compared")
	}
	if network.MaxAge == 0 {
		c.Warnings = append(c.Warnings, "without --interval, maxAge is not compared")
	}
}

func writeComparison(env *cli.Env, c *comparison, flags *contractCheckFlags) error {
	if flags.json {
		return writeJSON(env, c)
	}
	words := c.explain(!flags.data)
	if flags.data {
		return writeData(env, words, dueData(c.Calls)...)
	}
	if _, err := io.WriteString(env.Stdout, words.String()); err != nil {
		return fmt.Errorf("write differences: %w", err)
	}
	return nil
}

func (c *comparison) explain(withData bool) *explanation {
	var words explanation
	words.linef("GossipPrice %s for %.80s: maxAge %d s, owner %s", c.Contract, c.Network, c.MaxAge, c.Owner)
	for _, term := range c.Terms {
		since := ""
		if !term.From.IsZero() {
			since = " from " + global.RFC3339(term.From)
		}
		words.linef("  %d of %d members%s", term.Quorum, len(term.Signers), since)
	}
	if c.FirstRelease {
		words.linef("It is of the first release: it knows no dates, so each configure has its own time.")
	}
	words.writeWarnings(c.Warnings)
	if len(c.Differences) == 0 {
		words.linef("Nothing differs from the roster.")
		return &words
	}
	words.linef("\nIt differs from the roster:")
	for _, difference := range c.Differences {
		words.linef("* %s.", difference)
	}
	if len(c.Calls) > 0 {
		words.linef("\nThe owner's calls, in this order:")
		words.writeCalls(c.Calls, withData)
	}
	return &words
}
