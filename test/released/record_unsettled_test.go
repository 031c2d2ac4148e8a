//go:build record

package released_test

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/test/cluster"
	"github.com/gossip-price/gossip-price/test/forge"
)

// unsettled records the unsettled file of a node whose reports got no certificate. The recorder plays two other
// members, which observe the node's prices but never co-sign.
func (r *recorder) unsettled() {
	const rounds = 34 // more than a statement can list, so the node merges the oldest
	c := newNetwork(r.T, r.program)
	c.Settings = append(c.Settings, "GP_FETCHPRICEINTERVAL=2s")
	p, others := c.Nodes[1], forge.Keys(r, 5)[2:4]
	c.Nodes[0].Start()
	p.Start()
	received := make(chan message, 64) // a message that doesn't fit only costs a round
	network, leave := r.listen(c, cluster.Network, others[0], func(kind string) func([]byte) error {
		return func(data []byte) error {
			select {
			case received <- message{Kind: kind, Data: slices.Clone(data)}:
			default:
			}
			return nil
		}
	})
	defer leave()

	f, observations := forge.New(r, cluster.Network), network.Topic(global.Topic(cluster.Network, "observations"))
	attested, deadline := map[uint64]bool{}, time.After(5*time.Minute)
	for len(attested) < rounds {
		var m message
		select {
		case m = <-received:
		case <-deadline:
			r.Fatalf("the node proposed in %d rounds, want %d", len(attested), rounds)
		}
		switch m.Kind {
		case "reports":
			report := new(wire.Report)
			r.must(consensus.Decode(m.Data, report, len(m.Data)))
			attested[report.GetObservations()[0].GetRound()] = true
		case "observations":
			o := new(wire.Observation)
			r.must(consensus.Decode(m.Data, o, len(m.Data)))
			if !slices.Equal(o.GetObserver(), c.Roster[0][:]) {
				continue
			}
			attempt := consensus.Attempt{Round: consensus.Round(o.GetRound()), Number: o.GetAttempt()}
			for _, key := range others {
				r.must(observations.Publish(r.Context(), f.Encode(f.Observation(key, attempt, time.Now(), o.GetPrices()))))
			}
		}
	}
	r.stop(c)
	r.copy("unsettled/"+unsettledFile, filepath.Join(p.Folder, unsettledFile))
}
