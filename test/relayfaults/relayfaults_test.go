//go:build slow

package relayfaults_test

import (
	"os"
	"sync"
	"testing"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/test/cluster"
)

// TestRelayHandlesFailureModes runs one relay per failure mode, all at once, and logs a table of the results. Each
// relay must either keep delivering prices, or report why it can't and then recover.
func TestRelayHandlesFailureModes(t *testing.T) {
	t.Parallel()
	program := programToTest(t)
	trials := prepareTrials(t, startNetwork(t, program))
	var running sync.WaitGroup
	for _, tr := range trials { //nolint:paralleltest // t.Parallel runs one per core, and these mostly wait
		running.Go(func() {
			t.Run(tr.name, func(t *testing.T) { tr.run(t, program) })
		})
	}
	running.Wait()
	t.Log("\n" + table(trials))
}

// programToTest builds gossip-price, unless TEST_PROGRAM is the path of another build.
func programToTest(t *testing.T) string {
	if program := os.Getenv("TEST_PROGRAM"); program != "" {
		return program
	}
	return cluster.Build(t)
}

// prepareTrials creates a trial with its own accounts for each failure mode. Trials share one chain, except those
// that need a lagging clock.
func prepareTrials(t *testing.T, n *network) (trials []*trial) {
	var funded []common.Address
	for _, k := range failureModes() {
		tr := &trial{failureMode: k, payer: newAccount(t), owner: newAccount(t), network: n}
		trials = append(trials, tr)
		funded = append(funded, tr.owner.address)
		if !k.unfunded {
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
