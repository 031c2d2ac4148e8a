package catchup

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
)

// This file requests a single round: before an attempt, during one, or after the last. Such a request is not a catch-up,
// so it doesn't make the peer a witness.

// These are the numbers of peers that a single round is requested from (rule 7.4).
const (
	peersForRunningRound = 2
	peersForMissedRound  = 3
	peersIfOverloaded    = 1 // for a missed round, while the node is observing its pairs in rotation
)

// FetchRound requests one round's certificates from two peers, and waits until they respond or ctx is done.
// It skips busy peers, because waiting for them would delay the node's observation.
func (s *Syncer) FetchRound(ctx context.Context, round consensus.Round) {
	s.fetchRoundFrom(ctx, round, s.membersFirst(), peersForRunningRound)
}

// fetchRoundFrom is FetchRound for the first count of the given peers.
func (s *Syncer) fetchRoundFrom(ctx context.Context, round consensus.Round, peers []peer.ID, count int) {
	var requests sync.WaitGroup
	for _, id := range peers[:min(count, len(peers))] {
		if !s.reserve(id) {
			continue
		}
		requests.Go(func() {
			defer s.release(id)
			s.exchange(ctx, id, &s.Policy, round, round)
		})
	}
	requests.Wait()
}

// missedRound is a round that ended without a certificate.
type missedRound struct {
	round     consensus.Round
	peerCount int // how many peers to query
}

// RequestMissed queues a request for a round that ended without a certificate, unless one is already queued.
// Peers may have the certificate without having forwarded its messages.
func (s *Syncer) RequestMissed(round consensus.Round, load consensus.Load) {
	missed := missedRound{round: round, peerCount: peersForMissedRound}
	if load.LeavesOut(len(s.Policy.Pairs)) { // three requests would delay the next round too
		missed.peerCount = peersIfOverloaded
	}
	select {
	case s.missed <- missed:
	default:
	}
}

// fetchMissed serves the queue of RequestMissed until ctx is canceled.
func (s *Syncer) fetchMissed(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case missed := <-s.missed:
			fetchCtx, cancel := context.WithTimeout(ctx, s.Policy.Interval/2)
			s.fetchRoundFrom(fetchCtx, missed.round, s.membersFirst(), missed.peerCount)
			cancel()
		}
	}
}

// overdueRound is a running round whose certificate should have arrived.
type overdueRound struct {
	round consensus.Round
	began time.Time // when the attempt began, by the monotonic clock
}

// RequestOverdue queues a request for a round whose attempt has been running for the given time, unless one is
// already queued (rule 5.4).
func (s *Syncer) RequestOverdue(round consensus.Round, running time.Duration) {
	select {
	case s.overdue <- overdueRound{round: round, began: time.Now().Add(-running)}:
	default:
	}
}

// fetchOverdue serves the queue of RequestOverdue until ctx is canceled. Some connection has probably failed, so it
// doesn't wait for responses, and prefers the peers that it has heard from in the attempt.
func (s *Syncer) fetchOverdue(ctx context.Context) {
	var requests sync.WaitGroup // at most one per peer
	defer requests.Wait()
	for {
		select {
		case <-ctx.Done():
			return
		case overdue := <-s.overdue:
			peers := slices.DeleteFunc(s.membersFirst(), s.isReserved)
			isSilent := func(id peer.ID) bool { return !s.Peers.HeardSince(id, overdue.began) }
			if heard := slices.DeleteFunc(slices.Clone(peers), isSilent); len(heard) > 0 {
				peers = heard
			}
			requests.Go(func() { s.fetchRoundFrom(ctx, overdue.round, peers, peersForRunningRound) })
		}
	}
}
