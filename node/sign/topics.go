package sign

import (
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/link"
)

// attestationBytes is the size of an honest attestation, used to compute the rate limit.
const attestationBytes = 256

// Topics returns the consensus topics. Their messages go to the engine and wake the signer.
func (c *Core) Topics(env environment.Env) []gossip.TopicConfig {
	deliverTo := func(receive func(time.Time, []byte) error) gossip.Validator {
		return func(data []byte) error {
			began := time.Now()
			if err := receive(env.Now(), data); err != nil {
				return link.BlameSender(err)
			}
			// Rule 6.1: only accepted messages count as load. Otherwise any peer could make this node busy.
			c.Gauge.AddSince(began)
			if !c.gate.Admit() { // wakes the signer
				return gossip.ErrNoRelay
			}
			return nil
		}
	}
	addresses := link.NewAddressCache()
	noteObservation := func(from peer.ID, data []byte) {
		c.gate.NoteObservation(env.Now(), addresses.Of(from), data)
	}
	// Rule 4.3: in each attempt, an honest peer sends at most one observation per observer, one report per
	// proposer, and one attestation per proposer and signer. That is its message budget. Engine.ReportSize
	// provides the byte budget per observer.
	onePerObserver := func() gossip.Limit {
		return attemptBudget(&env.Policy, env.Policy.MostObservers(), c.Engine.ReportSize())
	}
	onePerProposerAndSigner := func() gossip.Limit {
		observers := env.Policy.MostObservers()
		return attemptBudget(&env.Policy, observers*observers, attestationBytes)
	}
	return []gossip.TopicConfig{
		{
			Name:     link.Observation.Topic(env.Policy.Network),
			MaxBytes: consensus.WireSize(consensus.MaxObservation),
			Limit:    onePerObserver,
			Arrived:  noteObservation,
			Validate: deliverTo(c.Engine.ReceiveObservation),
		},
		{
			Name:     link.Report.Topic(env.Policy.Network),
			MaxBytes: consensus.WireSize(consensus.MaxReport),
			Limit:    onePerObserver,
			Validate: deliverTo(c.Engine.ReceiveReport),
		},
		{
			Name:     link.Attestation.Topic(env.Policy.Network),
			MaxBytes: consensus.WireSize(consensus.MaxAttestation),
			Limit:    onePerProposerAndSigner,
			Validate: deliverTo(c.Engine.ReceiveAttestation),
		},
	}
}

// attemptBudget returns a per-peer limit of the given number and size of messages per attempt. The burst
// covers several attempts, because clock skew can make their messages overlap.
func attemptBudget(policy *consensus.Policy, messages, size int) gossip.Limit {
	attempt := min(consensus.AttemptLength, policy.Interval)
	skewedAttempts := int((2*policy.ClockSkew + attempt - 1) / attempt) // rounded up
	attempts := 1 + skewedAttempts
	return gossip.Limit{
		Messages: attempts * messages,
		Bytes:    int64(attempts*messages) * int64(size),
		Every:    time.Duration(attempts) * attempt,
	}
}
