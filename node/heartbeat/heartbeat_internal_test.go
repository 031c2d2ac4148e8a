package heartbeat

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/config"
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

func TestHeartbeatReportsExactlyTheComparedSettings(t *testing.T) {
	t.Parallel()
	cfg := config.Default()
	cfg.QuorumTolerance = 2 * cfg.MaxDeviation // otherwise it is left out
	got := slices.Sorted(maps.Keys(sharedSettings(cfg)))
	want := slices.Sorted(slices.Values(config.Tagged("compared")))
	if !slices.Equal(got, want) {
		t.Errorf("sharedSettings in heartbeat.go reports\n%v\nbut these settings have the tag \"compared\":\n%v", got, want)
	}
}

// Released nodes compare these strings with their own.
func TestHeartbeatSettingsKeepTheirFormat(t *testing.T) {
	t.Parallel()
	const first, second = "0x2B5AD5c4795c026514f8317c7a215E218DcCD6cF", "0x7E5F4552091A69125d5DfCb7b8C2659029395Bdf"
	cfg, err := config.Parse(map[string]string{
		"GP_SIGNERS": first + "," + second, "GP_MINIMUMSIGNERCOUNT": "2", "GP_PAIRS": "ETH-USD,BTC-USD",
	})
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{
		"GP_SIGNERS": first + " " + second, "GP_MINIMUMSIGNERCOUNT": "2", "GP_PAIRS": "BTC-USD ETH-USD",
		"GP_MAXDEVIATION": "10000 ppm", "GP_DEVIATIONTHRESHOLD": "0 ppm", "GP_HEARTBEAT": "1h0m0s",
		"GP_FETCHPRICEINTERVAL": "10m0s", "GP_CLOCKSKEW": "5s", "GP_SETTLEPERIOD": "30s", "GP_FLUSHINTERVAL": "30s",
	}
	if got := sharedSettings(cfg); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
