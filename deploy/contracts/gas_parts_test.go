package contracts_test

import (
	"fmt"
	"testing"

	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/tracing"
	"github.com/ethereum/go-ethereum/core/vm"
	"github.com/ethereum/go-ethereum/params"
)

// parts is the gas of a transaction, by what it is for.
type parts struct {
	calldata, signatures, storage, events, whole int
}

// count is an opcode hook. The roster is stored as code, so reading that counts as storage.
func (p *parts) count(_ uint64, op byte, _, cost uint64, scope tracing.OpContext, _ []byte, _ int, _ error) {
	switch vm.OpCode(op) { //nolint:exhaustive // the others are "the rest"
	case vm.SLOAD, vm.SSTORE, vm.EXTCODESIZE, vm.EXTCODECOPY:
		p.storage += int(cost)
	case vm.LOG1, vm.LOG2:
		p.events += int(cost)
	case vm.STATICCALL:
		stack := scope.StackData()
		if common.Address(stack[len(stack)-2].Bytes20()) == common.BytesToAddress([]byte{1}) {
			p.signatures += int(params.EcrecoverGas + params.WarmStorageReadCostEIP2929)
		}
	}
}

// measureParts traces an update after the first.
func (b *bench) measureParts(count int) parts {
	b.later(count)
	data, err := b.next(count).Calldata()
	if err != nil {
		b.t.Fatal(err)
	}
	p := parts{calldata: calldataGas(data)}
	b.tracer = &tracing.Hooks{OnOpcode: p.count}
	sent := b.transact(&b.address, data)
	if sent.Err != nil {
		b.t.Fatal(sent.Err)
	}
	p.whole = int(sent.UsedGas)
	return p
}

// TestGasParts prints what the gas of whole transactions is for.
func TestGasParts(t *testing.T) {
	t.Parallel()
	table := "| | transaction | calldata | signatures | storage | events | the rest | whole |\n" +
		"|---|---|---|---|---|---|---|---|\n"
	for _, row := range []struct {
		what                   string
		members, quorum, pairs int
	}{
		{"one price, 3 of 4", 4, 3, 1},
		{"one price, 13 of 19", 19, 13, 1},
		{"ten prices, 3 of 4", 4, 3, 10},
		{"ten prices, 13 of 19", 19, 13, 10},
	} {
		p := newBench(t, row.members, row.quorum, row.pairs).measureParts(row.pairs)
		rest := p.whole - transactionGas - p.calldata - p.signatures - p.storage - p.events
		table += "| " + row.what + " |"
		for _, gas := range []int{transactionGas, p.calldata, p.signatures, p.storage, p.events, rest, p.whole} {
			table += fmt.Sprintf(" %s |", withCommas(gas))
		}
		table += "\n"
	}
	compareWithDocs(t, "gas.md", "gas parts", table)
}
