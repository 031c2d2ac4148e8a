package api

import (
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/faultlog"
)

const mediaCSV = "text/csv"

// maxExports bounds the CSV answers under way. Each holds one page in memory.
const maxExports = 16

// errCutOff is a fault after an answer has begun. The connection is broken off, so that no reader takes a
// part of a file for the whole.
var errCutOff = errors.New("the answer is cut off")

// export is a CSV file of any length, which is read and sent page by page.
type export struct {
	pair   price.Pair // empty: all
	kind   string     // of the records, for the file's name
	header []string
	// readPage returns the next records from the price store, and whether more follow.
	readPage func(ctx context.Context) (records [][]string, more bool, err error)
}

func exportPrices(n SeriesNode, r *request) (export, error) {
	q := store.Query{Pair: r.pair, Since: r.since, Until: r.until, Limit: maxLimit}
	readPage := func(ctx context.Context) ([][]string, bool, error) {
		page, err := n.StoredPrices(ctx, q)
		more := page.Next != "" && page.Next != q.Below
		q.Below = page.Next
		return recordsOf(page.Rows, store.RowRecord), more, err
	}
	return export{pair: r.pair, kind: "prices", header: store.RowHeader(), readPage: readPage}, nil
}

func exportCandles(n SeriesNode, r *request) (export, error) {
	q, err := candleQuery(n, r)
	q.Limit = store.MaxRows
	readPage := func(ctx context.Context) ([][]string, bool, error) {
		page, err := n.Series().Candles(ctx, q)
		q.Until = page.Next
		return recordsOf(page.Candles, store.CandleRecord), !page.Next.IsZero(), err
	}
	return export{pair: q.Pair, kind: "candles", header: store.CandleHeader(), readPage: readPage}, err
}

// fileName says if the prices are not live, because the file has no column for that.
func (e *export) fileName(n SeriesNode) string {
	name := fmt.Sprintf("%s-%s", cmp.Or(e.pair, "all"), e.kind)
	switch {
	case n.MadeUp(e.pair):
		return name + "-made-up.csv"
	case n.Recorded():
		return name + "-recorded.csv"
	}
	return name + ".csv"
}

func recordsOf[T any](list []T, record func(*T) []string) [][]string {
	records := make([][]string, len(list))
	for i := range list {
		records[i] = record(&list[i])
	}
	return records
}

// csvEndpoint returns an endpoint that sends the export of a function.
func (s *Server) csvEndpoint(open func(SeriesNode, *request) (export, error)) endpoint {
	serve := func(w http.ResponseWriter, r *http.Request, q query) error {
		node, err := nodeAs[Node](s.node())
		if err != nil {
			return err
		}
		n := AsSeriesNode(node)
		req := &request{query: q, queues: s.queues}
		file, err := open(n, req)
		if err != nil {
			return err
		}
		if !s.exports.TryAcquire(1) {
			return errFull
		}
		defer s.exports.Release(1)
		return file.send(w, r, n, req)
	}
	return endpoint{media: mediaCSV, serve: serve}
}

// send reads the first page before it writes anything, so most faults still get their status.
func (e *export) send(w http.ResponseWriter, r *http.Request, n SeriesNode, req *request) error {
	records, more, err := e.nextPage(r.Context(), n, req)
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", mediaCSV+"; charset=utf-8")
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="%s"`, e.fileName(n)))
	records = append([][]string{e.header}, records...)
	for {
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
		if err := csv.NewWriter(w).WriteAll(records); err != nil {
			return errCutOff // the reader is gone or too slow
		}
		if !more || r.Method == http.MethodHead {
			return nil
		}
		records, more, err = e.nextPage(r.Context(), n, req)
		if err != nil {
			if r.Context().Err() == nil {
				faultlog.Record(r.Context(), r.Pattern+": "+errCutOff.Error(), err)
			}
			return errCutOff
		}
	}
}

// nextPage holds a place in a queue only while it reads. So a slow reader keeps nobody from the price store.
func (e *export) nextPage(ctx context.Context, n SeriesNode, req *request) ([][]string, bool, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	defer req.leaveQueue()
	if err := req.waitFor(ctx, req.queues.store); err != nil {
		return nil, false, err
	}
	if err := checkPair(ctx, n, e.pair); err != nil {
		return nil, false, err
	}
	return e.readPage(ctx)
}
