//go:build linux && slow

package main

import (
	"errors"
	"strings"
	"sync"
	"testing"
)

// TestSmoke runs the cases at once, each for one round. It asks for figures, but not for good ones. The
// starved case is left out: on a busy machine, processes with the lowest priority hardly run.
func TestSmoke(t *testing.T) {
	t.Parallel()
	b, err := parseFlags(strings.Fields("-pairs 1 -runs 1 -warmup 0s -duration 1s -carried 1"), t.Output())
	if err != nil {
		t.Fatal(err)
	}
	if err := b.buildVersions(t.Context(), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	var cases sync.WaitGroup
	for _, name := range []string{"price", "idle", "overload"} {
		cases.Go(func() {
			measure := b.measurers()[name]
			rows, err := measure(t.Context())
			for try := 0; errors.Is(err, errNoPrice) && try < 10; try++ { // a busy machine may miss a round
				rows, err = measure(t.Context())
			}
			var table strings.Builder
			printRows(&table, rows)
			text := table.String()
			if err != nil || text == "" || strings.Contains(text, "NaN") || strings.Contains(text, "Inf") {
				t.Errorf("%s: %v\n%s", name, err, text)
			}
		})
	}
	cases.Wait()
}
