package sender

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/deploy/contracts"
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
			for _, err := range []error{rpcError(message), underStatus(http.StatusBadRequest, message)} {
				if got := classify(contracts.PlainError(err, "")); got != want {
					t.Errorf("classify(%q) = %s, want %s", err, got, want)
				}
			}
		}
	}
}

// underStatus returns a JSON-RPC error with an HTTP status that is not a success.
func underStatus(status int, message string) error {
	return rpc.HTTPError{StatusCode: status, Body: fmt.Appendf(nil, `{"error":{"code":-32000,"message":%q}}`, message)}
}

func TestOnlyARejectionFreesTheReservedCost(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		err       error
		mayBeSent bool
	}{
		{rpcError("txpool is full"), false},
		{underStatus(http.StatusBadRequest, "txpool is full"), false},
		{underStatus(http.StatusBadRequest, "transaction underpriced"), false},
		{underStatus(http.StatusBadRequest, "already known"), true},
		{underStatus(http.StatusInternalServerError, "internal error"), true},
		{underStatus(http.StatusBadGateway, "upstream failed"), true},
		{rpcError("upstream timed out"), true},
		{rpc.HTTPError{StatusCode: http.StatusBadRequest}, true},
	} {
		pool := &legacyPool{suggested: 1, most: 50}
		withPoller(t, pool, func(p *poller) {
			p.chain = &rotation{Chain: pool, servers: 100, sends: 1, err: c.err}
			_ = p.poll(1)
			reserved := p.Ledger.Cost(0)
			if isReserved := reserved != nil && reserved.Sign() > 0; isReserved != c.mayBeSent {
				p.t.Errorf("%v: %v wei are reserved, want a reservation: %t", c.err, reserved, c.mayBeSent)
			}
		})
	}
}
