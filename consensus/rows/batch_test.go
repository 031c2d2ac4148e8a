package rows_test

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/rows"
)

// manyRows is enough to fill several batches.
const manyRows = 2500

// numberedRows returns the same rows in each layout that the reader splits differently. Row i has i observers, and
// every seventh row is unreadable.
func numberedRows(t *testing.T) map[string]string {
	t.Helper()
	row := sign(t, "3271.125", 0)
	var objects []string
	var table []fields
	for i := range manyRows {
		row.Observers = i
		text, _ := json.Marshal(row)
		object, cells := string(text), fieldsOf(row)
		if i%7 == 0 {
			object, cells["price"] = replace(object, "3271.125", "much"), "much"
		}
		objects, table = append(objects, object), append(table, cells)
	}
	return map[string]string{
		"lines": strings.Join(objects, "\n"),
		"array": "[" + strings.Join(objects, ",") + "]",
		"page":  `{"prices":[` + strings.Join(objects, ",") + "]}",
		"table": asTable(',', table...),
	}
}

func TestCheckKeepsOrderAndVerdicts(t *testing.T) {
	t.Parallel()
	var want []string
	for i := range manyRows {
		if want = append(want, fmt.Sprint("row ", i)); i%7 == 0 {
			want[i] = "unreadable"
		}
	}
	for layout, text := range numberedRows(t) {
		var got []string
		check := func(row *consensus.Row) error { return fmt.Errorf("row %d", row.Observers) }
		err := rows.Check(strings.NewReader(text), check, func(entries []*rows.Entry) error {
			for _, e := range entries {
				if e.Fault != nil && e.Verdict == nil {
					got = append(got, "unreadable")
				} else {
					got = append(got, fmt.Sprint(e.Verdict))
				}
			}
			return nil
		})
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: got %v and %d verdicts %.200s, want %d in order", layout, err, len(got), fmt.Sprint(got), manyRows)
		}
	}
}

// The input is compressed, so that it all arrives in the first read and only the size of a batch limits the work.
func TestCheckStopsAfterTheBatchThatFails(t *testing.T) {
	t.Parallel()
	stop := errors.New("stop")
	for layout, text := range numberedRows(t) {
		var compressed bytes.Buffer
		w := gzip.NewWriter(&compressed)
		_, _ = w.Write([]byte(text))
		_ = w.Close()
		var checked atomic.Int64
		check := func(*consensus.Row) error { checked.Add(1); return nil }
		batches := 0
		err := rows.Check(&compressed, check, func([]*rows.Entry) error { batches++; return stop })
		if fmt.Sprint(err) != "stop" || batches != 1 || checked.Load() > manyRows/2 {
			t.Errorf("%s: got %v after %d batches and %d rows, want stop after one batch of at most %d",
				layout, err, batches, checked.Load(), manyRows/2)
		}
	}
}

// calldata removes signatures from a row in place.
func TestRowsOfACertificateDontShareSignatures(t *testing.T) {
	t.Parallel()
	row := oneRow(t) + "\n"
	err := rows.Read(strings.NewReader(strings.Repeat(row, 100)), func(e *rows.Entry) error {
		if e.Row.SignData[0] == (consensus.Attestation{}) {
			return fmt.Errorf("line %d has the signature that was erased from an earlier row", e.Line)
		}
		clear(e.Row.SignData)
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// An empty item takes 3 bytes of text and 85 of memory, so a batch must count the size of each row in a page.
func TestLargeRowsInAPageMakeSmallBatches(t *testing.T) {
	t.Parallel()
	row := `{"sign_data":[{}` + strings.Repeat(",{}", 100_000) + `]}`
	page := `{"prices":[` + row + strings.Repeat(","+row, 5) + `]}`
	err := rows.Check(strings.NewReader(page), func(*consensus.Row) error { return nil }, func(batch []*rows.Entry) error {
		if len(batch) > 4 {
			t.Errorf("a batch has %d rows of %d bytes, want at most 4", len(batch), len(row))
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
