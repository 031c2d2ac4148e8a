package rows

import (
	"io"
	"runtime"
	"slices"
	"sync"
)

const (
	// maxBatch is the size in bytes of the input at which a batch is full.
	maxBatch = 1 << 20
	// minRowSize is the size that is counted for a short row, which takes up about that much memory once parsed.
	minRowSize = 1 << 10
	// maxWaiting is the number of jobs that are started together.
	maxWaiting = 128
)

// batch runs jobs on all cores while more are being added, and hands over their results in order. The caller must
// flush it at the end.
type batch[T any] struct {
	handle func([]T) error

	waiting []func() T
	results [][]T // of the jobs that have been started
	running sync.WaitGroup
	size    int
	err     error // from handle; once set, no more jobs run
}

// add queues a job that parses size bytes of input.
func (b *batch[T]) add(size int, job func() T) error {
	if b.err != nil {
		return b.err
	}
	b.waiting = append(b.waiting, job)
	b.size += max(size, minRowSize)
	if b.size >= maxBatch {
		return b.flush()
	}
	if len(b.waiting) == maxWaiting {
		b.start()
	}
	return nil
}

// start divides the waiting jobs among the cores. Each gets consecutive rows, because they share their signatures.
func (b *batch[T]) start() {
	for jobs := range slices.Chunk(b.waiting, len(b.waiting)/runtime.GOMAXPROCS(0)+1) {
		results := make([]T, len(jobs))
		b.results = append(b.results, results)
		b.running.Go(func() {
			for i, job := range jobs {
				results[i] = job()
			}
		})
	}
	b.waiting = nil
}

// flush waits for all jobs and hands over their results.
func (b *batch[T]) flush() error {
	b.start()
	b.running.Wait()
	results := slices.Concat(b.results...)
	b.results, b.size = nil, 0
	if len(results) > 0 {
		b.err = b.handle(results)
	}
	return b.err
}

// flushingReader calls flush before each read, so that no row has to wait for input that may be slow to arrive.
type flushingReader struct {
	in    io.Reader
	flush func() error
}

func (r flushingReader) Read(p []byte) (int, error) {
	if err := r.flush(); err != nil {
		return 0, err
	}
	return r.in.Read(p)
}
