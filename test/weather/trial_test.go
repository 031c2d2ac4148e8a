//go:build slow

package weather_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/core/types"
)

// trial is one relay with its own contract, in one kind of weather.
type trial struct {
	kind
	payer   account // the relay's key
	owner   account // of the contract
	chain   *chain
	network *network

	t         *testing.T
	contract  *contract
	relay     *relay
	began     time.Time // of the weather
	lastProbe probe
	row       row

	weatherIsOn atomic.Bool
	strikes     atomic.Int64 // how often the weather changed something
	offers      offers
}

func (tr *trial) pairs() []string {
	if tr.batch {
		return pairNames(batchSize)
	}
	return pairNames(1)
}

// run takes a relay from good weather into its kind of weather. If that stops the prices, it ends again.
func (tr *trial) run(t *testing.T, program string) {
	tr.t = t
	tr.contract = tr.deployContract()
	if tr.fromStart {
		tr.beginWeather()
		tr.relay = tr.startRelay(program)
	} else {
		tr.relay = tr.startRelay(program)
		tr.probeUntil("prices arrive in good weather", func(probes []probe) bool {
			return isWell(probes) && isSettled(last(probes))
		})
		tr.beginWeather()
	}
	if tr.says == "" {
		tr.recordRow(tr.expectPrices())
	} else {
		tr.recordRow(tr.expectFailure())
		tr.endWeather()
		tr.row.recovery = tr.probeUntil("the relay gets well", isWell)
	}
	tr.checkOffers()
	tr.checkPayments()
}

func (tr *trial) beginWeather() {
	tr.began = time.Now()
	tr.weatherIsOn.Store(true)
	if tr.miner != nil {
		tr.chain.setRule(tr.payer.address, func(tx *types.Transaction) []*types.Transaction {
			tr.strikes.Add(1)
			return tr.miner(tr, tx)
		})
	}
}

func (tr *trial) endWeather() {
	tr.weatherIsOn.Store(false)
	tr.chain.setRule(tr.payer.address, nil)
	if tr.lag > 0 {
		tr.chain.setLag(0)
	}
	if tr.noCoins {
		payment := types.DynamicFeeTx{To: &tr.payer.address, Value: coins(1)}
		must(tr.t, tr.contract.sendAsOwner(tr.t.Context(), payment))
	}
}
