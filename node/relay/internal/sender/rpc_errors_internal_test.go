package sender

import (
	"testing"
)

type rpcError string

func (e rpcError) Error() string { return string(e) }
func (rpcError) ErrorCode() int  { return -32000 }

func TestRPCErrorMessagesAreClassified(t *testing.T) {
	t.Parallel()
	classify := func(err error) string {
		switch {
		case matches(err, alreadyKnown):
			return "known"
		case needsSmallerBatch(err):
			return "ceiling"
		case matches(err, nonceInMempool):
			return "another"
		case isUnderbid(err):
			return "fee"
		case matches(err, nonceUsed):
			return "nonce"
		}
		return "other"
	}
	for want, messages := range map[string][]string{
		"known": {
			"already known", "AlreadyKnown", "Known transaction", "known transaction: 0x12",
			"transaction already imported", "INTERNAL_ERROR: existing tx with same hash",
		},
		"another": {
			"replacement transaction underpriced", "Replacement transaction underpriced",
			"replacement transaction underpriced: new tx gas fee cap 1 <= 2 queued",
			"ReplacementNotAllowed", "OwnNonceAlreadyUsed", "could not replace existing tx",
			"gas price not enough to bump transaction",
		},
		"nonce": {"nonce too low: next nonce 5, tx nonce 4", "OldNonce, Current nonce: 5"},
		"ceiling": {
			"exceeds block gas limit", "GasLimitExceeded", "transaction gas limit too high", "oversized data",
			"gas required exceeds allowance (5000000)", "out of gas", "Transaction fee cap exceeded",
			"tx fee (1.20 ether) exceeds the configured cap (1.00 ether)", "InsufficientFunds",
			"insufficient funds for gas * price + value", "Upfront cost exceeds account balance",
		},
		"fee": {
			"transaction underpriced", "max fee per gas less than block base fee", "FeeTooLow",
			"transaction gas price below minimum: gas tip cap 1, minimum needed 2", "fee cap less than block base fee",
		},
		"other": {"limit exceeded", "unknown transaction type", "txpool is full", "feel free to upgrade"},
	} {
		for _, message := range messages {
			if got := classify(rpcError(message)); got != want {
				t.Errorf("classify(%q) = %s, want %s", message, got, want)
			}
		}
	}
}
