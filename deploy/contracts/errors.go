package contracts

import (
	"errors"
	"fmt"
	"strings"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/global/evmrpc"
)

// Refusal is the error for a call that reverted. Its value is the name of the contract's custom error, such
// as TooOld, or the RPC server's message if the error is not recognized.
type Refusal string //nolint:errname // it reads as a value: errors.Is(err, Refusal("TooOld"))

// Error implements error.
func (r Refusal) Error() string { return "rejected by the contract: " + string(r) }

// IsNamed reports whether the contract gave a reason. It gives none if a feed runs out of gas.
func (r Refusal) IsNamed() bool { return gossipPriceABI().Errors[string(r)].Name != "" }

// withRemedy explains the refusals that come from the wrong contract, rather than from the wrong arguments.
func (r Refusal) withRemedy() error {
	if r == "HandedOver" {
		return fmt.Errorf("%w; its feeds now belong to the contract that its successor() returns, so use that one", r)
	}
	if !r.IsNamed() {
		return fmt.Errorf("%w; if the contract is from an earlier release, see CHANGELOG.md", r)
	}
	return r
}

// PlainError is evmrpc.PlainError, which makes an RPC error safe to display. If the call reverted, the result also
// wraps a Refusal, regardless of how the RPC server reports reverts.
func PlainError(err error, rpcURL string) error {
	_, isExplained := errors.AsType[Refusal](err)
	if refusal, reverted := findRevert(err); reverted && !isExplained {
		err = evmrpc.Explain(err, refusal)
	}
	return evmrpc.PlainError(err, rpcURL)
}

// findRevert reports whether err is a revert, and identifies it. Geth and Besu return the revert data in the
// error's data field. Nethermind prefixes it with "Reverted " or puts it in the message. Other clients nest
// it in an object.
func findRevert(err error) (Refusal, bool) {
	response := evmrpc.ErrorOf(err)
	if response == nil {
		return "", false
	}
	text := strings.ToLower(response.Error())
	for name, known := range gossipPriceABI().Errors {
		if strings.Contains(text, hexutil.Encode(known.ID[:4])) {
			return Refusal(name), true
		}
	}
	return Refusal(response.Error()), evmrpc.KindOf(err) == evmrpc.Reverted
}
