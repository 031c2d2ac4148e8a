package contracts_test

import (
	"encoding/json"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core"
	"github.com/ethereum/go-ethereum/core/state"
	"github.com/ethereum/go-ethereum/core/tracing"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"
	"github.com/holiman/uint256"

	"github.com/gossip-price/gossip-price/deploy/contracts"
)

const (
	// compiledDirEnv names a directory of compiled contracts to test instead of the committed ones.
	compiledDirEnv = "TEST_CONTRACTS"

	blockTime = 12 * time.Second
)

// chain is go-ethereum's EVM, by default under the Osaka rules. Transactions share a block until wait is called.
type chain struct {
	t      testing.TB
	state  *state.StateDB
	now    time.Time      // the current block's timestamp
	sender common.Address // sends all transactions
	dir    string         // holds the compiled contracts; empty means the committed ones

	fork     *params.ChainConfig
	gasLimit uint64         // of each transaction
	tracer   *tracing.Hooks // may be nil
}

func newChain(t testing.TB) *chain {
	t.Helper()
	empty, err := state.New(types.EmptyRootHash, state.NewDatabaseForTesting())
	if err != nil {
		t.Fatal(err)
	}
	c := &chain{
		t:      t,
		state:  empty,
		now:    time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC),
		sender: common.HexToAddress("0x0123456789abcdef0123456789abcdef01234567"),
		dir:    os.Getenv(compiledDirEnv),

		fork:     params.MergedTestChainConfig,
		gasLimit: params.MaxTxGas,
	}
	if c.dir != "" { // mutants are compiled without the optimizer, so they need Amsterdam's higher code size limit
		c.useAmsterdam()
	}
	return c
}

// useAmsterdam switches to the rules under which new state costs far more, and doesn't count toward params.MaxTxGas.
func (c *chain) useAmsterdam() {
	amsterdam := *params.MergedTestChainConfig
	amsterdam.AmsterdamTime = new(uint64)
	c.fork, c.gasLimit = &amsterdam, 100_000_000
}

// wait starts a new block, d later.
func (c *chain) wait(d time.Duration) { c.now = c.now.Add(d) }

// receipt is the result of a transaction.
type receipt struct {
	*core.ExecutionResult
	logs []*types.Log
}

// transact executes a transaction. If to is nil, it creates a contract.
func (c *chain) transact(to *common.Address, data []byte) receipt {
	c.t.Helper()
	block := vm.BlockContext{
		CanTransfer: core.CanTransfer,
		Transfer:    core.Transfer,
		BlockNumber: big.NewInt(1),
		Time:        uint64(c.now.Unix()),
		GasLimit:    c.gasLimit,
		BaseFee:     new(big.Int),

		CostPerStateByte: params.CostPerStateByte,
	}
	merged := c.fork.TerminalTotalDifficulty != nil
	if merged {
		block.Random = new(common.Hash)
	}
	free := new(uint256.Int)
	message := &core.Message{
		From: c.sender, To: to, Data: data, Nonce: c.state.GetNonce(c.sender), GasLimit: c.gasLimit,
		Value: free, GasPrice: free, GasFeeCap: free, GasTipCap: free,
	}
	id := crypto.Keccak256Hash(fmt.Append(nil, c.sender, message.Nonce))
	c.state.SetTxContext(id, 0, 0)
	evm := vm.NewEVM(block, c.state, c.fork, vm.Config{Tracer: c.tracer})
	result, err := core.ApplyMessage(evm, message, core.NewGasPool(c.gasLimit))
	if err != nil {
		c.t.Fatal(err)
	}
	c.state.Finalise(c.fork.Rules(block.BlockNumber, merged, block.Time))
	return receipt{result, c.state.GetLogs(id, 0, common.Hash{}, 0)}
}

// contract is a deployed contract.
type contract struct {
	contracts.Contract
	*chain
	address common.Address
	last    receipt // from the most recent transaction to this contract
}

// deploy creates a contract. If the constructor reverts, the error is a revertError.
func (c *chain) deploy(name string, args ...any) (*contract, error) {
	c.t.Helper()
	created := &contract{
		Contract: c.compiled(name),
		chain:    c,
		address:  crypto.CreateAddress(c.sender, c.state.GetNonce(c.sender)),
	}
	input, err := created.ABI.Pack("", args...)
	if err != nil {
		c.t.Fatal(err)
	}
	created.last = c.transact(nil, slices.Concat(created.Bytecode, input))
	err = created.failure()
	return created, err
}

func (c *chain) compiled(name string) contracts.Contract {
	c.t.Helper()
	compiled, err := contracts.Read(name)
	if err != nil {
		c.t.Fatal(err)
	}
	if c.dir == "" {
		return compiled
	}
	var other contracts.Contract
	if err := json.Unmarshal([]byte(text(c.t, filepath.Join(c.dir, name+".json"))), &other); err != nil {
		c.t.Fatal(err)
	}
	return other
}

func text(t testing.TB, file string) string {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// revertError is the name of the custom error that a contract reverted with.
type revertError string

func (e revertError) Error() string { return string(e) }

// call invokes a method in a transaction, and returns the decoded result.
func (c *contract) call(method string, args ...any) ([]any, error) {
	c.t.Helper()
	data, err := c.ABI.Pack(method, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	c.last = c.transact(&c.address, data)
	if err := c.failure(); err != nil {
		return nil, err
	}
	values, err := c.ABI.Unpack(method, c.last.ReturnData)
	if err != nil {
		c.t.Fatal(err)
	}
	return values, nil
}

// failure returns the last transaction's error, as a revertError if the contract's ABI declares it.
func (c *contract) failure() error {
	data := c.last.Revert()
	if len(data) < 4 {
		return c.last.Err
	}
	known, err := c.ABI.ErrorByID([4]byte(data))
	if err != nil {
		return fmt.Errorf("%w: %x", c.last.Err, data)
	}
	return revertError(known.Name)
}

// result calls a method and formats its return values or error, such as "[1 2]", "[]" or "NoPrice".
func (c *contract) result(method string, args ...any) string {
	c.t.Helper()
	values, err := c.call(method, args...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(values)
}

// done is the result of a successful call that returns nothing.
const done = "[]"

// expect calls a method and checks its formatted result.
func (c *contract) expect(want, method string, args ...any) {
	c.t.Helper()
	if got := c.result(method, args...); got != want {
		c.t.Errorf("%s(%.200s) = %s, want %s", method, fmt.Sprint(args...), got, want)
	}
}

// expectEvents checks the last transaction's events. Each is formatted as its name, the indexed pair if it has
// one, and its non-indexed values.
func (c *contract) expectEvents(want ...string) {
	c.t.Helper()
	var got []string
	for _, log := range c.last.logs {
		event, err := c.ABI.EventByID(log.Topics[0])
		if err != nil {
			c.t.Fatal(err)
		}
		values, err := event.Inputs.Unpack(log.Data)
		if err != nil {
			c.t.Fatal(err)
		}
		name := event.Name
		if len(event.Inputs) > 0 && event.Inputs[0].Name == "pair" {
			name += " " + string(common.TrimRightZeroes(log.Topics[1][:]))
		}
		got = append(got, fmt.Sprint(name, " ", values))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("events %q, want %q", got, want)
	}
}
