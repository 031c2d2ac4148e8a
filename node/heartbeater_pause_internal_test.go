package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/health"
)

// Whenever a node starts, its heartbeats keep their interval, and only share the start of short rounds.
func TestHeartbeatPause(t *testing.T) {
	t.Parallel()
	const interval = 15 * time.Second
	synctest.Test(t, func(t *testing.T) {
		for round, shares := range map[time.Duration]bool{time.Second: true, interval: false, time.Minute: false} {
			policy := &consensus.Policy{Interval: round}
			for range 90 {
				<-time.After(700 * time.Millisecond)
				pause := heartbeatPause(policy, interval)
				due := time.Now().Add(pause)
				if pause > interval || pause <= interval-2*health.Period {
					t.Errorf("rounds of %v: a pause of %v", round, pause)
				}
				if policy.RoundAt(due).Start().Equal(due) != shares {
					t.Errorf("rounds of %v: a heartbeat at %v", round, due)
				}
			}
		}
	})
}
