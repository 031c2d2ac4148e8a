package catchup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// This file tells the rest of the node whether it may be missing certificates.

// HasCaughtUp reports whether the node has completed a catch-up since it started.
func (s *Syncer) HasCaughtUp() bool { return s.hasCaughtUp.Load() }

// Evidence returns the witnesses that the catch-ups so far have produced, and the node itself (rule 7.6).
func (s *Syncer) Evidence() finality.Evidence {
	now := s.Now().UTC()
	e := finality.Evidence{
		Self:      s.Self,
		Roster:    s.Policy.Members(),
		Current:   s.Policy.At(now),
		Witnesses: map[signing.Address]finality.Witness{},
	}
	byPeer := s.history.Load().byPeer
	for _, id := range byPeer.Keys() {
		if last, ok := byPeer.Peek(id); ok {
			// Whatever the peer stated, it is a witness only for rounds that every member had closed when the catch-up began.
			w := last.witness
			w.ClosedBefore = min(w.ClosedBefore, s.closedBefore(last.began(now)))
			e.Witnesses[s.Peers.AddressOf(id)] = w
		}
	}
	own := s.Keeper.Statement()
	own.ClosedBefore = min(own.ClosedBefore, s.closedBefore(now))
	e.Witnesses[s.Self] = finality.Witness{Statement: own, From: finality.BeginningOfTime}

	e.NeededIfOpen = e.Current.Quorum
	if s.HasBootstrap || len(s.Peers.TopicPeers()) > 0 || byPeer.Len() > 0 { // the node isn't alone
		e.NeededIfOpen = max(2, e.NeededIfOpen)
	}
	return e
}

// began returns when a catch-up began. If the wall clock has been changed since, the two clocks disagree, and the earlier
// time is the safe one.
func (c pastCatchUp) began(now time.Time) time.Time {
	age := max(now.Sub(c.wall), time.Since(c.monotonic))
	return now.Add(-age)
}

// closedBefore returns the first round that some member may not have closed at the given time. A member accepts signatures
// for GP_CLOCKSKEW after a round ends, and its clock may be that far behind.
func (s *Syncer) closedBefore(at time.Time) consensus.Round {
	return s.Policy.RoundAt(at.Add(-2 * s.Policy.ClockSkew))
}

// GatherWitnessesSoon tells Run that a client is waiting for a final answer about some rounds. Run then catches up with
// every member, back to those rounds, but at most once a minute. The call does nothing until the rounds are closed,
// because nobody can be a witness for them before that.
func (s *Syncer) GatherWitnessesSoon(rounds finality.Range) {
	if rounds.Last < s.closedBefore(s.Now()) && rounds.First < s.oldestAwaited() {
		s.awaitedFrom.Store(uint64(rounds.First)) // a caller that loses a race calls again
	}
}

// FirstSigned returns a peer's oldest certified round in an inclusive range, or 0 if no peer has one (rule 7.5). It
// fails if the members that didn't respond could have formed a quorum.
func (s *Syncer) FirstSigned(ctx context.Context, from, until consensus.Round) (consensus.Round, error) {
	term, peers := s.currentTerm(), s.membersFirst()
	needed := max(1, min(len(term.Members), consensus.MaxSigners)-term.Quorum)
	responses := 0
	for _, id := range peers[:min(len(peers), consensus.MaxSigners)] {
		round, err := s.firstSignedAt(ctx, id, from, until)
		if round != noRound {
			return round, nil
		}
		if err == nil && term.Has(s.Peers.AddressOf(id)) {
			responses++
		}
	}
	if responses < needed {
		return noRound, fmt.Errorf("request old certificates: %d of the required %d members responded", responses, needed)
	}
	return noRound, nil
}

// firstSignedAt is FirstSigned for one peer. It verifies the certificates, but doesn't keep them.
func (s *Syncer) firstSignedAt(ctx context.Context, id peer.ID, from, until consensus.Round) (consensus.Round, error) {
	if !s.reserve(id) {
		return noRound, errors.New("another request to the peer is in flight")
	}
	defer s.release(id)
	interval := consensus.Round(s.Policy.Interval / time.Second)
	last := until - until%interval
	length := last - s.Policy.WantFrom(last) // of the longest request
	for first := from - from%interval; first <= last; first += length + interval {
		certificates, _, err := s.requestCertificates(ctx, id, &s.Policy, first, min(first+length, last))
		if err != nil {
			return noRound, err
		}
		for _, c := range certificates {
			if from <= c.Round && c.Round <= until {
				return c.Round, nil
			}
		}
	}
	return noRound, nil
}
