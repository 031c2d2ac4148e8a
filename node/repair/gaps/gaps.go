// Package gaps finds the periods whose prices are missing from a node's database, and too old for catch-up. It may
// use the settings and a file of its own, and read the journal and the database, but it stores no price.
//
// A period without rows proves nothing, because the network may have been halted or down. But peers keep
// certificates for longer than catch-up reaches back. So a period is a gap if the journal and the database have
// nothing in it, the database has an earlier row, and a peer has a certificate from it. That evidence expires, so a
// file keeps each gap until the database has the certificate's round.
package gaps

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"os"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

const (
	// searchInterval doesn't divide the syncer's interval, so that the two rarely need a peer at the same time.
	searchInterval = 47 * time.Second
	firstSearch    = 20 * time.Second
	// lookback is how far back a search reaches. It is the default of GP_ARCHIVE.
	lookback = 48 * time.Hour
	// quietPause is the longest pause that is put down to GP_DEVIATIONTHRESHOLD without querying the peers.
	quietPause = 10 * time.Minute
	// unfinishedInterval is how often a pause is examined before it ends, as in a halt or on a node's first day.
	unfinishedInterval = time.Hour
	// A search lists the journal in strides, and skips a stride if a sample at its end has a certificate.
	stride, sample = 15 * 60, 10 // seconds
	// maxExamined limits the periods that one search examines. The next search continues from there.
	maxExamined = 16
	// maxGaps limits the list. The oldest are kept, because the command that fills one also fills all later ones.
	maxGaps = 16
)

// Gap is a period in which the network signed prices, and the database has none.
type Gap struct {
	After  consensus.Round // the last round that the database has before the gap
	Before consensus.Round // the first round that isn't known to be missing
	Signed consensus.Round // the oldest round in the gap that a peer had a certificate for
}

// Config holds a Finder's dependencies. All of them are required.
type Config struct {
	Policy  consensus.Policy
	Archive time.Duration // GP_ARCHIVE, which is assumed to be the same on the peers
	Path    string        // the file that keeps the gaps
	Journal *store.Journal
	Prices  store.Lister
	Now     func() time.Time
	Log     *slog.Logger

	// FirstSigned returns a peer's oldest certified round in an inclusive range, or 0 if no peer has one. It fails
	// if too few peers respond to tell.
	FirstSigned func(ctx context.Context, from, until consensus.Round) (consensus.Round, error)
	// Command returns the command that copies the prices since a round.
	Command func(since consensus.Round) string
}

// Finder keeps the list of gaps up to date.
type Finder struct {
	Config

	// Only Run's goroutine uses these.
	searched  consensus.Round // the rounds before this one need no further search
	certified consensus.Round // the journal's last round before searched, or 0
	examined  consensus.Round // the stored round before the last period that the peers were queried about
	saved     []Gap

	upToDate atomic.Bool           // the last search was complete
	gaps     atomic.Pointer[[]Gap] // oldest first; never modified in place
}

// New returns a Finder with the gaps of earlier runs.
func New(c Config) *Finder {
	f := &Finder{Config: c}
	if data, err := os.ReadFile(c.Path); err != nil || json.Unmarshal(data, &f.saved) != nil {
		f.saved = nil // the first search finds the recent gaps again
	}
	f.setGaps(f.saved)
	return f
}

// Gaps returns a copy of the known gaps, oldest first. It is safe for concurrent use, and does no I/O.
func (f *Finder) Gaps() []Gap { return slices.Clone(*f.gaps.Load()) }

func (f *Finder) setGaps(gaps []Gap) { f.gaps.Store(&gaps) }

// MayLack returns a function that reports whether, as of this call, a price that is too old for catch-up may be missing
// after one round and up to another. It is safe for concurrent use, and does no I/O.
func (f *Finder) MayLack() func(after, until consensus.Round) bool {
	upToDate, gaps, horizon := f.upToDate.Load(), f.Gaps(), f.horizon()
	return func(after, until consensus.Round) bool {
		overlaps := func(gap Gap) bool { return gap.After < until && after < gap.Before }
		return !upToDate && after < horizon || slices.ContainsFunc(gaps, overlaps)
	}
}

// horizon returns the oldest round that catch-up can request.
func (f *Finder) horizon() consensus.Round { return f.Policy.WantFrom(f.Policy.RoundAt(f.Now())) }

// Run updates the gaps until ctx is canceled.
func (f *Finder) Run(ctx context.Context) {
	for pause := firstSearch; global.Wait(ctx, pause); pause = searchInterval {
		f.update(ctx)
	}
}

// update logs its errors only at debug level, because other checks report a failing database, disk or network.
func (f *Finder) update(ctx context.Context) {
	f.dropClosed(ctx)
	err := f.search(ctx)
	f.upToDate.Store(err == nil)
	if err != nil {
		f.Log.Debug("cannot search the history for gaps", "err", err)
	}
	if err := f.save(); err != nil {
		f.Log.Debug("cannot save the gaps in the history", "err", err)
	}
}

// dropClosed drops the gaps that have been filled or pruned.
func (f *Finder) dropClosed(ctx context.Context) {
	var open []Gap
	for _, gap := range f.Gaps() {
		last, err := f.lastStoredBefore(ctx, gap.Signed+1)
		isClosed := last == gap.Signed || last == 0
		if err != nil || !isClosed {
			open = append(open, gap)
			continue
		}
		f.logClosed(ctx, gap)
		f.upToDate.Store(false)
		f.searched, f.certified = 0, 0 // the copy's source may have had only a part
	}
	f.setGaps(open)
}

// logClosed warns if the start of a closed gap is still empty. No peer can tell any longer whether prices were signed
// then, so a check that waited for them might never clear.
func (f *Finder) logClosed(ctx context.Context, gap Gap) {
	log := f.Log.With("after", gap.After.Start())
	due := f.Policy.RoundAt(gap.After.Start().Add(f.Policy.LongestPause() + quietPause))
	if last, _ := f.lastStoredBefore(ctx, due+1); last == gap.After {
		log.Warn("the start of the gap in the history is still empty; copy it from another source, "+
			"unless the network was halted or down", "command", f.Command(gap.After))
		return
	}
	log.Info("gap in the history closed")
}

// search examines the journal's pauses among the rounds that are too old for catch-up. If the node has missed
// nothing, it queries neither the database nor the peers.
func (f *Finder) search(ctx context.Context) error {
	horizon := f.horizon()
	if f.searched > horizon+1 { // the clock was set back
		f.searched, f.certified = 0, 0
	}
	f.searched = max(f.searched, consensus.Round(max(0, f.Now().Add(-lookback).Unix())))
	examined := 0
	for from := f.searched; from <= horizon; from = max(from+stride, f.searched) {
		entries, err := f.Journal.Index(ctx, from, min(from+stride-1, horizon))
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if f.isLongPause(f.certified, entry.Round) {
				if examined == maxExamined {
					return errors.New("too many pauses for one search")
				}
				examined++
				if err := f.examine(ctx, entry.Round); err != nil {
					return err
				}
			}
			f.searched, f.certified = entry.Round+1, entry.Round
		}
		if len(entries) > 0 && f.Policy.Interval < time.Minute {
			f.skipCertified(ctx, horizon)
		}
	}
	isDue := horizon.Start().Sub(f.searched.Start()) > unfinishedInterval
	if isDue && f.isLongPause(f.certified, horizon) {
		if err := f.examine(ctx, horizon); err != nil {
			return err
		}
		f.searched = horizon
	}
	return nil
}

// skipCertified samples the journal, and advances the search until a sample is empty. Listing a day of short rounds
// would make every restart expensive. The rounds near the horizon, where an absence ends, are never skipped.
func (f *Finder) skipCertified(ctx context.Context, horizon consensus.Round) {
	for f.searched+2*stride < horizon {
		from := f.Policy.RoundAt((f.searched + stride).Start())
		entries, err := f.Journal.Index(ctx, from, from+sample)
		if err != nil || len(entries) == 0 {
			return
		}
		f.searched, f.certified = entries[0].Round+1, entries[0].Round
	}
}

// isLongPause reports whether the network would normally sign a price between two rounds.
func (f *Finder) isLongPause(after, before consensus.Round) bool {
	usual := max(f.Policy.Interval, min(f.Policy.LongestPause(), quietPause))
	return before.Start().Sub(after.Start()) > usual
}

// examine records a gap if one ends at the given round. The journal has nothing from f.searched up to that round.
func (f *Finder) examine(ctx context.Context, before consensus.Round) error {
	after, err := f.lastStoredBefore(ctx, before)
	if err != nil {
		return err
	}
	if after == 0 { // the member is new, or the history was pruned
		return nil
	}
	if !f.isLongPause(after, before) { // another member or a mirror has stored the prices
		return nil
	}
	gaps := f.Gaps()
	if i := slices.IndexFunc(gaps, func(gap Gap) bool { return gap.After <= after && after < gap.Signed }); i >= 0 {
		gaps[i].Before = max(gaps[i].Before, before)
		f.setGaps(gaps)
		return nil
	}
	signed, err := f.FirstSigned(ctx, max(after+1, f.searched), before-1)
	if err != nil {
		return err
	}
	log := f.Log.With("after", after.Start(), "before", before.Start(), "command", f.Command(after))
	peersHaveForgotten := f.Now().Sub(after.Start()) > min(f.Archive, lookback)
	switch {
	case signed != 0:
		log.Warn("the database is missing prices that are too old for catch-up")
		gaps = append(gaps, Gap{After: after, Before: before, Signed: signed})
		slices.SortFunc(gaps, func(a, b Gap) int { return a.After.Start().Compare(b.After.Start()) })
		f.setGaps(gaps[:min(len(gaps), maxGaps)])
	case peersHaveForgotten && after != f.examined:
		log.Info("the database has no prices for a period that is too old to check; " +
			"copy them unless the network was halted or down")
	}
	f.examined = after
	return nil
}

// lastStoredBefore returns the database's last round before the given one, or 0.
func (f *Finder) lastStoredBefore(ctx context.Context, round consensus.Round) (consensus.Round, error) {
	page, err := f.Prices.List(ctx, store.Query{Network: f.Policy.Network, Until: round.Start(), Limit: 1})
	if err != nil || len(page.Rows) == 0 {
		return 0, err
	}
	return page.Rows[0].Round(), nil
}

// save replaces the file if the gaps have changed.
func (f *Finder) save() error {
	gaps := f.Gaps()
	if slices.Equal(gaps, f.saved) {
		return nil
	}
	data, err := json.Marshal(gaps)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(f.Path, data, 0o600); err != nil {
		return err
	}
	f.saved = gaps
	return nil
}
