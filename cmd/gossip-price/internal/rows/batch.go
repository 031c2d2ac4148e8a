package rows

import (
	"io"
	"runtime"
	"sync"
)

const (
	// maxBatch is the size in bytes of the input at which a batch is full.
	maxBatch = 1 << 20
	// minRowSize is the size that is counted for a short row, which takes up about that much memory once parsed.
	minRowSize = 1 << 10
)

// batch collects jobs, runs them on all cores, and hands over their results in order. No goroutine outlives a call.
type batch[T any] struct {
	handle func([]T) error

	jobs []func() T
	size int
	err  error // from handle; once set, no more jobs run
}

// add queues a job that parses size bytes of input.
func (b *batch[T]) add(size int, job func() T) error {
	b.jobs = append(b.jobs, job)
	b.size += max(size, minRowSize)
	if b.size < maxBatch {
		return b.err
	}
	return b.flush()
}

func (b *batch[T]) flush() error {
	jobs := b.jobs
	b.jobs, b.size = nil, 0
	if b.err != nil || len(jobs) == 0 {
		return b.err
	}
	results := make([]T, len(jobs))
	// Each core gets consecutive rows, because they share their signatures.
	var running sync.WaitGroup
	cores := runtime.GOMAXPROCS(0)
	for core := range cores {
		running.Go(func() {
			for i := core * len(jobs) / cores; i < (core+1)*len(jobs)/cores; i++ {
				results[i] = jobs[i]()
			}
		})
	}
	running.Wait()
	b.err = b.handle(results)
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
