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

// OpenWithTimeout is Open with another time limit for statements.
func OpenWithTimeout(t *testing.T, databaseURL string, timeout time.Duration) Prices {
	t.Helper()
	db, err := openDatabase(t.Context(), databaseURL, openSQLite)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = db.Close() })
	return newPrices(db, timeout)
}

// SetInsertSize sets the rows of the next INSERT, as a timeout does.
func SetInsertSize(opened Prices, size int) {
	p, _ := opened.(*prices)
	p.inserts.size = size
}

// slowServer is a database that only takes time. Its statements have one argument for each row.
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

// readAndInsert is a writer's turn with 1,000 prices.
func readAndInsert(ctx context.Context, p Prices) error {
	rows := make([]consensus.Row, 1000)
	if _, err := p.Read(ctx, rows, make([]string, 200)); err != nil {
		return err
	}
	_, err := p.Insert(ctx, rows)
	return err
}

func TestBatchesFollowDatabase(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		server    slowServer
		lostTurns int // of the first seven
	}{
		"25 ms a row":       {slowServer{perRow: 25 * time.Millisecond}, 2},
		"100 ms a row":      {slowServer{perRow: 100 * time.Millisecond}, 4},
		"statement_timeout": {slowServer{perRow: 25 * time.Millisecond, limit: time.Second}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				server := &test.server
				p := newPrices(server, callTimeout)
				for turn := range 7 {
					err := readAndInsert(t.Context(), p)
					if err != nil && turn >= test.lostTurns {
						t.Fatalf("turn %d: %v", turn, err)
					}
				}
				if want := 1000 * (7 - test.lostTurns); server.inserted != want || server.timeouts > 6 {
					t.Errorf("%d rows after %d timeouts, want %d", server.inserted, server.timeouts, want)
				}
				server.perRow = time.Microsecond
				wantWholeBatches(t, p, server, 2)
			})
		})
	}
}

// After an outage batches have one row. They must grow even if no statement is quick.
func TestBatchesGrowAfterOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		server := &slowServer{perStatement: time.Hour, limit: time.Millisecond}
		p := newPrices(server, callTimeout)
		if err := readAndInsert(t.Context(), p); err == nil || server.statements > 6 {
			t.Fatalf("%v after %d statements", err, server.statements)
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
			t.Fatal(err)
		}
		wantWholeBatches(t, p, server, 0)
	})
}

// wantWholeBatches checks that, after some turns, a turn is one SELECT and one INSERT.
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
