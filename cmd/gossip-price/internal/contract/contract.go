// Package contract implements the contract and calldata commands, which print transaction data for the
// GossipPrice and PriceFeed contracts. They never use a private key or send a transaction.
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

// Command returns the contract command and its subcommands.
func Command(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "contract",
		Short: "Deploy and manage the on-chain price contracts",
		Long: `Print the transaction data needed to deploy and manage the GossipPrice and
PriceFeed contracts. These commands never use a private key or send a
transaction: submit the data with cast, a wallet or a multisig.

See docs/guides/contracts.md for a walkthrough.`,
		// The default error would suggest the first subcommand alphabetically, but users start with deploy.
		PreRunE: func(*cobra.Command, []string) error {
			return fmt.Errorf("%w: missing subcommand; start with 'contract deploy DIR'", global.ErrUsage)
		},
	}
	c.AddCommand(
		deployCommand(env), feedCommand(env), checkCommand(env),
		scheduleCommand(env), revokeCommand(env))
	return c
}

// printedCall is the --json representation of a call for the contract's owner to send.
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

// encodeCalls encodes calls for printing. On success the result is never nil, so it marshals as [].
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

// sendableData returns the calldata that a script can safely send right away. It stops at the first call that
// must wait or that needs human review, because later calls depend on that one.
func sendableData(calls []printedCall) (due []hexutil.Bytes) {
	for _, call := range calls {
		if !call.After.IsZero() || call.Warning != "" {
			break
		}
		due = append(due, call.Data)
	}
	return due
}

// explanation accumulates human-readable output.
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
	if due := len(sendableData(calls)); !withData && due < len(calls) {
		e.linef("Call %d and later calls are not printed to stdout. Use --json to get every call.", due+1)
	}
}

// writeData prints one line of hex data per transaction to stdout, for use in scripts. The explanation goes
// to stderr.
func writeData(env *cli.Env, text *explanation, transactions ...hexutil.Bytes) error {
	_, _ = io.WriteString(env.Stderr, text.String()) // never fails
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
