package node

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/health"
)

// Liveness heartbeats keep their interval no matter when the node starts. They coincide with the start of a round
// only if rounds are short.
func TestHeartbeatsAlignOnlyWithShortRounds(t *testing.T) {
	t.Parallel()
	const interval = 15 * time.Second
	synctest.Test(t, func(t *testing.T) {
		for round, aligned := range map[time.Duration]bool{time.Second: true, interval: false, time.Minute: false} {
			policy := &consensus.Policy{Interval: round}
			for range 90 {
				<-time.After(700 * time.Millisecond)
				pause := heartbeatPause(policy, interval)
				due := time.Now().Add(pause)
				if pause > interval || pause <= interval-2*health.Period {
					t.Errorf("%v rounds: pause = %v, want more than %v and at most %v",
						round, pause, interval-2*health.Period, interval)
				}
				if policy.RoundAt(due).Start().Equal(due) != aligned {
					t.Errorf("%v rounds: heartbeat due at %v, want aligned with a round = %t", round, due, aligned)
				}
			}
		}
	})
}
