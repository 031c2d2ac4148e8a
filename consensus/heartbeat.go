package consensus

import (
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// Heartbeat is the status heartbeat, a liveness message that each member publishes periodically. Heartbeats
// never prevent a node from signing prices.
type Heartbeat struct {
	Signer signing.Address
	Clock  time.Time // the signer's clock, in UTC, truncated to milliseconds
	Status *wire.Status

	digest    signing.Digest
	signature signing.Signature
}

// NewHeartbeat signs a status and returns the message to publish.
func NewHeartbeat(
	domain signing.Domain, key signing.Key, now time.Time, status *wire.Status,
) ([]byte, error) {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(status)
	if err != nil {
		return nil, err
	}
	clock := uint64(now.UnixMilli())
	signature, err := key.Sign(heartbeatDigest(domain, clock, encoded))
	if err != nil {
		return nil, err
	}
	self := key.Address()
	return proto.Marshal(&wire.Heartbeat{
		Signer:    self[:],
		Clock:     clock,
		Status:    encoded,
		Signature: signature[:],
	})
}

// ReadHeartbeat decodes a message from the heartbeats topic. Call Verify to check its signature. Errors wrap
// ErrRejected or ErrIgnored.
func ReadHeartbeat(domain signing.Domain, data []byte) (*Heartbeat, error) {
	m := new(wire.Heartbeat)
	if err := Decode(data, m, MaxHeartbeat); err != nil {
		return nil, err
	}
	if !isAddress(m.GetSigner()) || !isSignature(m.GetSignature()) || m.GetClock() > maxMillis {
		return nil, rejected("malformed heartbeat")
	}
	status := new(wire.Status)
	if err := Decode(m.GetStatus(), status, MaxHeartbeat); err != nil {
		return nil, err
	}
	return &Heartbeat{
		Signer:    signing.Address(m.GetSigner()),
		Clock:     time.UnixMilli(int64(m.GetClock())).UTC(),
		Status:    status,
		digest:    heartbeatDigest(domain, m.GetClock(), m.GetStatus()),
		signature: signing.Signature(m.GetSignature()),
	}, nil
}

// Verify checks the signature. Errors wrap ErrRejected.
func (h *Heartbeat) Verify() error {
	if signing.Verify(h.digest, h.Signer, h.signature) != nil {
		return rejected("invalid heartbeat signature")
	}
	return nil
}

func heartbeatDigest(domain signing.Domain, clock uint64, status []byte) signing.Digest {
	return domain.Digest("Heartbeat(uint64 clock,bytes status)",
		signing.UintWord(clock), signing.Word(crypto.Keccak256Hash(status)))
}
