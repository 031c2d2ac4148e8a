//go:build slow

package simulation_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/test/simulation"
)

func TestPassReturnsAfterEverythingElseThatIsDue(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 1, func(n *simulation.Network) {
		for range 100 {
			var fired atomic.Bool
			time.AfterFunc(time.Second, func() { fired.Store(true) })
			simulation.Pass(time.Second)
			if !fired.Load() {
				n.T.Fatal("Pass returned before a timer that was due at the same instant")
			}
		}
	})
}
