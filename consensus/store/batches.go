package store

import (
	"errors"
	"sync"
	"time"
)

const (
	// shrinkFactor is by how much a batch gets smaller after a timeout.
	shrinkFactor = 4
	// quickFactor is how many times a quick batch fits into the time after which the last timeout came.
	// Twice as many rows then still fit, with time to spare.
	quickFactor = 3
	// probeAfter is after how many split calls without a timeout batches double, even if they are not quick.
	// The server's limit may have been raised, or the time may not depend on the number of rows.
	probeAfter = 8
)

// batcher splits the rows of a call into batches that the database finishes in time. Without it a slow
// database would get the same large statement in each turn, and never finish one.
type batcher struct {
	largest  int           // rows of a batch while the database is well
	patience time.Duration // a call that has run for so long ends with its next timeout

	mu        sync.Mutex    // guards the fields below
	size      int           // rows of the next batch, from 1 to largest
	quick     time.Duration // batches grow if they take less than this
	calmCalls int           // split calls since the last timeout or probe
}

func newBatcher(largest int, patience time.Duration) *batcher {
	return &batcher{largest: largest, patience: patience, size: largest}
}

// statementTimeoutError is the error of a statement that our time limit or the server's has ended.
type statementTimeoutError struct {
	error
	after time.Duration
}

func (e *statementTimeoutError) Unwrap() error { return e.error }

// split calls send for consecutive ranges of count rows, until all are sent or one fails.
// After a timeout the next try is smaller: in this call while patience lasts, otherwise in the next call.
func (b *batcher) split(count int, send func(from, to int) error) error {
	callBegan := time.Now()
	for from := 0; from < count; {
		size := min(b.nextSize(), count-from)
		began := time.Now()
		err := send(from, from+size)
		if timeout, ok := errors.AsType[*statementTimeoutError](err); ok {
			b.shrink(size, timeout.after)
			if size > 1 && time.Since(callBegan) < b.patience {
				continue
			}
		}
		if err != nil {
			return err
		}
		b.growIfQuick(size, time.Since(began))
		from += size
	}
	b.growIfCalm(count)
	return nil
}

func (b *batcher) nextSize() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// shrink records that a batch of a size has timed out.
func (b *batcher) shrink(size int, after time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = max(1, size/shrinkFactor)
	b.quick = after / quickFactor
	b.calmCalls = 0
}

// growIfQuick records that a batch of a size has succeeded.
func (b *batcher) growIfQuick(size int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if took < b.quick && 2*size > b.size {
		b.size = min(2*size, b.largest)
	}
}

// growIfCalm records that a call with count rows has succeeded.
func (b *batcher) growIfCalm(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if count <= b.size {
		return // a short call says nothing about larger batches
	}
	b.calmCalls++
	if b.calmCalls == probeAfter {
		b.calmCalls = 0
		b.size = min(2*b.size, b.largest)
	}
}
