// Package contract owns the flags and output of the contract and calldata commands, which print transaction data. It may
// use the contracts, node/relay/admin and a node's API, but never uses a private key or sends a transaction.
package contract

import (
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/spf13/cobra"

	"github.com/gossip-price/gossip-price/cmd/gossip-price/internal/cli"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

// Command returns the contract command and its subcommands.
func Command(env *cli.Env) *cobra.Command {
	c := &cobra.Command{
		Use:   "contract",
		Short: "Deploy and manage the on-chain price contracts",
		Long: `Print the transaction data needed to deploy and manage the GossipPrice contract
and its feeds. These commands never use a private key or send a transaction:
submit the data with cast, a wallet or a multisig.

See docs/guides/contracts.md for a walkthrough.`,
		// The default error would suggest the first subcommand alphabetically, but users start with deploy.
		PreRunE: func(*cobra.Command, []string) error {
			return global.Usagef("missing subcommand; start with 'contract deploy DIR'")
		},
	}
	c.AddCommand(
		deployCommand(env), feedCommand(env), checkCommand(env),
		scheduleCommand(env), pauseCommand(env), resumeCommand(env), revokeCommand(env))
	return c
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

func (e *explanation) writeCalls(calls []admin.Call, withData bool) {
	for i, call := range calls {
		e.linef("%d. Send %s:", i+1, call.When)
		e.linef("   %s", call.Text)
		if withData {
			e.linef("   %s", call.Data)
		}
		if call.Warning != "" {
			e.linef("   WARNING: %s.", call.Warning)
		}
	}
	if due := len(admin.SendableData(calls)); !withData && due < len(calls) {
		e.linef("Call %d and later calls are not printed to stdout. Use --json to get every call.", due+1)
	}
}

// writeResult prints result as JSON, or else one line of hex data per transaction to stdout, for use in scripts. The
// explanation then goes to stderr.
func writeResult(env *cli.Env, asJSON bool, result any, text *explanation, transactions ...hexutil.Bytes) error {
	if asJSON {
		return writeJSON(env, result)
	}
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
