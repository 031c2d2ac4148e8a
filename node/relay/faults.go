package relay

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

const providersRemedy = "Fix or replace that provider in GP_RELAYRPC. The relay returns to a provider once it works."

var (
	errSlow  = errors.New("it responds much more slowly than another provider, or not at all")
	errLate  = errors.New("no transaction sent through it was mined in time")
	errStale = errors.New("the RPC reports older prices than the contract has had")
)

// viewFault returns why the lane's view of the contract isn't current, or nil.
func (s *status) viewFault() error { return cmp.Or(s.readErr, s.behindErr, s.staleErr, s.slowErr) }

// fault returns what is wrong with the lane's provider, or nil. A failed push counts only if another lane's worked,
// because the account or the chain may be the cause.
func (s *status) fault() error {
	if err := cmp.Or(s.viewFault(), s.claimErr); err != nil || s.demotedAt().IsZero() {
		return err
	}
	return fmt.Errorf("another provider had to deliver its push, so it goes last until %s: %w",
		global.RFC3339(s.overtaken.Add(demotionTime)), cmp.Or(s.lastErr, errLate))
}

// checkHead returns an error if another lane had a much later block before this lane got head.
func (l *lane) checkHead(head evmrpc.Block) error {
	for _, other := range l.statuses() {
		if other.seen != nil && other.lane != l && head.IsBehind(other.head) {
			return fmt.Errorf("it is at block %s, but the chain has reached %s", head.Number, other.head.Number)
		}
	}
	return nil
}

// staleness tracks the mined pushes that a lane's view of the contract doesn't show. Paying for them again wouldn't
// help, so the lane pauses. The pause ends, and doubles each time, because a reorg can really undo a push.
type staleness struct {
	pause    time.Duration
	until    time.Time
	refusals int // how often the contract has rejected a due price as NothingNew
}

// checkState compares the view with the pushes that have just been mined.
func (l *lane) checkState(v *view, settled sender.Settlement) {
	isShown := func(row consensus.Row) bool {
		return !v.stored[slices.Index(l.Pairs, row.Pair)].Round.Before(row.RoundTime.Time)
	}
	if v.isNew || settled.HasReverted {
		l.stale = staleness{}
		l.note(func(s *laneStatus) { s.staleErr = nil })
	}
	if len(settled.Pushed) == 0 || v.isNew || slices.ContainsFunc(settled.Pushed, isShown) {
		return
	}
	l.stale.pause = min(max(2*l.stale.pause, time.Minute), time.Hour)
	mayBeCleared := v.stored[slices.Index(l.Pairs, settled.Pushed[0].Pair)].Price == nil
	if (mayBeCleared || !settled.IsProven) && l.stale.pause == time.Minute { // one push may have been revoked, or reverted
		return
	}
	l.stale.until = time.Now().Add(l.stale.pause)
	l.note(func(s *laneStatus) { s.staleErr = errStale })
}

// providerFaults names the provider in use and describes the faulty ones. A sole provider's errors are the relay's.
func (r *Relay) providerFaults() string {
	var parts []string
	for _, s := range r.statuses() {
		if err := s.fault(); err != nil && len(r.lanes) > 1 {
			parts = append(parts, fmt.Sprintf("%s: %v", s.lane.provider.Name, err))
		}
	}
	slices.Sort(parts)
	if s := r.snapshot(); len(parts) > 0 && s.seen != nil && s.readErr == nil {
		parts = slices.Insert(parts, 0, "using "+s.lane.provider.Name)
	}
	return strings.Join(parts, "; ")
}
