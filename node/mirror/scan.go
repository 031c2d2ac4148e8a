package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
)

const (
	// batchDelay is how long a row waits for its batch to fill up.
	batchDelay = 500 * time.Millisecond
	// progressInterval is the time between progress reports during a long scan.
	progressInterval = 5 * time.Second
)

// observer is told what the scans do. Its methods are called concurrently.
type observer interface {
	// counted is called for every row. If the result is stored or duplicate, row is the one in the database.
	counted(src *source, r result, row *consensus.Row)
	skipped(src *source, what string, err error)
	progress(src *source, t *tally)
	storeFailed(err error)
}

// result is what happened to a row from a source.
type result int

const (
	stored    result = iota
	duplicate        // the database already has a valid row for the pair and round
	invalid
	rejected // valid, but the database didn't accept it
	results
)

func (r result) String() string { return [...]string{"stored", "duplicate", "invalid", "rejected"}[r] }

// tally counts the rows of a scan.
type tally struct {
	rows   [results]int
	last   time.Time // the oldest round of the batch that was stored last
	newest time.Time // the newest valid round
	next   string    // the cursor of the next page, if the scan stopped at its page limit
	// unsettled holds the rounds of the skipped rows, which another roster or a repaired database may accept.
	unsettled periods
}

func (t *tally) total() int {
	return t.rows[stored] + t.rows[duplicate] + t.rows[invalid] + t.rows[rejected]
}

func (t *tally) skipped() int { return t.rows[invalid] + t.rows[rejected] }

func (t *tally) add(other tally) {
	for r, n := range other.rows {
		t.rows[r] += n
	}
}

func (t *tally) String() string {
	text := fmt.Sprintf("%d read, %d stored, %d already present, %d invalid",
		t.total(), t.rows[stored], t.rows[duplicate], t.rows[invalid])
	if t.rows[rejected] > 0 {
		text += fmt.Sprintf(", %d rejected by the database", t.rows[rejected])
	}
	return text
}

// span is the part of a source's listing that a scan reads. For a file, only since applies.
type span struct {
	since, until time.Time // a bound before 1970 is open
	cursor       string    // empty for the first page
	pages        int       // stop after about this many pages; 0 means no limit
}

// scan is one pass over a source. One goroutine reads and verifies rows while another stores them.
type scan struct {
	*mirror
	src      *source
	verifier *consensus.Verifier

	// Only the reading goroutine changes these.
	span
	oldest time.Time // the oldest valid round so far
	valid  chan consensus.Row

	mu    sync.Mutex // guards tally
	tally tally
}

// copyAll copies a source's whole history. Nodes list the newest rows first, so an interrupted copy is missing
// the rows before its oldest one. Those are copied first, which lets even short runs make progress.
func (m *mirror) copyAll(ctx context.Context, src *source) (tally, error) {
	if oldest := m.firstRound(ctx, time.Time{}); !src.isFile() && !oldest.IsZero() {
		return m.scan(ctx, src, span{until: oldest}, span{since: oldest})
	}
	return m.scan(ctx, src, span{})
}

// limit returns since, or --since if that is later.
func (m *mirror) limit(since time.Time) time.Time {
	if limit, err := input.Start(m.Since, time.Now()); err == nil && limit.After(since) {
		return limit
	}
	return since
}

// scan copies the spans in order, without the rounds before --since.
func (m *mirror) scan(ctx context.Context, src *source, spans ...span) (tally, error) {
	s := &scan{mirror: m, src: src, verifier: m.policy.Verifier(), valid: make(chan consensus.Row, store.MaxInsert)}
	var readErr error // kept apart, so that the rows read before a failure are still stored
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.storeBatches(ctx) })
	read := src.readPages
	if src.isFile() {
		read = src.readFile
	}
	for _, s.span = range spans { // a failure in the old rounds must not keep out the new ones
		s.since, s.oldest = m.limit(s.since), time.Time{}
		if s.until.Unix() <= 0 || s.until.After(s.since) {
			readErr = cmp.Or(readErr, read(ctx, s))
		}
	}
	close(s.valid)
	if err := group.Wait(); err != nil {
		return s.tally, databaseError{err}
	}
	if readErr != nil {
		return s.tally, fmt.Errorf("read %s: %w", src.name, readErr)
	}
	return s.tally, nil
}

// databaseError marks a failure of the mirror's own database, as opposed to a source.
type databaseError struct{ error }

func (e databaseError) Unwrap() error { return e.error }

// errTooOld marks a row from before s.since, which is ignored.
var errTooOld = errors.New("before the range")

// check returns the reason why a row can't be stored, or nil. It is safe for concurrent use.
func (s *scan) check(row *consensus.Row) error {
	round := row.RoundTime.Time
	switch {
	case !round.IsZero() && round.Before(s.since):
		return errTooOld
	case row.Network != s.policy.Network:
		return fmt.Errorf("wrong network %.40q, expected %s", row.Network, s.policy.Network)
	case round.After(s.lastStarted()): // it would hide the current rounds; a node is polled again later
		return fmt.Errorf("round %s is in the future; check the clocks of this machine and the nodes", input.FormatTime(round))
	}
	err := s.verifier.Verify(row)
	if errors.Is(err, global.ErrQuorum) {
		return fmt.Errorf("%w in round %s; your roster may be out of date", err, input.FormatTime(round))
	}
	return err
}

// offer takes a row and the result of check. It queues a valid row for storage, and returns the error for an
// invalid one.
func (s *scan) offer(ctx context.Context, row *consensus.Row, verdict error) error {
	if errors.Is(verdict, errTooOld) {
		return nil
	} else if verdict != nil {
		s.noteUnsettled(row)
		return verdict
	}
	round := row.RoundTime.Time
	if s.oldest.IsZero() || round.Before(s.oldest) {
		s.oldest = round
	}
	select {
	case s.valid <- withPlausibleColumns(*row):
	case <-ctx.Done():
	}
	return nil
}

// storeBatches stores the valid rows until their channel is closed.
func (s *scan) storeBatches(ctx context.Context) error {
	progress := time.NewTicker(progressInterval)
	defer progress.Stop()
	var batch []consensus.Row
	var due <-chan time.Time
	for open := true; open; {
		var row consensus.Row
		select {
		case row, open = <-s.valid:
			if open {
				batch = append(batch, row)
			}
			if len(batch) == 1 {
				due = time.After(batchDelay)
			}
			if open && len(batch) < store.MaxInsert {
				continue
			}
		case <-due:
		case <-progress.C:
			s.mu.Lock()
			s.observer.progress(s.src, &s.tally)
			s.mu.Unlock()
			continue
		}
		if len(batch) == 0 {
			continue
		}
		if err := s.store(ctx, batch); err != nil {
			if ctx.Err() == nil {
				s.observer.storeFailed(err)
			}
			return err
		}
		s.tally.last, batch, due = batch[0].RoundTime.Time, batch[:0], nil // store has sorted the batch
	}
	return nil
}

// count records the result for a row, which is nil if the row was skipped.
func (s *scan) count(r result, row *consensus.Row) {
	s.observer.counted(s.src, r, row)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tally.rows[r]++
	if row != nil && row.RoundTime.After(s.tally.newest) {
		s.tally.newest = row.RoundTime.Time
	}
}

// noteUnsettled records the round of a row that is skipped. A row that couldn't be decoded is left to the rescans.
func (s *scan) noteUnsettled(row *consensus.Row) {
	if row.RoundTime.Unix() <= 0 {
		return
	}
	round := row.RoundTime.Unix()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.tally.unsettled = s.tally.unsettled.with(period{round, round + 1}).bounded()
}

// skip counts and reports a row that wasn't stored.
func (s *scan) skip(r result, what string, err error) {
	s.count(r, nil)
	if s.src.shouldReport(what) {
		s.observer.skipped(s.src, what, fmt.Errorf("%.500s", err.Error()))
	}
}
