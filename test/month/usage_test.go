//go:build slow

package month_test

import (
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// heapSampleRate is the average number of allocated bytes per sample of the heap profile.
const heapSampleRate = 4096

// liveHeap estimates the reachable bytes from the heap profile, without those that the chain allocated.
func liveHeap() int {
	runtime.GC()
	runtime.GC() // a sync.Pool survives one collection
	bytes := 0.0
	for _, r := range profile(func(p []runtime.MemProfileRecord) (int, bool) { return runtime.MemProfile(p, false) }) {
		if r.InUseObjects() > 0 && !belongsToChain(r.Stack()) {
			size := float64(r.InUseBytes()) / float64(r.InUseObjects())
			bytes += float64(r.InUseBytes()) / -math.Expm1(-size/heapSampleRate) // the chance of being sampled
		}
	}
	return int(bytes)
}

// goroutines counts the goroutines, without the chain's.
func goroutines() int {
	all := profile(runtime.GoroutineProfile)
	return len(slices.DeleteFunc(all, func(r runtime.StackRecord) bool { return belongsToChain(r.Stack()) }))
}

func profile[Record any](read func([]Record) (int, bool)) (records []Record) {
	for {
		n, complete := read(records)
		if complete {
			return records[:n]
		}
		records = make([]Record, n+100)
	}
}

// belongsToChain reports whether a stack is in go-ethereum, other than on behalf of the product.
func belongsToChain(stack []uintptr) (inChain bool) {
	for frames, more := runtime.CallersFrames(stack), true; more; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if strings.HasPrefix(frame.Function, "github.com/gossip-price/") && !strings.HasSuffix(frame.File, "_test.go") {
			return false
		}
		inChain = inChain || strings.HasPrefix(frame.Function, "github.com/ethereum/")
	}
	return inChain
}

func openFiles(b *testing.B) int {
	files, err := os.ReadDir("/proc/self/fd")
	must(b, err)
	return len(files)
}

// largest returns the size in bytes of the largest of the files, each named by a path and the suffix.
func largest(b *testing.B, paths []string, suffix string) (size int) {
	for _, path := range paths {
		info, err := os.Stat(path + suffix)
		must(b, err)
		size = max(size, int(info.Size()))
	}
	return size
}
