package catchup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
)

// WitnessesNeeded returns how many other members a node must catch up with, so that the rest can't form a quorum.
func (s *Syncer) WitnessesNeeded() int {
	term := s.currentTerm()
	if term.Open { // the number of members is unknown
		if s.HasBootstrap || len(s.Peers.TopicPeers()) > 0 || s.compared.Load().byPeer.Len() > 0 {
			return max(1, term.Quorum-1)
		}
		return term.Quorum - 1
	}
	needed := max(0, min(len(term.Members), consensus.MaxSigners)-term.Quorum)
	if !term.Has(s.Self) || needed == 0 && len(term.Members) > 1 { // a node can miss a certificate that it co-signed
		needed++
	}
	return needed
}

// CaughtUp returns the latest time since which the node has caught up with enough members, or the zero time.
func (s *Syncer) CaughtUp() time.Time {
	if s.Keeper.Err() != nil { // certificates may be waiting for the journal
		return time.Time{}
	}
	now, needed := s.Now().UTC(), s.WitnessesNeeded()
	if needed == 0 {
		return now
	}
	term, byPeer := s.currentTerm(), s.compared.Load().byPeer
	var ages []time.Duration
	for _, id := range byPeer.Keys() {
		if began, ok := byPeer.Peek(id); ok && term.Has(s.Peers.AddressOf(id)) {
			ages = append(ages, max(now.Sub(began.wall), time.Since(began.monotonic)))
		}
	}
	if len(ages) < needed {
		return time.Time{}
	}
	slices.Sort(ages)
	return now.Add(-ages[needed-1])
}

// ConfirmSoon makes Run catch up with enough members for CaughtUp to advance. Run does that at most once a minute.
func (s *Syncer) ConfirmSoon() { s.finalityWanted.Store(true) }

// FirstSigned returns a peer's oldest certified round in an inclusive range, or 0 if no peer has one (rule 7.5). It
// fails if the members that didn't respond could have formed a quorum.
func (s *Syncer) FirstSigned(ctx context.Context, from, until consensus.Round) (consensus.Round, error) {
	term, peers := s.currentTerm(), s.syncCandidates()
	needed := max(1, min(len(term.Members), consensus.MaxSigners)-term.Quorum)
	responses := 0
	for _, id := range peers[:min(len(peers), consensus.MaxSigners)] {
		round, err := s.firstSignedAt(ctx, id, from, until)
		if round != 0 {
			return round, nil
		}
		if err == nil && term.Has(s.Peers.AddressOf(id)) {
			responses++
		}
	}
	if responses < needed {
		return 0, fmt.Errorf("request old certificates: %d of the required %d members responded", responses, needed)
	}
	return 0, nil
}

// firstSignedAt is FirstSigned for one peer. It verifies the certificates, but doesn't keep them.
func (s *Syncer) firstSignedAt(ctx context.Context, id peer.ID, from, until consensus.Round) (consensus.Round, error) {
	if !s.reserve(id) {
		return 0, errors.New("another request to the peer is in flight")
	}
	defer s.release(id)
	step := consensus.Round(s.Policy.Interval / time.Second)
	last := until - until%step
	length := last - s.Policy.WantFrom(last) // of the longest request
	for first := from - from%step; first <= last; first += length + step {
		certificates, err := s.requestCertificates(ctx, id, &s.Policy, first, min(first+length, last))
		if err != nil {
			return 0, err
		}
		for _, c := range certificates {
			if from <= c.Round && c.Round <= until {
				return c.Round, nil
			}
		}
	}
	return 0, nil
}
