package store

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/klauspost/compress/zstd"
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
)

// ErrJournal is wrapped by every error that a Journal returns.
var ErrJournal = errors.New("journal")

// Journal is a node's local SQLite file. It holds the node's certificates, which of their prices are still
// pending, and the known peers. A change is synced to disk by the time its call returns successfully. Losing
// the file is survivable: the node fetches certificates from its peers again.
//
// A Journal is safe for concurrent use, and calls are serialized. A call gives up when its context is
// canceled, when the disk makes no progress for 4 s, or after a minute in total. Begin, DueAgain and each
// step of Prune wait for up to 5 minutes instead. The transaction of a call that gave up may still commit,
// atomically, once the disk responds.
type Journal struct {
	path    string
	log     *slog.Logger
	domain  signing.Domain
	queue   *disk.Queue             // serializes all access to the file
	readAll func(path string) error // replaced in tests to simulate a failing disk
	commit  func(*sql.Tx) error     // replaced in tests to simulate a slow disk

	// The fields below are owned by the queue's running job.
	mu         sync.Mutex           // held during each transaction; tests lock it to simulate a hang
	db         *sql.DB              // nil while the file is not open
	prepared   map[string]*sql.Stmt // hotStatements, prepared on db
	fault      time.Time            // when a disk read failed; cleared by recheckDisk
	encoder    *zstd.Encoder
	decoder    *zstd.Decoder
	compressed []byte                   // reusable buffer for compressing reports
	unreturned []*consensus.Certificate // committed, but not yet returned by KeepByRound; see maxUnreturned
	usedScopes int                      // the number of scopes left after the last deleteUnusedScopes
	lastScope  int64                    // the number that insertScope last returned

	// Caches, also owned by the running job. Each comment gives the key and the size limit.
	recent  *lru.Cache[signing.Digest, *consensus.Report] // by root; maxRecent
	terms   *sizedCache[string, Term]                     // by JSON text; maxTermBytes
	scopes  *sizedCache[int64, *scope]                    // by scope number; maxScopeBytes
	pending *sizedCache[int64, pendingList]               // by certificate number; maxPendingBytes
}

// OpenJournal opens the journal of a network, creating the file and its directory if necessary. The file is
// locked exclusively: opening it a second time, from any process, fails immediately with global.ErrInUse.
//
// A file from an earlier version is migrated. A file that is not a journal, or comes from an incompatible
// later version, is left untouched, and the error wraps global.ErrSchema. If the file turns out to be
// corrupt, at startup or later, the journal renames it along with its -wal and -shm files, starts a new one,
// and logs a warning.
//
// OpenJournal gives up when ctx is canceled, or after about 5 minutes if the disk hangs. It then releases the
// file as Close does.
func OpenJournal(ctx context.Context, path, network string, log *slog.Logger) (*Journal, error) {
	j, err := newJournal(path, network, log)
	if err != nil {
		return nil, fmt.Errorf("open %w: %w", ErrJournal, err)
	}
	if err := j.awaitFile(ctx); err != nil {
		_ = j.Close() // the abandoned transaction may still open and lock the file
		return nil, err
	}
	return j, nil
}

// newJournal returns a journal whose first transaction opens the file.
func newJournal(path, network string, log *slog.Logger) (*Journal, error) {
	encoder, encoderErr := zstd.NewWriter(nil,
		zstd.WithEncoderConcurrency(1),
		zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(consensus.MaxReport))
	decoder, decoderErr := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	recent, recentErr := lru.New[signing.Digest, *consensus.Report](maxRecent)
	if err := errors.Join(encoderErr, decoderErr, recentErr); err != nil {
		return nil, err
	}
	return &Journal{
		path:    path,
		log:     log,
		domain:  signing.NewDomain(network),
		queue:   disk.NewQueue(1),
		readAll: readAll,
		commit:  (*sql.Tx).Commit,
		encoder: encoder,
		decoder: decoder,
		recent:  recent,
		terms:   newSizedCache[string, Term](maxTermBytes),
		scopes:  newSizedCache[int64, *scope](maxScopeBytes),
		pending: newSizedCache[int64, pendingList](maxPendingBytes),
	}, nil
}

// awaitFile runs the first transaction, retrying while the disk returns read errors.
func (j *Journal) awaitFile(ctx context.Context) error {
	nothing := func(*transaction) {}
	err := j.call(ctx, bulkLimit, "open", nothing)
	if errors.Is(err, errDisk) {
		j.log.Warn("disk error while reading the journal, retrying", "for", diskFaultGrace, "err", err)
	}
	deadline := time.Now().Add(2 * diskFaultGrace) // long enough for recheckDisk to decide
	for errors.Is(err, errDisk) && time.Now().Before(deadline) && global.Wait(ctx, readRetry) {
		err = j.call(ctx, bulkLimit, "open", nothing)
	}
	return err
}

// CheckJournal checks, without modifying it, whether this program can use the journal at path. If it can't,
// for example because a later version wrote the file, the error wraps global.ErrSchema. A journal that is
// missing or in use is not an error. CheckJournal gives up when ctx is canceled or after 5 minutes.
func CheckJournal(ctx context.Context, path string) error {
	err := disk.NewQueue(1).Run(ctx, disk.Job{
		Limit: bulkLimit,
		Work:  func() error { return file.Journal().Check(ctx, path) },
	})
	return explainJournalError("check", path, err)
}

// openFile opens, locks and migrates the file.
func (j *Journal) openFile(ctx context.Context) error {
	db, err := file.Open(ctx, j.path, file.Journal(), "locking_mode(EXCLUSIVE)")
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(1) // the single connection holds the lock
	// Checking the WAL of a killed process leaves a -shm file behind. SQLite doesn't use it in exclusive mode.
	_ = os.Remove(j.path + "-shm")
	j.db = db
	j.prepareHotStatements(ctx)
	return nil
}

// Close waits for calls in progress and then releases the file. Like other calls, it gives up if the disk
// hangs. The file is then closed once the disk responds, and nothing is lost if the process exits first.
func (j *Journal) Close() error {
	return j.explain("close", j.queue.Close(context.Background(), callLimit, j.closeFile))
}

// closeFile closes the file if it is open. The next transaction reopens it.
func (j *Journal) closeFile() error {
	if j.db == nil {
		return nil
	}
	err := j.db.Close() // also closes the prepared statements
	j.db = nil
	j.prepared = nil
	j.dropCaches()
	return err
}

// callLimit is the timeout for ordinary calls. Repairing a corrupt file may take longer, and then continues
// in the background.
var callLimit = disk.Limit{Idle: 4 * time.Second, Total: time.Minute}

// bulkLimit is the timeout for startup and for operations on the whole file, where a single statement may
// scan gigabytes or sync many times.
var bulkLimit = disk.Limit{Idle: 5 * time.Minute, Total: 5 * time.Minute}

// Stalled returns an error that wraps ErrJournal while a call is stuck on the disk: there has been no
// progress for 4 s, or the call has run for a minute. The journal can't accept writes in that state. Stalled
// never blocks.
func (j *Journal) Stalled() error {
	return j.explain("wait for", j.queue.Stalled(callLimit))
}

// txFunc is the body of a transaction. It may run more than once, and may run after its caller has given up,
// so it must not use memory that the caller of an exported method could modify.
type txFunc func(*transaction)

// queryJournal is like call, for a transaction that returns a value.
func queryJournal[T any](
	ctx context.Context, j *Journal, limit disk.Limit, action string, query func(*transaction) T,
) (T, error) {
	var result, nothing T
	err := j.call(ctx, limit, action, func(t *transaction) { result = query(t) })
	if err != nil {
		return nothing, err // the query may still be writing result
	}
	return result, nil
}

// call runs body in one transaction, waiting up to limit. Errors are prefixed with action.
func (j *Journal) call(ctx context.Context, limit disk.Limit, action string, body txFunc) error {
	err := j.queue.Run(ctx, disk.Job{
		Limit: limit,
		Work:  func() error { return j.transactOrRepair(ctx, body) },
	})
	return j.explain(action, err)
}

// transact runs body in one transaction, and rolls back on error.
func (j *Journal) transact(ctx context.Context, body txFunc) error {
	// A canceled transaction would close the connection, and so release the lock on the file.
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
	t := transaction{Journal: j, tx: tx}
	body(&t)
	if t.err == nil {
		t.err = j.commit(tx)
	}
	if t.err != nil {
		_ = tx.Rollback()
		j.dropCaches()
	}
	return j.diagnose(ctx, t.err)
}

// hotStatements run in every round. SQLite takes longer to parse them than to run them, so they are prepared
// when the file is opened.
var hotStatements = []string{
	selectRoundSQL, selectScopeNumberSQL, insertRecordSQL, insertReportSQL, // KeepByRound
	selectDueSQL,                    // DuePrices
	selectPendingSQL, firstMarksSQL, // Mark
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

// transaction is an open transaction on the journal's file, with access to the journal's caches. Its statements take no
// context, because they must not be canceled: see transact. Each statement and each row counts as progress of the disk.
//
// Its first failure stays in err. From then on it runs no statement, and its queries find nothing. That is harmless,
// because it is then rolled back, the caches are dropped, and its caller gets only the error.
type transaction struct {
	*Journal
	tx  *sql.Tx
	err error
}

// fail ends the transaction with err, unless that is nil or the transaction has failed already.
func (t *transaction) fail(err error) { t.err = cmp.Or(t.err, err) }

// exec runs a statement. It returns the number of rows that it changed, and the number of the last row inserted.
func (t *transaction) exec(text string, arguments ...any) (changed, number int64) {
	if t.err != nil {
		return 0, 0
	}
	ctx := context.Background()
	var result sql.Result
	if stmt := t.prepared[text]; stmt != nil {
		result, t.err = t.tx.StmtContext(ctx, stmt).ExecContext(ctx, arguments...)
	} else {
		result, t.err = t.tx.ExecContext(ctx, text, arguments...)
	}
	if t.err != nil {
		return 0, 0
	}
	t.queue.NoteProgress()
	changed, _ = result.RowsAffected() // neither call can fail in SQLite
	number, _ = result.LastInsertId()
	return changed, number
}

// each runs a query. For each row, it stores the columns in fields and calls visit.
func (t *transaction) each(fields []any, visit func(), text string, arguments ...any) {
	if t.err != nil {
		return
	}
	ctx := context.Background()
	var rows *sql.Rows
	if stmt := t.prepared[text]; stmt != nil {
		rows, t.err = t.tx.StmtContext(ctx, stmt).QueryContext(ctx, arguments...)
	} else {
		rows, t.err = t.tx.QueryContext(ctx, text, arguments...)
	}
	if t.err != nil {
		return
	}
	defer func() { _ = rows.Close() }()
	t.queue.NoteProgress()
	for rows.Next() {
		t.queue.NoteProgress()
		if t.err = rows.Scan(fields...); t.err != nil {
			return
		}
		visit()
	}
	t.fail(rows.Err())
}

// scan runs a query for at most one row, and stores its columns in fields.
func (t *transaction) scan(fields []any, text string, arguments ...any) (found bool) {
	t.each(fields, func() { found = true }, text, arguments...)
	return found
}

// dropCaches clears the caches that mirror rows in the file, which may be stale after a rollback or a reopen.
func (j *Journal) dropCaches() {
	j.scopes.removeAll()
	j.pending.removeAll()
	j.usedScopes = 0
}

// explain adds the action, the path and, where possible, a remedy to an error.
func (j *Journal) explain(action string, err error) error {
	return explainJournalError(action, j.path, err)
}

func explainJournalError(action, path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, disk.ErrStalled):
		err = fmt.Errorf("%w; check the disk and its load, or move GP_DATADIR to a faster local disk", err)
	case file.HasCode(err, sqlite3.SQLITE_BUSY):
		err = fmt.Errorf("%w (%w); stop that process, or use a different GP_DATADIR", global.ErrInUse, err)
	case file.HasCode(err, sqlite3.SQLITE_ERROR):
		err = fmt.Errorf("%w: the file does not have the expected tables (%w); "+
			"move the file away and the node will rebuild it from its peers", global.ErrSchema, err)
	}
	return fmt.Errorf("%s %w %s: %w", action, ErrJournal, path, err)
}
