package health

import (
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/node/internal/environment"
)

const (
	// Period is the interval between evaluations of the checks.
	Period = environment.Tick
	// minGap is the minimum time between snapshots, no matter how often the board is queried.
	minGap = 100 * time.Millisecond
	// On an overloaded node, a report is slow and competes with signing. The gap is therefore gapFactor times
	// as long as the last report took, up to maxGap. The starved case of scripts/bench.sh cost shows the effect.
	gapFactor = 20
	maxGap    = 15 * time.Second
)

// Board holds a running node's latest report. It is safe for concurrent use.
type Board struct {
	snapshot func() Snapshot

	mu     sync.Mutex // guards the fields below; held while a snapshot is taken and judged
	due    time.Time  // the earliest time for the next snapshot
	latest *Report
}

// NewBoard returns a Board for a node. snapshot must not block on disk or network I/O.
func NewBoard(snapshot func() Snapshot) *Board { return &Board{snapshot: snapshot} }

// Report judges a new snapshot, unless the last one is recent. Call it every Period, so that changes are detected even
// when there are no requests.
func (b *Board) Report() *Report {
	b.mu.Lock()
	defer b.mu.Unlock()
	if now := time.Now(); !now.Before(b.due) {
		s := b.snapshot()
		s.Taken = now
		b.latest = Judge(s, b.latest)
		b.due = now.Add(min(max(gapFactor*time.Since(now), minGap), maxGap))
	}
	return b.latest
}

// Checks returns all checks of the Report.
func (b *Board) Checks() []Check { return slices.Clone(b.Report().Checks) }

// Ready returns the failing checks of the Report.
func (b *Board) Ready() []Check { return b.Report().Failing() }

// Network returns the network of the Report, with the members' participation.
func (b *Board) Network() Network { return b.Report().Network.WithParticipation() }
