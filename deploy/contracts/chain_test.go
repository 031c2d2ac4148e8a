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
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/crypto"
	"github.com/ethereum/go-ethereum/params"
	"github.com/holiman/uint256"

	"github.com/gossip-price/gossip-price/deploy/contracts"
)

const (
	// compiledFolder names a folder with compiled contracts that are tested instead of the committed ones.
	compiledFolder = "TEST_CONTRACTS"
	// firstRelease has the compiled contracts of the first release.
	firstRelease = "../../test/released/testdata/64e38eb/contracts"

	blockTime = 12 * time.Second
)

// chain is go-ethereum's EVM with the rules of Osaka. All transactions are in one block until wait.
type chain struct {
	t      testing.TB
	state  *state.StateDB
	now    time.Time      // of the block
	sender common.Address // of all transactions
	folder string         // of the compiled contracts; empty: the committed ones
}

func newChain(t testing.TB) *chain {
	t.Helper()
	empty, err := state.New(types.EmptyRootHash, state.NewDatabaseForTesting())
	if err != nil {
		t.Fatal(err)
	}
	return &chain{
		t:      t,
		state:  empty,
		now:    time.Date(2027, time.January, 1, 0, 0, 0, 0, time.UTC),
		sender: common.HexToAddress("0x0123456789abcdef0123456789abcdef01234567"),
		folder: os.Getenv(compiledFolder),
	}
}

// wait begins a later block.
func (c *chain) wait(d time.Duration) { c.now = c.now.Add(d) }

// receipt is what a transaction did.
type receipt struct {
	*core.ExecutionResult
	logs []*types.Log
}

// transact runs a whole transaction. Without a receiver it creates a contract.
func (c *chain) transact(to *common.Address, data []byte) receipt {
	c.t.Helper()
	block := vm.BlockContext{
		CanTransfer: core.CanTransfer,
		Transfer:    core.Transfer,
		BlockNumber: big.NewInt(1),
		Time:        uint64(c.now.Unix()),
		GasLimit:    params.MaxTxGas,
		BaseFee:     new(big.Int),
		Random:      new(common.Hash),
	}
	free := new(uint256.Int)
	message := &core.Message{
		From: c.sender, To: to, Data: data, Nonce: c.state.GetNonce(c.sender), GasLimit: params.MaxTxGas,
		Value: free, GasPrice: free, GasFeeCap: free, GasTipCap: free,
	}
	id := crypto.Keccak256Hash(fmt.Append(nil, c.sender, message.Nonce))
	c.state.SetTxContext(id, 0, 0)
	evm := vm.NewEVM(block, c.state, params.MergedTestChainConfig, vm.Config{})
	result, err := core.ApplyMessage(evm, message, core.NewGasPool(params.MaxTxGas))
	if err != nil {
		c.t.Fatal(err)
	}
	c.state.Finalise(params.MergedTestChainConfig.Rules(block.BlockNumber, true, block.Time))
	return receipt{result, c.state.GetLogs(id, 0, common.Hash{}, 0)}
}

// contract is a contract on a chain.
type contract struct {
	contracts.Contract
	*chain
	address common.Address
	last    receipt // of the last transaction to it
}

// deploy returns the error of the contract's constructor by its name.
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
	if c.folder == "" {
		return compiled
	}
	var other contracts.Contract
	if err := json.Unmarshal([]byte(text(c.t, filepath.Join(c.folder, name+".json"))), &other); err != nil {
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

// revertError is what the contract says, by the name of its error.
type revertError string

func (e revertError) Error() string { return string(e) }

// call makes a transaction of a method, and returns what the method returns.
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

// failure returns why the last transaction failed: the contract's own error if it is one.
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

// answer calls a method, and returns its values or its error as text: "[1 2]", "[]" for none, "NoPrice".
func (c *contract) answer(method string, args ...any) string {
	c.t.Helper()
	values, err := c.call(method, args...)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(values)
}

// done is the answer of a method that returns nothing.
const done = "[]"

// expect compares the answer of a method.
func (c *contract) expect(want, method string, args ...any) {
	c.t.Helper()
	if got := c.answer(method, args...); got != want {
		c.t.Errorf("%s(%.200s): %s, want %s", method, fmt.Sprint(args...), got, want)
	}
}

// expectEvents compares the events of the last transaction, each as its name and its values that are not
// indexed. The name of an indexed pair stands between them.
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
		if name == "PriceStored" {
			name += " " + string(common.TrimRightZeroes(log.Topics[1][:]))
		}
		got = append(got, fmt.Sprint(name, " ", values))
	}
	if !slices.Equal(got, want) {
		c.t.Errorf("events %q, want %q", got, want)
	}
}
