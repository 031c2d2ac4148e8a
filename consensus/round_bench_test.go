package consensus_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/test/forge"
)

// BenchmarkRound runs whole rounds through the engines of four members, without a network.
func BenchmarkRound(b *testing.B) {
	for _, pairs := range []int{1, 1000} {
		b.Run(fmt.Sprint(pairs, "-pairs"), func(b *testing.B) {
			keys := forge.Keys(b, 4)
			policy := consensus.Policy{
				Network: "bench", Roster: forge.Addresses(keys), Interval: time.Second, Quorum: 3,
				MaxDeviation: 10_000, ClockSkew: skew,
			}
			for i := range pairs {
				policy.Pairs = append(policy.Pairs, price.Pair(fmt.Sprintf("P%04d-USD", i)))
			}
			var engines []*consensus.Engine
			for _, key := range keys {
				engines = append(engines, consensus.NewEngine(policy, key))
			}
			a := first()
			for b.Loop() {
				a.Round++
				observeAll(b, engines, a)
				signAll(b, engines, a.Round.Start())
			}
		})
	}
}

func observeAll(b *testing.B, engines []*consensus.Engine, a consensus.Attempt) {
	b.Helper()
	now := a.Round.Start()
	for i, e := range engines {
		seen, _ := price.Parse(fmt.Sprint("3000.2", i+1))
		pairs := e.ToObserve(a)
		a.FetchOrder(pairs) // a node sorts the fetched prices back into this order
		quotes := make([]price.Quote, len(pairs))
		for k, pair := range pairs {
			quotes[k] = price.Quote{Pair: pair, Price: seen}
		}
		data, err := e.Observe(now, now, a, quotes)
		if err != nil {
			b.Fatal(err)
		}
		sendToOthers(engines, e, (*consensus.Engine).ReceiveObservation, now, data)
	}
}

// signAll steps the engines until each has its certificate.
func signAll(b *testing.B, engines []*consensus.Engine, now time.Time) {
	b.Helper()
	certificates := 0
	for range 3 { // propose, co-sign, complete
		for _, e := range engines {
			s, _ := e.Step(now, true)
			certificates += len(s.Certificates)
			sendToOthers(engines, e, (*consensus.Engine).ReceiveReport, now, s.Reports...)
			sendToOthers(engines, e, (*consensus.Engine).ReceiveAttestation, now, s.Attestations...)
		}
	}
	if certificates != len(engines) {
		b.Fatalf("%d certificates, want one on each node", certificates)
	}
}

func sendToOthers(
	engines []*consensus.Engine, sender *consensus.Engine,
	receive func(*consensus.Engine, time.Time, []byte) error, now time.Time, messages ...[]byte,
) {
	for _, data := range messages {
		for _, e := range engines {
			if e != sender {
				_ = receive(e, now, data) // a failure shows up as a missing certificate
			}
		}
	}
}
