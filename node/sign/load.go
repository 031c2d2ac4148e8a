package sign

import (
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/keep"
)

// loadControl limits a node's work: how many pairs it observes, and which messages it forwards. The observer tells it
// when attempts begin and end, and the signer calls decideForwarding.
type loadControl struct {
	*Parts

	peers            int         // topic peers at the start of the current attempt
	busyAndConnected atomic.Bool // see forwarding.Facts
}

func (c *loadControl) beginAttempt() {
	peers := c.Link.Connected()
	c.peers = len(peers)
	c.Heartbeats.CheckHearing(peers)
	busyAndConnected := c.Gauge.Reading().Load.Busy && c.Members.AllConnected(c.Now(), peers)
	if c.busyAndConnected.Swap(busyAndConnected) != busyAndConnected {
		global.Notify(c.Changed)
	}
}

// decideForwarding applies section 5. It returns how long the decision stands if no message arrives.
func (c *loadControl) decideForwarding() time.Duration {
	var f forwarding.Facts
	d := c.gate.Decide(func() forwarding.Facts {
		f.Now, f.BusyAndConnected = c.Now(), c.busyAndConnected.Load()
		f.Progress, f.Unfinished = c.Engine.Unfinished(f.Now)
		f.Start, f.End, _ = c.Policy.Times(f.Progress.Attempt)
		_, f.AllHearAll = c.Members.SaidHearsAll()
		f.Journal = journalState(c.Keeper)
		return f
	})
	if d.Request {
		c.Syncer.RequestOverdue(f.Progress.Attempt.Round, f.Now.Sub(f.Start))
	}
	if d.Next.IsZero() {
		return environment.LongestWait
	}
	return d.Next.Sub(f.Now)
}

// journalState returns whether the keeper's certificates are on disk.
func journalState(k *keep.Keeper) forwarding.JournalState {
	writing := k.IsWriting() // before Err, so that a write that fails in between isn't taken for a success
	switch {
	case k.Err() != nil:
		return forwarding.JournalFailing
	case writing:
		return forwarding.JournalWriting
	default:
		return forwarding.JournalIdle
	}
}

// endAttempt evaluates a finished attempt. result is nil if the node fetched no prices in it.
func (c *loadControl) endAttempt(attempt consensus.Attempt, result *fetch.Result) {
	start, end, _ := c.Policy.Times(attempt)
	timing := load.Attempt{Length: end.Sub(start)}
	var pace consensus.Pace
	if result != nil {
		pace = c.Engine.Pace(attempt)
		timing.Counts = len(result.Quotes) > 0 && c.peers+1 >= c.Policy.In(attempt.Round).Quorum
		timing.Fetching = result.Took
		timing.Took = pace.Took
	}
	before := c.Gauge.Reading().Load
	next := c.Gauge.EndAttempt(timing)
	c.Engine.SetLoad(next)
	c.logChange(before, next)

	// If the round has another attempt, the observer requests the certificates itself.
	if pace.Missed && c.CurrentRound() != attempt.Round {
		c.Syncer.RequestMissed(attempt.Round, next)
	}
}

func (c *loadControl) logChange(before, next consensus.Load) {
	if before.Skipped == 0 && next.Skipped > 0 {
		c.Log.Warn("node overloaded", "check", "speed")
	}
	if before.Skipped > 0 && next.Skipped == 0 {
		c.Log.Info("node recovered from overload")
	}
}
