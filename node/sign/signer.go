package sign

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/link"
)

// Signer drives the consensus engine. It gossips the engine's reports and attestations, and hands completed
// certificates to the keeper. It never blocks on the disk.
//
// Incoming messages bypass the signer. Gossip calls Engine.ReceiveObservation, ReceiveReport and
// ReceiveAttestation as topic validators, and each accepted message wakes the signer.
type Signer struct {
	*Parts
	loadControl *loadControl
}

// Run steps the engine after each change and at each deadline that the engine sets, until ctx is canceled.
func (s *Signer) Run(ctx context.Context) {
	defer s.gate.Open()
	for ctx.Err() == nil {
		idle := s.Step(ctx)
		idle = min(idle, s.loadControl.decideForwarding())
		select {
		case <-ctx.Done():
		case <-s.Changed:
		case <-time.After(idle):
		}
	}
}

// Step advances the engine and acts on its output. It returns how long to sleep if no message arrives.
func (s *Signer) Step(ctx context.Context) (idle time.Duration) {
	defer s.beginWork()()
	now := s.Now()
	writable := s.Keeper.Err() == nil // co-sign only while the journal is writable (rule 4.10)
	step, err := s.Engine.Step(now, writable)
	if err != nil {
		s.Log.Error("failed to sign", "round_time", logattr.RoundTime(s.Policy.RoundAt(now)), "err", err)
	}
	s.Keeper.NoteAttested(step.Attested)
	for _, report := range step.Reports {
		s.Link.Publish(ctx, link.Report, report)
	}
	for _, attestation := range step.Attestations {
		s.Link.Publish(ctx, link.Attestation, attestation)
	}
	s.Keeper.Enqueue(step.Certificates)
	s.Ended(step.Ended)
	if step.Next.IsZero() {
		return environment.LongestWait
	}
	return min(step.Next.Sub(s.Now()), environment.LongestWait)
}
