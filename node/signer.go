package node

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// signer drives the consensus engine. It gossips the engine's reports and attestations, and hands completed
// certificates to the keeper. It never blocks on the disk.
//
// Incoming messages bypass the signer. Gossip calls Engine.ReceiveObservation, ReceiveReport and
// ReceiveAttestation as topic validators, and each accepted message wakes the signer.
type signer struct {
	environment
	renewal       *finality.Renewal // steps the engine
	engineChanged <-chan struct{}   // signaled after this node's observation and after each accepted message
	gauge         *load.Gauge
	forwarding    *forwarding.Gate
	loadControl   *loadControl
	link          *link
	keeper        *keeper
	announcer     *announcer
}

func newSigner(env environment, m memory, l *link, k *keeper, c *loadControl, a *announcer) *signer {
	return &signer{
		environment:   env,
		renewal:       m.renewal,
		engineChanged: m.engineChanged,
		gauge:         m.gauge,
		forwarding:    m.forwarding,
		loadControl:   c,
		link:          l,
		keeper:        k,
		announcer:     a,
	}
}

// Run steps the engine after each change and at each deadline that the engine sets, until ctx is canceled.
func (s *signer) Run(ctx context.Context) {
	defer s.forwarding.Open()
	for ctx.Err() == nil {
		idle := s.step(ctx)
		idle = min(idle, s.loadControl.decideForwarding(s.keeper))
		select {
		case <-ctx.Done():
		case <-s.engineChanged:
		case <-time.After(idle):
		}
	}
}

// step advances the engine and acts on its output. It returns how long to sleep if no message arrives.
func (s *signer) step(ctx context.Context) (idle time.Duration) {
	defer s.beginWork(s.gauge)()
	now := s.now()
	writable := s.keeper.Err() == nil // co-sign only while the journal is writable (rule 4.10)
	step, err := s.renewal.Step(now, writable)
	if err != nil {
		s.log.Error("failed to sign", "round_time", logattr.RoundTime(s.policy.RoundAt(now)), "err", err)
	}
	s.keeper.noteAttested(step.Attested)
	for _, report := range step.Reports {
		s.link.publish(ctx, reportMessage, report)
	}
	for _, attestation := range step.Attestations {
		s.link.publish(ctx, attestationMessage, attestation)
	}
	s.keeper.enqueue(step.Certificates)
	s.announcer.announceEnded(step.Ended)
	if step.Next.IsZero() {
		return longestWait
	}
	return min(step.Next.Sub(s.now()), longestWait)
}
