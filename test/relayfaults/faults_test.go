//go:build slow

package relayfaults_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/common/hexutil"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/global"
)

// rpcFault handles one of the relay's RPC calls instead of the chain.
type rpcFault func(*call) rpcResponse

const (
	serverError    = -32000
	limitExceeded  = -32005
	methodNotFound = -32601
	revertOfGeth   = 3
)

// page responds to every request with the same status. The body varies, as if it contained a request ID.
func page(status int, contentType, text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", contentType)
		if status == http.StatusTooManyRequests {
			w.Header().Set("Retry-After", "30")
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, text, rand.Uint32())
	}
}

// onMethod applies a fault to one method. All other calls reach the chain.
func onMethod(method string, fault rpcFault) rpcFault {
	return func(c *call) rpcResponse {
		if c.Method != method {
			return c.pass()
		}
		return fault(c)
	}
}

func onSending(fault rpcFault) rpcFault { return onMethod("eth_sendRawTransaction", fault) }

func rejection(code int, message string) rpcFault {
	return func(c *call) rpcResponse { return c.reject(code, message) }
}

func result(value any) rpcFault {
	return func(c *call) rpcResponse { return c.fakeResult(value) }
}

func everyOther(fault rpcFault) rpcFault {
	var calls atomic.Int64
	return func(c *call) rpcResponse {
		if calls.Add(1)%2 == 0 {
			return c.pass()
		}
		return fault(c)
	}
}

func delay(by time.Duration) rpcFault {
	return func(c *call) rpcResponse {
		c.trial.injections.Add(1)
		global.Wait(c.ctx, by)
		return c.pass()
	}
}

// lose acknowledges a transaction without adding it to the pool.
func lose(c *call) rpcResponse { return c.fakeResult(c.tx.Hash()) }

// sendTwice simulates a load balancer that retries a request and returns the second response.
func sendTwice(c *call) rpcResponse {
	if first := c.pass(); first.Error != nil {
		return first
	}
	return c.reject(serverError, "already known")
}

// batchGas is enough gas for half of the network's pairs, but not for all of them.
const batchGas = 170_000

// capFee rejects a transaction as go-ethereum's --rpc.txfeecap does.
func capFee(c *call) rpcResponse {
	if c.tx.Gas() <= batchGas {
		return c.pass()
	}
	return c.reject(serverError, "tx fee (1.20 ether) exceeds the configured cap (1.00 ether)")
}

// capGas rejects an estimate as go-ethereum's --rpc.gascap does.
func capGas(c *call) rpcResponse {
	a := c.pass()
	if gas, ok := estimateOf(a); ok && gas > batchGas {
		return c.reject(serverError, fmt.Sprintf("gas required exceeds allowance (%d)", batchGas))
	}
	return a
}

func underestimate(c *call) rpcResponse {
	a := c.pass()
	if gas, ok := estimateOf(a); ok {
		return c.fakeResult(gas * 95 / 100)
	}
	return a
}

func estimateOf(a rpcResponse) (gas hexutil.Uint64, ok bool) {
	err := json.Unmarshal(a.Result, &gas)
	return gas, err == nil
}

// freezeHead simulates an RPC node that has stopped syncing but still forwards transactions.
func freezeHead() rpcFault {
	var frozen atomic.Uint64
	return func(c *call) rpcResponse {
		frozen.CompareAndSwap(0, c.trial.chain.head().Number.Uint64())
		head := hexutil.Uint64(frozen.Load())
		switch c.Method {
		case "eth_blockNumber":
			return c.fakeResult(head)
		case "eth_getTransactionReceipt":
			return c.fakeResult(nil)
		case "eth_estimateGas":
			c.Params = []json.RawMessage{c.Params[0], encode(head)}
		}
		for i, parameter := range c.Params {
			if slices.Contains([]string{`"latest"`, `"pending"`}, string(parameter)) {
				c.trial.injections.Add(1)
				c.Params[i] = encode(head)
			}
		}
		return c.pass()
	}
}

// revertFormat turns revert data into the error that a particular Ethereum client returns.
type revertFormat func(data string) rpcError

// Later versions of Nethermind format a revert as Besu or go-ethereum do.
func nethermind(data string) rpcError {
	return rpcError{Code: -32015, Message: "VM execution error.", Data: "Reverted " + data}
}

func besu(data string) rpcError {
	return rpcError{Code: serverError, Message: "Execution reverted", Data: data}
}

// reformatReverts returns reverts in another client's format. To provoke reverts, a competing relay delivers every
// other price first.
func reformatReverts(format revertFormat) rpcFault {
	estimate := onMethod("eth_estimateGas", everyOther(overtake()))
	return func(c *call) rpcResponse {
		a := estimate(c)
		if a.Error == nil || a.Error.Code != revertOfGeth && a.Error.Message != "execution reverted" {
			return a
		}
		data, hasData := a.Error.Data.(string)
		if !hasData {
			data = "0x"
		}
		c.trial.injections.Add(1)
		return rpcResponse{Error: new(format(data))}
	}
}

// overtake delivers the prices in a gas estimate request to the contract before the estimate runs.
func overtake() rpcFault {
	var oneAtATime sync.Mutex
	return func(c *call) rpcResponse {
		oneAtATime.Lock()
		defer oneAtATime.Unlock()
		var message struct{ Data hexutil.Bytes }
		c.readParameter(0, &message)
		contract := c.trial.contract
		update := types.DynamicFeeTx{To: &contract.address, Data: message.Data}
		if err := contract.sendAsOwner(c.ctx, update); err != nil && c.ctx.Err() == nil {
			c.trial.t.Errorf("overtake the relay: %v", err)
		}
		return c.pass()
	}
}

// minerFault returns the transactions to mine in place of one that the relay sent.
type minerFault func(*trial, *types.Transaction) []*types.Transaction

func holdAll(*trial, *types.Transaction) []*types.Transaction { return nil }

// holdCheap mines a transaction only if it offers more than the tip that the chain suggests.
func holdCheap(_ *trial, tx *types.Transaction) []*types.Transaction {
	if tx.GasTipCap().Uint64() < tip*11/10 {
		return nil
	}
	return []*types.Transaction{tx}
}

// makeRevert swaps the contract's signers around this one transaction, so that no estimate predicts the revert.
func makeRevert(tr *trial, tx *types.Transaction) []*types.Transaction {
	strangers := []common.Address{{1}, {2}, {3}, {4}}
	nonce := tr.contract.ownerNonce()
	return []*types.Transaction{
		tr.contract.configuration(tr.t, nonce, strangers),
		tx,
		tr.contract.configuration(tr.t, nonce+1, tr.network.signers),
	}
}
