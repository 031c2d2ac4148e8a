package rows_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/rows"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// verify returns the valid rows in text, and one line for each error.
func verify(text string) (valid []consensus.Row, faults string) {
	verifier := consensus.NewVerifier(func(signing.Address) bool { return true }, 1)
	err := rows.Read(strings.NewReader(text), func(e *rows.Entry) error {
		fault := e.Fault
		if fault == nil {
			fault = e.Explain(verifier.Verify(&e.Row))
		}
		if fault != nil {
			faults += fmt.Sprintf("line %d: %v\n", e.Line, fault)
		} else {
			valid = append(valid, e.Row)
		}
		return nil
	})
	if err != nil {
		faults += err.Error() + "\n"
	}
	return valid, faults
}

func fixture(tb testing.TB, name string) string {
	tb.Helper()
	text, err := os.ReadFile("testdata/" + name)
	if err != nil {
		tb.Fatal(err)
	}
	return string(text)
}

// oneRow returns the JSON of a row whose price is 3271.125.
func oneRow(tb testing.TB) string {
	tb.Helper()
	row, _, _ := strings.Cut(fixture(tb, "same/prices.json"), "\n")
	return row
}

func replace(text, from, to string) string { return strings.Replace(text, from, to, 1) }

// endless is a reader that repeats text forever.
type endless struct {
	text   string
	offset int
}

func (e *endless) Read(p []byte) (int, error) {
	n := copy(p, e.text[e.offset:])
	e.offset = (e.offset + n) % len(e.text)
	return n, nil
}
