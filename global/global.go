// Package global holds what all other packages share: the names of the protocol, the errors that cross package borders,
// Text, Notify and Wait. It imports no other package of this module and holds no state.
package global

import (
	"context"
	"errors"
	"time"
)

// Name and Version open the signing domain and the names of topics and protocols. Stored proofs commit to them, so they
// are fixed.
const (
	// Name is the name of the EIP-712 domain and the default name of a network.
	Name = "gossip-price"
	// Version is the version of the protocol.
	Version = "2"
)

// The errors that cross package borders. They are wrapped with the action and the value at fault; match them with
// errors.Is.
var (
	// ErrMalformed is returned by every decoder and parser for input that breaks its format.
	ErrMalformed = errors.New("malformed")
	// ErrSignature is returned when a signature has a wrong form or does not belong to its signer.
	ErrSignature = errors.New("bad signature")
	// ErrQuorum is returned when fewer distinct signers than the quorum signed a price.
	ErrQuorum = errors.New("quorum not reached")
	// ErrSchema is returned by a store whose tables are missing or of an unknown version.
	ErrSchema = errors.New("unusable schema")
	// ErrInUse is returned when another process holds the node's data folder.
	ErrInUse = errors.New("in use by another process")
	// ErrUsage is returned when a command, or what stands behind it, was asked wrongly.
	ErrUsage = errors.New("wrong usage")
)

// DHTPrefix returns the protocol prefix that separates a network's DHT from all others.
func DHTPrefix(network string) string { return "/" + Name + "/" + Version + "/" + network }

// Topic returns the name of one of a network's topics: observations, reports, attestations or heartbeats. The protocol
// by which nodes ask each other for missed certificates is named like a topic: sync.
func Topic(network, kind string) string { return DHTPrefix(network) + "/" + kind }

// Notify leaves a signal in a channel of capacity 1, unless there is one.
func Notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Wait waits for d, or until ctx ends. It reports whether ctx is still alive.
func Wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// UntilTick returns the time until the clock shows the next multiple of period: more than zero, and at most
// period. Loops that wait for it wake the process together, and a wake-up costs more than their work.
func UntilTick(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}
