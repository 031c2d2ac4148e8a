// Package global contains what all other packages share: protocol names, sentinel errors, and small helpers
// for text, formatting, files and waiting. It has no state, and may use no other package of this module.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package global

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"time"
)

// Name and Version are part of the signing domain and of topic and protocol names. They must not change,
// because stored proofs commit to them.
const (
	// Name is the name of the EIP-712 domain and the default network name.
	Name = "gossip-price"
	// Version is the protocol version.
	Version = "2"
)

// Sentinel errors shared between packages. They are wrapped with the action and the offending value, so match
// them with errors.Is.
var (
	// ErrMalformed is returned by decoders and parsers for input that is not in the expected format.
	ErrMalformed = errors.New("malformed")
	// ErrSignature is returned when a signature is malformed or was not produced by the claimed signer.
	ErrSignature = errors.New("bad signature")
	// ErrQuorum is returned when a price has fewer distinct signers than the quorum.
	ErrQuorum = errors.New("quorum not reached")
	// ErrSchema is returned when the tables of a database or journal are missing or have an unknown version.
	ErrSchema = errors.New("unusable schema")
	// ErrInUse is returned when another process has locked the node's journal.
	ErrInUse = errors.New("in use by another process")
	// ErrUsage is returned when a command or a function is given invalid arguments.
	ErrUsage = errors.New("usage error")
)

// NetworkRule describes valid network names, for use in error messages.
const NetworkRule = "1 to 32 of a-z, 0-9 and -, not beginning with -, and not 'prices'"

var networkName = regexp.MustCompile(`^[a-z0-9][a-z0-9-]{0,31}$`)

// ValidNetwork reports whether name is a valid network name. "prices" is reserved because that network's
// journal would collide with the embedded database, prices.db.
func ValidNetwork(name string) bool {
	return name != "prices" && networkName.MatchString(name)
}

// Usagef is like fmt.Errorf, but the error also wraps ErrUsage.
func Usagef(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrUsage, fmt.Errorf(format, args...))
}

// DHTPrefix returns the protocol prefix that separates a network's DHT from all others.
func DHTPrefix(network string) string { return "/" + Name + "/" + Version + "/" + network }

// Topic returns the name of one of a network's topics. kind is observations, reports, attestations or
// heartbeats. The stream protocol for fetching missed certificates is named the same way, with kind sync.
func Topic(network, kind string) string { return DHTPrefix(network) + "/" + kind }

// Notify signals c, a channel of capacity 1, without blocking. It does nothing if a signal is already
// pending.
func Notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Wait sleeps for d and returns true, or returns false as soon as ctx is done.
func Wait(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// UntilTick returns the time until the wall clock reaches the next multiple of period. The result is positive
// and at most period. Periodic loops use it to wake up together, because waking the process costs more than
// their work.
func UntilTick(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}
