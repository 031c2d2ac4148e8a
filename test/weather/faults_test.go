//go:build slow

package weather_test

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

// rpcFault answers a call of the relay in place of the chain.
type rpcFault func(*call) answer

const (
	serverError    = -32000
	limitExceeded  = -32005
	methodNotFound = -32601
	revertOfGeth   = 3
)

// page answers each request with the same status. Its text differs each time, as a request id does.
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

// onMethod has a fault for one method. All other calls reach the chain.
func onMethod(method string, fault rpcFault) rpcFault {
	return func(c *call) answer {
		if c.Method != method {
			return c.pass()
		}
		return fault(c)
	}
}

func onSending(fault rpcFault) rpcFault { return onMethod("eth_sendRawTransaction", fault) }

func refusal(code int, message string) rpcFault {
	return func(c *call) answer { return c.refuse(code, message) }
}

func result(value any) rpcFault {
	return func(c *call) answer { return c.pretend(value) }
}

func everyOther(fault rpcFault) rpcFault {
	var calls atomic.Int64
	return func(c *call) answer {
		if calls.Add(1)%2 == 0 {
			return c.pass()
		}
		return fault(c)
	}
}

func delay(by time.Duration) rpcFault {
	return func(c *call) answer {
		c.trial.strikes.Add(1)
		global.Wait(c.ctx, by)
		return c.pass()
	}
}

// lose accepts a transaction that no pool gets.
func lose(c *call) answer { return c.pretend(c.tx.Hash()) }

// sendTwice is a load balancer that repeats a request, and returns the second answer.
func sendTwice(c *call) answer {
	if first := c.pass(); first.Error != nil {
		return first
	}
	return c.refuse(serverError, "already known")
}

// batchGas is too little for all pairs of the network, and enough for half of them.
const batchGas = 170_000

// capFee refuses a transaction as go-ethereum's --rpc.txfeecap does.
func capFee(c *call) answer {
	if c.tx.Gas() <= batchGas {
		return c.pass()
	}
	return c.refuse(serverError, "tx fee (1.20 ether) exceeds the configured cap (1.00 ether)")
}

// capGas refuses an estimate as go-ethereum's --rpc.gascap does.
func capGas(c *call) answer {
	a := c.pass()
	if gas, ok := estimateOf(a); ok && gas > batchGas {
		return c.refuse(serverError, fmt.Sprintf("gas required exceeds allowance (%d)", batchGas))
	}
	return a
}

func underestimate(c *call) answer {
	a := c.pass()
	if gas, ok := estimateOf(a); ok {
		return c.pretend(gas * 95 / 100)
	}
	return a
}

func estimateOf(a answer) (gas hexutil.Uint64, ok bool) {
	err := json.Unmarshal(a.Result, &gas)
	return gas, err == nil
}

// freezeHead is a chain's node that has stopped to follow the chain. It still passes transactions on.
func freezeHead() rpcFault {
	var frozen atomic.Uint64
	return func(c *call) answer {
		frozen.CompareAndSwap(0, c.trial.chain.head().Number.Uint64())
		head := hexutil.Uint64(frozen.Load())
		switch c.Method {
		case "eth_blockNumber":
			return c.pretend(head)
		case "eth_getTransactionReceipt":
			return c.pretend(nil)
		case "eth_estimateGas":
			c.Params = []json.RawMessage{c.Params[0], encode(head)}
		}
		for i, parameter := range c.Params {
			if slices.Contains([]string{`"latest"`, `"pending"`}, string(parameter)) {
				c.trial.strikes.Add(1)
				c.Params[i] = encode(head)
			}
		}
		return c.pass()
	}
}

// wording turns the data of a revert into the error of some kind of chain node.
type wording func(data string) rpcError

// Later versions of Nethermind word a revert as Besu or go-ethereum do.
func nethermind(data string) rpcError {
	return rpcError{Code: -32015, Message: "VM execution error.", Data: "Reverted " + data}
}

func besu(data string) rpcError {
	return rpcError{Code: serverError, Message: "Execution reverted", Data: data}
}

// reword gives reverts in other words. To cause some, another relay is faster with every other price.
func reword(words wording) rpcFault {
	estimate := onMethod("eth_estimateGas", everyOther(overtake()))
	return func(c *call) answer {
		a := estimate(c)
		if a.Error == nil || a.Error.Code != revertOfGeth && a.Error.Message != "execution reverted" {
			return a
		}
		data, hasData := a.Error.Data.(string)
		if !hasData {
			data = "0x"
		}
		c.trial.strikes.Add(1)
		return answer{Error: new(words(data))}
	}
}

// overtake brings the prices of an estimate to the contract before the estimate is made.
func overtake() rpcFault {
	var oneAtATime sync.Mutex
	return func(c *call) answer {
		oneAtATime.Lock()
		defer oneAtATime.Unlock()
		var message struct{ Input hexutil.Bytes }
		c.readParameter(0, &message)
		contract := c.trial.contract
		update := types.DynamicFeeTx{To: &contract.address, Data: message.Input}
		if err := contract.sendAsOwner(c.ctx, update); err != nil && c.ctx.Err() == nil {
			c.trial.t.Errorf("overtake the relay: %v", err)
		}
		return c.pass()
	}
}

// minerFault returns what goes into a block for a transaction of the relay.
type minerFault func(*trial, *types.Transaction) []*types.Transaction

func holdAll(*trial, *types.Transaction) []*types.Transaction { return nil }

// holdCheap mines a transaction only if it offers more than the tip that the chain suggests.
func holdCheap(_ *trial, tx *types.Transaction) []*types.Transaction {
	if tx.GasTipCap().Uint64() < tip*11/10 {
		return nil
	}
	return []*types.Transaction{tx}
}

// makeRevert gives the contract other signers for this one transaction, so that no estimate foresees it.
func makeRevert(tr *trial, tx *types.Transaction) []*types.Transaction {
	strangers := []common.Address{{1}, {2}, {3}, {4}}
	nonce := tr.contract.ownerNonce()
	return []*types.Transaction{
		tr.contract.configuration(tr.t, nonce, strangers),
		tx,
		tr.contract.configuration(tr.t, nonce+1, tr.network.signers),
	}
}
