//go:build linux && slow

package main

import (
	"errors"
	"strings"
	"sync"
	"testing"
)

// The measurements run concurrently for one round each, and any finite figures will do. The starved case is omitted,
// because processes with the lowest priority hardly run on a busy machine.
func TestEachMeasurementProducesFigures(t *testing.T) {
	t.Parallel()
	const flags = "-pairs 1 -runs 1 -warmup 0s -duration 1s -window 1s -history 1h -carried 1"
	b, err := parseFlags(strings.Fields(flags), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	if err := b.buildVersions(t.Context(), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	var cases sync.WaitGroup
	for _, name := range []string{"price", "steady", "idle", "overload"} {
		cases.Go(func() {
			measure := b.measurers()[name]
			rows, err := measure(t.Context())
			for try := 0; (errors.Is(err, errNoPrice) || errors.Is(err, errImplausible)) && try < 10; try++ {
				rows, err = measure(t.Context())
			}
			var table strings.Builder
			printRows(&table, rows)
			text := table.String()
			if err != nil || text == "" || strings.Contains(text, "NaN") || strings.Contains(text, "Inf") {
				t.Errorf("%s: error %v, want a table of finite figures:\n%s", name, err, text)
			}
		})
	}
	cases.Wait()
}
