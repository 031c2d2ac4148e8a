package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
)

// This file has the way of each call to the disk: a place in the queue, a limit, a transaction, an error.

// callLimit bounds an ordinary call. The repair of a damaged file may take longer, and then goes on without
// the caller.
func callLimit() disk.Limit {
	return disk.Limit{Idle: 4 * time.Second, Total: time.Minute}
}

// bulkLimit bounds the start of a node and work on the whole file. A single statement may then pass over
// gigabytes, or sync many times.
func bulkLimit() disk.Limit {
	return disk.Limit{Idle: 5 * time.Minute, Total: 5 * time.Minute}
}

// Stalled returns an error that wraps ErrJournal while the disk holds up a call: it has not answered for 4 s,
// or the call has run for a minute. The journal takes nothing in that time. Stalled never blocks.
func (j *Journal) Stalled() error {
	return j.explain("wait for", j.queue.Stalled(callLimit()))
}

// statements are the body of a transaction. They may run several times, and after their caller has given up.
// So they must not use memory that the caller of an exported method may change.
type statements func(context.Context, *sql.Tx) error

// queryJournal is call for statements with a result.
func queryJournal[T any](
	ctx context.Context, j *Journal, action string, query func(context.Context, *sql.Tx) (T, error),
) (T, error) {
	var result, nothing T
	err := j.call(ctx, action, func(ctx context.Context, tx *sql.Tx) (err error) {
		result, err = query(ctx, tx)
		return err
	})
	if err != nil {
		return nothing, err // the query may still be writing result
	}
	return result, nil
}

// call runs statements in one transaction, and waits for it within callLimit. Errors begin with the action.
func (j *Journal) call(ctx context.Context, action string, body statements) error {
	return j.callWithin(ctx, callLimit(), action, body)
}

func (j *Journal) callWithin(ctx context.Context, limit disk.Limit, action string, body statements) error {
	err := j.queue.Run(ctx, disk.Job{
		Limit: limit,
		Work:  func() error { return j.transactOrRepair(ctx, body) },
	})
	return j.explain(action, err)
}

// transact runs statements in one transaction, which an error rolls back.
func (j *Journal) transact(ctx context.Context, body statements) error {
	// A cancelled transaction would close the connection, and so release the lock on the file.
	ctx = context.WithoutCancel(ctx)
	if j.db == nil {
		if err := j.openFile(ctx); err != nil {
			return err
		}
	}
	tx, err := j.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	err = body(ctx, tx)
	if err == nil {
		err = j.commit(tx)
	}
	if err != nil {
		_ = tx.Rollback()
		j.dropCaches()
	}
	return j.diagnose(ctx, err)
}

// hotStatements run in every round. SQLite takes longer to parse them than to run them, so they are prepared
// when the file is opened.
var hotStatements = []string{
	selectRoundSQL, insertRecordSQL, insertReportSQL, // Keep
	selectDueSQL,                    // DuePrices
	selectWaitingSQL, firstMarksSQL, // Mark
	backlogSQL,                 // Backlog
	loadStateSQL, saveStateSQL, // Newest and SetNewest
	selectRangeSQL, // Index
}

func (j *Journal) prepareHotStatements(ctx context.Context) {
	j.prepared = map[string]*sql.Stmt{}
	for _, text := range hotStatements {
		// A statement that can't be prepared runs unprepared, so only the calls that need it fail.
		if stmt, err := j.db.PrepareContext(ctx, text); err == nil {
			j.prepared[text] = stmt
		}
	}
}

// exec is tx.ExecContext, but uses the prepared statement if there is one.
func (j *Journal) exec(ctx context.Context, tx *sql.Tx, text string, arguments ...any) (sql.Result, error) {
	if stmt := j.prepared[text]; stmt != nil {
		return tx.StmtContext(ctx, stmt).ExecContext(ctx, arguments...)
	}
	return tx.ExecContext(ctx, text, arguments...)
}

// query is tx.QueryContext, but uses the prepared statement if there is one.
func (j *Journal) query(ctx context.Context, tx *sql.Tx, text string, arguments ...any) (*sql.Rows, error) {
	if stmt := j.prepared[text]; stmt != nil {
		return tx.StmtContext(ctx, stmt).QueryContext(ctx, arguments...)
	}
	return tx.QueryContext(ctx, text, arguments...)
}

// queryRow is tx.QueryRowContext, but uses the prepared statement if there is one.
func (j *Journal) queryRow(ctx context.Context, tx *sql.Tx, text string, arguments ...any) *sql.Row {
	if stmt := j.prepared[text]; stmt != nil {
		return tx.StmtContext(ctx, stmt).QueryRowContext(ctx, arguments...)
	}
	return tx.QueryRowContext(ctx, text, arguments...)
}

// dropCaches forgets what is known about the rows of the file. It may be untrue after a rollback, or when the
// file is opened again.
func (j *Journal) dropCaches() {
	j.dropScopes()
	j.waiting.removeAll()
	j.usedScopes = 0
}

// explain names the action and the file, and says what helps.
func (j *Journal) explain(action string, err error) error {
	return explainJournalError(action, j.path, err)
}

func explainJournalError(action, path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, disk.ErrStalled):
		err = fmt.Errorf("%w: check the disk and its load, or put GP_DATADIR on a faster, local one", err)
	case file.HasCode(err, sqlite3.SQLITE_BUSY):
		err = fmt.Errorf("%w, stop that one first: %w", global.ErrInUse, err)
	case file.HasCode(err, sqlite3.SQLITE_ERROR):
		err = fmt.Errorf("%w: a statement does not fit the file's tables (%w): "+
			"move the file away, and the node starts a new one with what its peers have", global.ErrSchema, err)
	}
	return fmt.Errorf("%s %w %s: %w", action, ErrJournal, path, err)
}
