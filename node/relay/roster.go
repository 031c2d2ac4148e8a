package relay

import (
	"context"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/global"
)

// This file follows the roster that GP_SIGNERS may name. The contract's owner may need days to remove a key.
// With the roster, the relay stops counting a key when the network does.

// openRoster reads the file, if the settings name one.
func (r *Relay) openRoster() error {
	if r.SignersFile == "" || r.snapshot().roster != nil {
		return nil
	}
	file, err := roster.Open(r.SignersFile, r.MinimumSignerCount, time.Now())
	if err != nil {
		return err
	}
	r.update(func(s *status) { s.roster = file })
	return nil
}

// watchRoster follows the file until ctx ends.
func (r *Relay) watchRoster(ctx context.Context) {
	file := r.snapshot().roster
	if file == nil {
		return
	}
	file.Watch(ctx, time.Now, r.Log, func() {
		if r.changingRules.Acquire(ctx, 1) != nil {
			return
		}
		defer r.changingRules.Release(1)
		r.applyRules()
		global.Notify(r.wake)
	})
}
