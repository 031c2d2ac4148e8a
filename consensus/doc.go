// Package consensus verifies signed prices, offline and without trusting their source, and has the protocol by which
// nodes sign them. It may use the roster, signatures and the wire format, but no network or disk.
//
// Most applications should use [github.com/gossip-price/gossip-price/node/client] instead, which also checks a
// price's network, pair and age.
//
// A [Row] is one price with its signatures. It decodes from JSON: an element of "prices" in a node's /v1/prices,
// the "proof" in /v1/prices/latest, or Postgres's row_to_json. A [Verifier] checks that a quorum of the round's
// members signed it:
//
//	// verify returns the row in data, if a quorum of the network's members signed it.
//	func verify(data []byte, network string, members roster.Source) (consensus.Row, error) {
//		var row consensus.Row
//		if err := json.Unmarshal(data, &row); err != nil {
//			return consensus.Row{}, err
//		}
//		if err := (&consensus.Policy{Dated: members}).Verifier().Verify(&row); err != nil {
//			return consensus.Row{}, err
//		}
//		if row.Network != network {
//			return consensus.Row{}, fmt.Errorf("the price is for the network %q, not %q", row.Network, network)
//		}
//		return row, nil
//	}
//
// [roster.Open] reads the members from the network's roster file. For many rows, reuse the Verifier, which caches
// signatures. It doesn't check the pair or the age, so check row.Pair, and compare row.Round().Start() with the clock.
//
// # The protocol
//
// The rest of the package is the nodes' implementation of the protocol, as a pure state machine. It performs no I/O,
// and the caller passes in the current time. The specification is docs/internals/protocol.md, and comments cite its
// numbered rules.
//
// To follow a round, read two files from top to bottom. In receive.go, prices, observations, reports and
// attestations enter the [Engine]. In turns.go, the node proposes and co-signs reports, and a quorum of
// attestations turns a report into a [Certificate]. catchup.go fetches certificates that the node missed.
package consensus
