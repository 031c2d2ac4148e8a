package rows_test

import (
	"io"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus/rows"
)

func BenchmarkInputRowsJSON(b *testing.B) {
	benchmarkSizes(b, "", oneRow(b)+"\n")
}

func BenchmarkInputRowsIndented(b *testing.B) {
	benchmarkSizes(b, "[\n", strings.ReplaceAll(oneRow(b), ",", ",\n  ")+",\n")
}

func BenchmarkInputRowsCSV(b *testing.B) {
	lines := strings.SplitAfter(fixture(b, "same/prices.csv"), "\n")
	benchmarkSizes(b, lines[0], lines[1])
}

// The reader must not recount a line's indentation for each of the many objects on that line.
func BenchmarkInputRowsInOneLine(b *testing.B) {
	run := func(name string, objects int) {
		text := strings.Repeat(" ", 1000*objects) + strings.Repeat("{}", objects)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if err := rows.Read(strings.NewReader(text), func(*rows.Entry) error { return nil }); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
	run("usual", 500)
	run("tenfold", 5000)
}

// benchmarkSizes reads a month of rows, ten months, and a line of 1 GiB.
func benchmarkSizes(b *testing.B, head, row string) {
	b.Helper()
	const month = 30 * 24 * 6
	run := func(name, text string, count int, rejected bool) {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				body := io.LimitReader(&endless{text: text}, int64(count*len(text)))
				in := io.MultiReader(strings.NewReader(head), body)
				err := rows.Read(in, func(e *rows.Entry) error { return e.Fault })
				if (err != nil) != rejected {
					b.Fatalf("got error %v, want an error: %t", err, rejected)
				}
			}
		})
	}
	run("usual", row, month, false)
	run("tenfold", row, 10*month, false)
	run("beyond", strings.Repeat("a", 1<<20), 1<<10, true)
}
