//go:build slow

package relayfaults_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/core/types"
)

// trial runs one relay, with its own contract, under one failure mode.
type trial struct {
	failureMode
	payer   account // the relay's key
	owner   account // the contract's owner
	chain   *chain
	network *network

	t         *testing.T
	contract  *contract
	relay     *relay
	began     time.Time // when the fault started
	lastProbe probe
	row       row

	faultActive atomic.Bool
	injections  atomic.Int64 // how many times the fault took effect
	offers      offers
}

func (tr *trial) pairs() []string {
	if tr.batch {
		return pairNames(batchSize)
	}
	return pairNames(1)
}

// run injects the fault and checks the relay's behavior. If the fault blocks delivery, run then removes it and
// checks that the relay recovers.
func (tr *trial) run(t *testing.T, program string) {
	tr.t = t
	tr.contract = tr.deployContract()
	if tr.fromStart {
		tr.startFault()
		tr.relay = tr.startRelay(program)
	} else {
		tr.relay = tr.startRelay(program)
		tr.probeUntil("prices arrive before the fault", func(probes []probe) bool {
			return isHealthy(probes) && isSettled(last(probes))
		})
		tr.startFault()
	}
	if tr.wantWarning == "" {
		tr.recordRow(tr.expectPrices())
	} else {
		tr.recordRow(tr.expectFailure())
		tr.stopFault()
		tr.row.recovery = tr.probeUntil("the relay recovers", isHealthy)
	}
	tr.checkOffers()
	tr.checkPayments()
}

func (tr *trial) startFault() {
	tr.began = time.Now()
	tr.faultActive.Store(true)
	if tr.miner != nil {
		tr.chain.setRule(tr.payer.address, func(tx *types.Transaction) []*types.Transaction {
			tr.injections.Add(1)
			return tr.miner(tr, tx)
		})
	}
}

func (tr *trial) stopFault() {
	tr.faultActive.Store(false)
	tr.chain.setRule(tr.payer.address, nil)
	if tr.lag > 0 {
		tr.chain.setLag(0)
	}
	if tr.unfunded {
		payment := types.DynamicFeeTx{To: &tr.payer.address, Value: ether(1)}
		must(tr.t, tr.contract.sendAsOwner(tr.t.Context(), payment))
	}
}
