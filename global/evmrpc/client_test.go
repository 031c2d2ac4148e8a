package evmrpc_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/global/evmrpc"
)

// The tests in node/relay cover this client against go-ethereum's server.

// returning returns a client whose server has the same result for every call.
func returning(t *testing.T, result string) *evmrpc.Client {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"jsonrpc":"2.0","id":1,"result":%s}`, result)
	}))
	t.Cleanup(server.Close)
	connection, err := evmrpc.Dial(server.URL, 0)
	if err != nil {
		t.Fatal(err)
	}
	return evmrpc.New(connection)
}

const rejected = "an error"

func TestNumbersAreHexadecimalAndBounded(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]string{
		`"0x0"`:                                "0",
		`""`:                                   "0",
		`"0x00ff"`:                             "255",
		`"0x10000000000000000"`:                "18446744073709551616",
		`"0x"`:                                 rejected,
		`"0x-1"`:                               rejected,
		`"12"`:                                 rejected,
		`null`:                                 rejected,
		`"0x1` + strings.Repeat("0", 64) + `"`: rejected,
	} {
		got := rejected
		if balance, err := returning(t, result).BalanceAt(t.Context(), common.Address{}, nil); err == nil {
			got = balance.String()
		}
		if got != want {
			t.Errorf("balance %s: got %s, want %s", result, got, want)
		}
	}
	if nonce, err := returning(t, `"0x10000000000000001"`).NonceAt(t.Context(), common.Address{}, nil); err == nil {
		t.Errorf("a nonce of 65 bits was read as %d, want an error", nonce)
	}
}

func TestBlockNeedsOnlyANumberAndATimestamp(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]string{
		`{"number":"0x1","timestamp":"0x2"}`: "1 2 0 0 <nil>",
		`{"number":"0x1","timestamp":"0x2","gasLimit":"0x3","gasUsed":"0x4","baseFeePerGas":"0x0"}`: "1 2 3 4 0",
		`{"number":"0x1","timestamp":"0x2","baseFeePerGas":null,"difficulty":7,"miner":""}`:         "1 2 0 0 <nil>",
		`{"number":null,"timestamp":"0x2"}`:                                                         rejected,
		`{"number":"0x1"}`:                                                                          rejected,
		`null`:                                                                                      rejected,
	} {
		got := rejected
		if h, err := returning(t, result).HeaderByNumber(t.Context(), nil); err == nil {
			got = fmt.Sprint(h.Number, h.Time, h.GasLimit, h.GasUsed, h.BaseFee)
		}
		if got != want {
			t.Errorf("block %s: got %s, want %s", result, got, want)
		}
	}
}

func TestReceiptNeedsOnlyAStatusAndTheGasUsed(t *testing.T) {
	t.Parallel()
	for result, want := range map[string]string{
		`{"status":"0x01","gasUsed":"0x2","logs":null}`:                                  "1 2 <nil> <nil>",
		`{"status":"0x0","gasUsed":"0x2","blockNumber":"0x3","effectiveGasPrice":"0x4"}`: "0 2 3 4",
		`{"gasUsed":"0x2"}`: rejected, // rather than a revert
		`{"status":"0x1"}`:  rejected, // rather than free
	} {
		got := rejected
		if r, err := returning(t, result).Receipt(t.Context(), common.Hash{}); err == nil {
			got = fmt.Sprint(r.Status, r.GasUsed, r.BlockNumber, r.EffectiveGasPrice)
		}
		if got != want {
			t.Errorf("receipt %s: got %s, want %s", result, got, want)
		}
	}
}

func TestFeeHistoryIgnoresUnusedFields(t *testing.T) {
	t.Parallel()
	const result = `{"oldestBlock":7,"baseFeePerGas":[""],"reward":[["0x01"],["0x2"]],"gasUsedRatio":[0.5,1]}`
	history, err := returning(t, result).FeeHistory(t.Context(), 2, nil, []float64{20})
	if err != nil {
		t.Fatal(err)
	}
	if got, want := fmt.Sprint(history.Reward, history.GasUsedRatio), "[[1] [2]] [0.5 1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// An OP Stack receipt has the operator fee's parameters, but not the fee.
func TestReceiptIncludesRollupFees(t *testing.T) {
	t.Parallel()
	const isthmus, jovian = `"operatorFeeScalar":"0xf4240","operatorFeeConstant":"0x7"`, `"operatorFeeScalar":"0x3","operatorFeeConstant":"0x7"`
	for fields, want := range map[string]int64{
		isthmus:                                         100_007,
		isthmus + `,"daFootprintGasScalar":null`:        100_007,
		isthmus + `,"l1Fee":"0x20"`:                     100_039,
		isthmus + `,"l1Fee":"?"`:                        100_007,
		jovian + `,"daFootprintGasScalar":"0x190"`:      30_000_007,
		jovian + `,"daFootprintGasScalar":"0x0"`:        30_000_007,
		`"l1Fee":"0x20","daFootprintGasScalar":"0x190"`: 32,
		`"l1Fee":"0x20","operatorFeeScalar":"-0xf4240","operatorFeeConstant":"0x7"`: 39,
	} {
		r, err := returning(t, `{"status":"0x1","gasUsed":"0x186a0",`+fields+`}`).Receipt(t.Context(), common.Hash{})
		if err != nil || r.RollupFee.Int64() != want {
			t.Errorf("receipt with %s: got %v and error %v, want a fee of %d", fields, r, err, want)
		}
	}
}
