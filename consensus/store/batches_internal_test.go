package store

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// OpenWithTimeout is Open with a custom statement timeout.
func OpenWithTimeout(t *testing.T, databaseURL string, timeout time.Duration) Prices {
	t.Helper()
	db, err := Open(t.Context(), databaseURL)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	opened, _ := db.(*prices)
	return newPrices(opened.database, timeout)
}

// SetInsertSize sets the batch size of the next INSERT, as a timeout would.
func SetInsertSize(opened Prices, size int) {
	p, _ := opened.(*prices)
	p.inserts.size = size
}

// slowServer is a fake database that only simulates latency. Its statements have one argument per row.
type slowServer struct {
	postgres
	perStatement, perRow time.Duration
	limit                time.Duration // statement_timeout; 0: none

	statements, timeouts, inserted int
}

func (*slowServer) readStatement(own []consensus.Row, also []string, _ *columns.Set) statement {
	return statement{arguments: make([]any, len(own)+len(also))}
}

func (*slowServer) insertStatement(rows []consensus.Row, _ *columns.Set) statement {
	return statement{arguments: make([]any, len(rows)), writes: true}
}

func (s *slowServer) query(ctx context.Context, st statement, _ visitor) error {
	s.statements++
	need := s.perStatement + time.Duration(len(st.arguments))*s.perRow
	if s.limit > 0 && need > s.limit {
		global.Wait(ctx, s.limit)
		s.timeouts++
		return &pgconn.PgError{Code: "57014"}
	}
	if !global.Wait(ctx, need) {
		s.timeouts++
		return ctx.Err()
	}
	if st.writes {
		s.inserted += len(st.arguments)
	}
	return nil
}

// readAndInsert runs one writer turn with 1,000 prices.
func readAndInsert(ctx context.Context, p Prices) error {
	rows := make([]consensus.Row, 1000)
	if _, err := p.Read(ctx, rows, make([]string, 200)); err != nil {
		return err
	}
	_, err := p.Insert(ctx, rows)
	return err
}

func TestBatchSizeAdaptsToDatabaseSpeed(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		server    *slowServer
		lostTurns int // how many of the first seven turns may fail
	}{
		"25 ms a row":       {&slowServer{perRow: 25 * time.Millisecond}, 2},
		"100 ms a row":      {&slowServer{perRow: 100 * time.Millisecond}, 4},
		"statement_timeout": {&slowServer{perRow: 25 * time.Millisecond, limit: time.Second}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				server := test.server
				p := newPrices(server, callTimeout)
				for turn := range 7 {
					err := readAndInsert(t.Context(), p)
					if err != nil && turn >= test.lostTurns {
						t.Fatalf("turn %d: %v, want at most the first %d turns to fail", turn, err, test.lostTurns)
					}
				}
				if want := 1000 * (7 - test.lostTurns); server.inserted != want || server.timeouts > 6 {
					t.Errorf("inserted %d rows with %d timeouts, want %d rows with at most 6",
						server.inserted, server.timeouts, want)
				}
				server.perRow = time.Microsecond
				wantWholeBatches(t, p, server, 2)
			})
		})
	}
}

// After an outage, batches are down to one row. They must grow again even if no statement is fast.
func TestBatchesGrowAfterOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &slowServer{perStatement: time.Hour, limit: time.Millisecond}
		p := newPrices(server, callTimeout)
		if err := readAndInsert(t.Context(), p); err == nil || server.statements > 6 {
			t.Fatalf("got %v after %d statements, want an error after at most 6", err, server.statements)
		}
		*server = slowServer{perStatement: time.Second}
		wantWholeBatches(t, p, server, 11*probeAfter)
	})
}

// A caller's short deadline says nothing about the database.
func TestBatchesIgnoreCallersDeadline(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &slowServer{perStatement: time.Second}
		p := newPrices(server, callTimeout)
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := readAndInsert(ctx, p); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("got %v, want DeadlineExceeded", err)
		}
		wantWholeBatches(t, p, server, 0)
	})
}

// wantWholeBatches checks that, after the given number of turns, a turn takes one SELECT and one INSERT.
func wantWholeBatches(t *testing.T, p Prices, server *slowServer, after int) {
	t.Helper()
	for range after + 1 {
		server.statements = 0
		if err := readAndInsert(t.Context(), p); err != nil {
			t.Fatal(err)
		}
	}
	if server.statements != 2 {
		t.Errorf("%d statements in a turn, want 2", server.statements)
	}
}
