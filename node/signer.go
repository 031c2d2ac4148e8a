package node

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/internal/copies"
	"github.com/gossip-price/gossip-price/node/internal/load"
)

// signer drives the engine. It gossips the reports that the engine proposes and the attestations that it
// co-signs, and gives complete certificates to the keeper. It never waits for a disk.
//
// Messages of peers don't pass through it: gossip calls Engine.ReceiveObservation, ReceiveReport and
// ReceiveAttestation as the validators of their topics, and each accepted message wakes the signer.
type signer struct {
	identity
	engine        *consensus.Engine
	engineChanged <-chan struct{} // the node has observed, or a peer's message has reached the engine
	gauge         *load.Gauge
	copies        *copies.Gate
	link          *link
	keeper        *keeper
	announcer     *announcer
}

func newSigner(self identity, m memory, l *link, k *keeper, a *announcer) *signer {
	return &signer{
		identity:      self,
		engine:        m.engine,
		engineChanged: m.engineChanged,
		gauge:         m.gauge,
		copies:        m.copies,
		link:          l,
		keeper:        k,
		announcer:     a,
	}
}

// Run steps the engine after each change, and at the times that the engine names, until ctx ends.
func (s *signer) Run(ctx context.Context) {
	defer s.copies.Close()
	for ctx.Err() == nil {
		idle := s.step(ctx)
		idle = s.copies.ReleaseOverdue(idle)
		select {
		case <-ctx.Done():
		case <-s.engineChanged:
		case <-time.After(idle):
		}
	}
}

// step carries out what the engine decides. It returns how long the engine is idle if no message comes.
func (s *signer) step(ctx context.Context) (idle time.Duration) {
	defer s.gauge.AddSince(time.Now())
	now := s.now()
	writable := s.keeper.err() == nil // "its journal takes certificates"
	step, err := s.engine.Step(now, writable)
	if err != nil {
		s.log.Error("sign", "round_time", roundTime(s.policy.RoundAt(now)), "err", err)
	}
	for _, report := range step.Reports {
		s.link.publish(ctx, reportMessage, report)
	}
	for _, attestation := range step.Attestations {
		s.link.publish(ctx, attestationMessage, attestation)
	}
	if len(step.Certificates) > 0 {
		s.copies.Certified()
	}
	s.keeper.enqueue(step.Certificates)
	s.announcer.announceEnded(step.Ended)
	if step.Next.IsZero() {
		return longestWait
	}
	return min(step.Next.Sub(now), longestWait)
}
