package catchup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/internal/finality"
)

// Evidence returns what the catch-ups so far have shown about other nodes' certificates (rule 7.6).
func (s *Syncer) Evidence() finality.Evidence {
	now := s.Now().UTC()
	e := finality.Evidence{
		Self:      s.Self,
		Roster:    s.Policy.Members(),
		Current:   s.Policy.At(now),
		Witnesses: map[signing.Address]finality.Witness{},
	}
	byPeer := s.compared.Load().byPeer
	for _, id := range byPeer.Keys() {
		if last, ok := byPeer.Peek(id); ok {
			age := max(now.Sub(last.wall), time.Since(last.monotonic))
			last.Before = min(last.Before, s.closedBefore(now.Add(-age)))
			e.Witnesses[s.Peers.AddressOf(id)] = last.Witness
		}
	}
	own := s.Keeper.Statement()
	own.Before = min(own.Before, s.closedBefore(now))
	e.Witnesses[s.Self] = finality.Witness{Statement: own}

	e.Enough = e.Current.Quorum
	if s.HasBootstrap || len(s.Peers.TopicPeers()) > 0 || byPeer.Len() > 0 { // the node isn't alone
		e.Enough = max(2, e.Enough)
	}
	return e
}

// closedBefore returns the first round that may still get a certificate at the given time. A member accepts signatures
// for GP_CLOCKSKEW after a round ends, and its clock may be that far behind.
func (s *Syncer) closedBefore(at time.Time) consensus.Round {
	return s.Policy.RoundAt(at.Add(-2 * s.Policy.ClockSkew))
}

// ConfirmSoon makes Run catch up with every member, so that Evidence covers the rounds. It does nothing while they can
// still be signed. Run does that at most once a minute.
func (s *Syncer) ConfirmSoon(rounds finality.Span) {
	oldest := consensus.Round(s.unconfirmed.Load())
	if rounds.Last < s.closedBefore(s.Now()) && (oldest == 0 || rounds.First < oldest) {
		s.unconfirmed.Store(uint64(rounds.First)) // a caller that loses a race calls again
	}
}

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
		certificates, _, err := s.requestCertificates(ctx, id, &s.Policy, first, min(first+length, last))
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
