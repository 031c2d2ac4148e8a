// Package environment holds what every part of a running node needs: the settings, key, clock and logger. It may use
// consensus and the settings, and none of those parts.
package environment

import (
	"context"
	"log/slog"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/config"
)

// LongestWait caps any sleep until a wall clock time. The wait is then recomputed, so that clock adjustments
// are noticed.
const LongestWait = time.Minute

// Env is the environment of a node. Only the roster file's content changes at run time.
type Env struct {
	Config     config.Config
	Policy     consensus.Policy
	RosterFile *roster.File // backs Policy.Dated; nil unless GP_SIGNERS is a file
	Key        signing.Key
	Now        func() time.Time // the wall clock
	Log        *slog.Logger
}

// Address returns the node's signer address.
func (e *Env) Address() signing.Address { return e.Key.Address() }

// CurrentRound returns the round that is running by the node's clock.
func (e *Env) CurrentRound() consensus.Round { return e.Policy.RoundAt(e.Now()) }

// RoundAgo returns the current round minus d. It clamps at 1970, which is where a clock without a battery
// starts.
func (e *Env) RoundAgo(d time.Duration) consensus.Round {
	running := e.CurrentRound()
	return running - min(running, consensus.Round(d/time.Second))
}

// WatchRoster calls changed whenever the roster file's content changes, until ctx is canceled. A scheduled change
// needs no action when it takes effect, because every part calls Policy.In.
func (e *Env) WatchRoster(ctx context.Context, changed func()) {
	if e.RosterFile != nil {
		e.RosterFile.Watch(ctx, e.Now, e.Log, changed)
	}
}

// RosterErr returns why the roster file could not be applied, or nil.
func (e *Env) RosterErr() error {
	if e.RosterFile == nil {
		return nil
	}
	return e.RosterFile.Err()
}

// Tick is the period of a node's regular work. Its parts wake at the same multiples of it, which saves wakeups.
const Tick = 3 * time.Second
