package store

import (
	"errors"
	"sync"
	"time"
)

const (
	// shrinkFactor divides the batch size after a timeout.
	shrinkFactor = 4
	// A batch is fast if it takes less than 1/fastFactor of the time after which the last timeout occurred. A
	// batch twice that size should then finish with time to spare.
	fastFactor = 3
	// probeAfter is the number of successful multi-batch calls after which the batch size doubles, even if no
	// batch was fast. The server's timeout may have been raised, or latency may not depend on the batch size.
	probeAfter = 8
)

// batcher splits the rows of a call into batches that are small enough to finish before the timeout. Without
// it, a slow database would receive the same large statement every turn and never complete it.
type batcher struct {
	largest     int           // the batch size while the database is healthy
	retryBudget time.Duration // once a call has run this long, a timeout is not retried

	mu          sync.Mutex    // guards the fields below
	size        int           // the next batch size, from 1 to largest
	fast        time.Duration // batches grow if they take less than this
	stableCalls int           // successful multi-batch calls since the last timeout or probe
}

func newBatcher(largest int, retryBudget time.Duration) *batcher {
	return &batcher{largest: largest, retryBudget: retryBudget, size: largest}
}

// statementTimeoutError wraps the error of a statement that hit the client's or the server's timeout.
type statementTimeoutError struct {
	error
	after time.Duration
}

func (e *statementTimeoutError) Unwrap() error { return e.error }

// split calls send for consecutive ranges of count rows, until all are sent or one fails. A timeout reduces
// the batch size. The smaller batch is tried immediately if retryBudget allows, and otherwise on the next
// call.
func (b *batcher) split(count int, send func(from, to int) error) error {
	callBegan := time.Now()
	for from := 0; from < count; {
		size := min(b.nextSize(), count-from)
		began := time.Now()
		err := send(from, from+size)
		if timeout, ok := errors.AsType[*statementTimeoutError](err); ok {
			b.shrink(size, timeout.after)
			if size > 1 && time.Since(callBegan) < b.retryBudget {
				continue
			}
		}
		if err != nil {
			return err
		}
		b.growIfFast(size, time.Since(began))
		from += size
	}
	b.growIfStable(count)
	return nil
}

func (b *batcher) nextSize() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// shrink reduces the batch size after a batch of size rows timed out.
func (b *batcher) shrink(size int, after time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = max(1, size/shrinkFactor)
	b.fast = after / fastFactor
	b.stableCalls = 0
}

// growIfFast increases the batch size if a successful batch of size rows was fast.
func (b *batcher) growIfFast(size int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if took < b.fast && 2*size > b.size {
		b.size = min(2*size, b.largest)
	}
}

// growIfStable records a successful call with count rows, and doubles the batch size every probeAfter calls.
func (b *batcher) growIfStable(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if count <= b.size {
		return // a single batch is no evidence that larger ones would work
	}
	b.stableCalls++
	if b.stableCalls == probeAfter {
		b.stableCalls = 0
		b.size = min(2*b.size, b.largest)
	}
}
