package sign_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/sign"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Ignored messages carry no penalty, so a member can fill its budget with them in every attempt. That must
// not make the node busy. Accepted messages do count as load.
func TestIgnoredMessagesDoNotCountAsLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const validation = 200 * time.Millisecond // enough for one message to make an attempt heavy
		keys, f := forge.Keys(t, 4), forge.New(t, "load")
		policy := consensus.Policy{
			Network: "load", Pairs: []price.Pair{"ETH-USD"}, Roster: forge.Addresses(keys), Quorum: 3,
			Interval: time.Second, ClockSkew: 5 * time.Second,
		}
		// Computation takes no virtual time, so the delay is in the clock, which each validation reads once.
		slowClock := func() time.Time { return <-time.After(validation) }
		env := environment.Env{Policy: policy, Key: keys[0], Now: slowClock}
		core := sign.NewCore(env)
		topics := core.Topics(env)
		observations, reports, attestations := topics[0].Validate, topics[1].Validate, topics[2].Validate

		current := f.Encode(f.Observation(keys[1], policy.AttemptAt(time.Now()), time.Now(), "ETH-USD 1\n"))
		old := f.Observation(keys[1], consensus.Attempt{}, time.Unix(0, 0), "ETH-USD 1\n")
		oldReport := f.Report([]string{"ETH-USD"}, []*wire.Observation{old}, keys[1])
		stray := f.Attestation(keys[1], signing.Digest{1})
		for _, c := range []struct {
			name     string
			validate func([]byte) error
			data     []byte
			want     error
		}{
			{"old observation", observations, f.Encode(old), consensus.ErrIgnored},
			{"old report", reports, f.Encode(oldReport), consensus.ErrIgnored},
			{"attestation without a report", attestations, f.Encode(stray), consensus.ErrIgnored},
			{"malformed report", reports, []byte("junk"), consensus.ErrRejected},
			{"current observation", observations, current, nil},
		} {
			if err := c.validate(c.data); !errors.Is(err, c.want) {
				t.Fatalf("%s: got %v, want %v", c.name, err, c.want)
			}
			if busy := core.Gauge.EndAttempt(load.Attempt{Length: policy.Interval}).Busy; busy != (c.want == nil) {
				t.Errorf("%s: busy = %t after %v of counted work, want %t",
					c.name, busy, core.Gauge.Reading().Worked, c.want == nil)
			}
		}
	})
}
