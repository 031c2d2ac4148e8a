//go:build slow

package weather_test

import (
	"os"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// TestWeather runs all kinds of weather at once, and logs the table.
func TestWeather(t *testing.T) {
	t.Parallel()
	program := programToTest(t)
	trials := prepareTrials(t, startNetwork(t, program))
	var running sync.WaitGroup
	for _, tr := range trials { //nolint:paralleltest // t.Parallel runs one a core, and these mostly wait
		running.Go(func() {
			t.Run(tr.name, func(t *testing.T) { tr.run(t, program) })
		})
	}
	running.Wait()
	t.Log("\n" + table(trials))
}

// programToTest builds gossip-price, unless TEST_PROGRAM has the path of another version.
func programToTest(t *testing.T) string {
	if program := os.Getenv("TEST_PROGRAM"); program != "" {
		return program
	}
	return cluster.Build(t)
}

// prepareTrials gives each kind its accounts and its chain. Kinds share a chain unless its clock lags.
func prepareTrials(t *testing.T, n *network) (trials []*trial) {
	var funded []common.Address
	for _, k := range kinds() {
		tr := &trial{kind: k, payer: newAccount(t), owner: newAccount(t), network: n}
		trials = append(trials, tr)
		funded = append(funded, tr.owner.address)
		if !k.noCoins {
			funded = append(funded, tr.payer.address)
		}
	}
	shared := startChain(t, 0, funded)
	for _, tr := range trials {
		tr.chain = shared
		if tr.lag > 0 {
			tr.chain = startChain(t, tr.lag, funded)
		}
	}
	return trials
}
