package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// messageKind is a type of gossip message. Each type has its own topic.
type messageKind string

const (
	observationMessage messageKind = "observation"
	reportMessage      messageKind = "report"
	attestationMessage messageKind = "attestation"
	heartbeatMessage   messageKind = "heartbeat"
)

func (k messageKind) topic(network string) string { return global.Topic(network, string(k)+"s") }

// Sizes of honest messages, used to compute rate limits.
const (
	attestationBytes        = 256
	heartbeatBytes          = 2 << 10
	heartbeatBytesPerMember = 2
)

// roundTopics returns the consensus topics. Their messages go to the engine and wake the signer.
func roundTopics(env environment, m memory) []gossip.TopicConfig {
	deliverTo := func(receive func(time.Time, []byte) error) gossip.Validator {
		return func(data []byte) error {
			began := time.Now()
			if err := receive(env.now(), data); err != nil {
				return blameSender(err)
			}
			// Rule 6.1: only accepted messages count as load. Otherwise any peer could make this node busy.
			m.gauge.AddSince(began)
			if !m.forwarding.Admit() { // wakes the signer
				return gossip.ErrNoRelay
			}
			return nil
		}
	}
	addresses := newAddressCache()
	noteObservation := func(from peer.ID, data []byte) {
		m.forwarding.NoteObservation(env.now(), addresses.of(from), data)
	}
	// Rule 4.3: in each attempt, an honest peer sends at most one observation per observer, one report per
	// proposer, and one attestation per proposer and signer. That is its message budget. Engine.ReportSize
	// provides the byte budget per observer.
	onePerObserver := func() gossip.Limit {
		return attemptBudget(&env.policy, env.policy.MostObservers(), m.engine.ReportSize())
	}
	onePerProposerAndSigner := func() gossip.Limit {
		observers := env.policy.MostObservers()
		return attemptBudget(&env.policy, observers*observers, attestationBytes)
	}
	return []gossip.TopicConfig{
		{
			Name:     observationMessage.topic(env.policy.Network),
			MaxBytes: consensus.WireSize(consensus.MaxObservation),
			Limit:    onePerObserver,
			Arrived:  noteObservation,
			Validate: deliverTo(m.engine.ReceiveObservation),
		},
		{
			Name:     reportMessage.topic(env.policy.Network),
			MaxBytes: consensus.WireSize(consensus.MaxReport),
			Limit:    onePerObserver,
			Validate: deliverTo(m.engine.ReceiveReport),
		},
		{
			Name:     attestationMessage.topic(env.policy.Network),
			MaxBytes: consensus.WireSize(consensus.MaxAttestation),
			Limit:    onePerProposerAndSigner,
			Validate: deliverTo(m.engine.ReceiveAttestation),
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

// heartbeatTopic returns the topic for status heartbeats, which carry each member's status.
func heartbeatTopic(env environment, heard *members.Members) gossip.TopicConfig {
	return gossip.TopicConfig{
		Name:     heartbeatMessage.topic(env.policy.Network),
		MaxBytes: consensus.WireSize(consensus.MaxHeartbeat),
		Limit: func() gossip.Limit {
			senders := max(consensus.MaxSigners, len(env.policy.Admitted(env.now())))
			messages := 3 * senders // three per interval (rule 8.7)
			size := heartbeatBytes + heartbeatBytesPerMember*senders
			return gossip.Limit{Messages: messages, Bytes: int64(messages * size), Every: heard.Interval()}
		},
		Validate: func(data []byte) error { return receiveHeartbeat(env, heard, data) },
	}
}

// receiveHeartbeat records a status heartbeat, and returns nil if it should be forwarded (rules 5.3 and 8.7).
func receiveHeartbeat(env environment, heard *members.Members, data []byte) error {
	if err := heard.Receive(env.now(), data); err != nil {
		return blameSender(err)
	}
	if _, all := heard.SaidHearsAll(); all {
		return gossip.ErrNoRelay
	}
	return nil
}

// blameSender marks a rejected message as invalid, so that gossip penalizes its sender. Other errors are
// returned unchanged.
func blameSender(err error) error {
	if errors.Is(err, consensus.ErrRejected) {
		return fmt.Errorf("%w: %w", gossip.ErrInvalid, err)
	}
	return err
}
