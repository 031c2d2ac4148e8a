package relay

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
)

// status is what the goroutines of a relay tell each other. Its slices are replaced, never changed.
type status struct {
	roster       *roster.File // nil without GP_SIGNERS
	settings     contracts.Settings
	firstRelease bool

	// Of the last poll that could read the contract.
	seen         []seenPrice // in the order of Pairs; nil before the first poll
	block        uint64
	blockTime    time.Time
	readAt       time.Time
	deliveryTime time.Duration

	unreadSince time.Time // when the first read began that has not succeeded; zero: none
	readErr     error     // of the last read
	pushErr     error     // of the last push, until one is taken
	progress    string    // what became of the last transaction, unless that was a success
	waitsFor    string    // why the last poll sent nothing, if that is no fault
	nodeErr     error     // why a stream ended last, until one opens
}

// seenPrice is a price that readers of the contract get.
type seenPrice struct {
	contracts.Stored
	deliveryTime time.Duration // the delivery time when the price was first seen; fixed, so its age limit is too
}

func (r *Relay) snapshot() status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

func (r *Relay) update(change func(*status)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.status)
}

// recordRead runs a read of the chain, and records since when the relay is without an answer.
func (r *Relay) recordRead(ctx context.Context, read func(context.Context) error) error {
	r.update(func(s *status) {
		if s.unreadSince.IsZero() {
			s.unreadSince = time.Now()
		}
	})
	err := contracts.PlainError(read(ctx), r.RPC)
	r.update(func(s *status) {
		s.readErr = err
		if err == nil {
			s.unreadSince = time.Time{}
		}
	})
	return err
}
