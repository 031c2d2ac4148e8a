// Package contract implements the commands contract and calldata, which print transactions for the contracts
// on an EVM chain. They need no key and send no transaction.
package contract

import (
	"encoding/json"
	"fmt"
	"io"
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

// Command returns the command contract.
func Command(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "contract",
		Short: "Print what to send to deploy a contract and to give it the roster, or check one",
		Long: `Print the data of transactions for the contracts GossipPrice and PriceFeed. These commands need no
key and send nothing: give the data to cast, a wallet or a multisig. docs/onchain.md has the steps.`,
		// The general error would name the first command of the alphabet, which is not the one to begin with.
		PreRunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("%w: want a command, such as: contract deploy DIR", global.ErrUsage)
		},
	}
	c.AddCommand(
		deployCommand(env), feedCommand(env), checkCommand(env),
		scheduleCommand(env), revokeCommand(env))
	return c
}

// printedCall is a transaction of a contract's owner, as --json has it.
type printedCall struct {
	Function string            `json:"function"`
	Signers  []signing.Address `json:"signers"`
	Quorum   int               `json:"quorum"`
	From     time.Time         `json:"from,omitzero"`
	MaxAge   int64             `json:"max_age_seconds,omitzero"`
	Call     string            `json:"call"`
	Data     hexutil.Bytes     `json:"data"`
	When     string            `json:"when"`
	After    time.Time         `json:"after,omitzero"`
	Before   time.Time         `json:"before,omitzero"`
	Warning  string            `json:"warning,omitempty"`
}

// encodeCalls never returns a nil list without an error.
func encodeCalls(calls ...contracts.Call) ([]printedCall, error) {
	printed := []printedCall{}
	for _, call := range calls {
		data, err := call.Calldata()
		if err != nil {
			return nil, err
		}
		printed = append(printed, printedCall{
			Function: call.Function,
			Signers:  call.Term.Members,
			Quorum:   call.Term.Quorum,
			From:     call.From.UTC(),
			MaxAge:   int64(call.MaxAge / time.Second),
			Call:     call.String(),
			Data:     data,
			When:     call.When,
			After:    call.After.UTC(),
			Before:   call.Before.UTC(),
			Warning:  call.Warning,
		})
	}
	return printed, nil
}

// dueData returns the data of the calls that a script may send: up to the first that must wait, or that a
// person must look at. Later calls depend on that one.
func dueData(calls []printedCall) (due []hexutil.Bytes) {
	for _, call := range calls {
		if !call.After.IsZero() || call.Warning != "" {
			break
		}
		due = append(due, call.Data)
	}
	return due
}

// explanation collects text for people.
type explanation struct{ strings.Builder }

func (e *explanation) linef(format string, args ...any) { fmt.Fprintf(e, format+"\n", args...) }

func (e *explanation) writeWarnings(warnings []string) {
	for _, warning := range warnings {
		e.linef("WARNING: %s.", warning)
	}
}

func (e *explanation) writeMembers(members *roster.Roster, addresses []signing.Address) {
	for _, address := range addresses {
		e.linef("%s", strings.TrimRight(fmt.Sprintf("  %s  %.40s", address, members.NameOf(address)), " "))
	}
}

func (e *explanation) writeCalls(calls []printedCall, withData bool) {
	for i, call := range calls {
		e.linef("%d. Send %s:", i+1, call.When)
		e.linef("   %s", call.Call)
		if withData {
			e.linef("   %s", call.Data)
		}
		if call.Warning != "" {
			e.linef("   WARNING: %s.", call.Warning)
		}
	}
	if due := len(dueData(calls)); !withData && due < len(calls) {
		e.linef("The data leaves out call %d and later ones. --json has all.", due+1)
	}
}

// writeData prints a line for each transaction, so that a shell can take them. The words go to stderr.
func writeData(env *cli.Env, words *explanation, transactions ...hexutil.Bytes) error {
	_, _ = io.WriteString(env.Stderr, words.String()) // never fails
	for _, data := range transactions {
		if _, err := fmt.Fprintln(env.Stdout, data); err != nil {
			return fmt.Errorf("write data: %w", err)
		}
	}
	return nil
}

func writeJSON(env *cli.Env, result any) error {
	if err := json.NewEncoder(env.Stdout).Encode(result); err != nil {
		return fmt.Errorf("write JSON: %w", err)
	}
	return nil
}
