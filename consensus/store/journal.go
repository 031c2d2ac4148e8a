package store

import (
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

// ErrJournal is wrapped by all errors of a Journal.
var ErrJournal = errors.New("journal")

// Journal is what a node keeps for itself: its certificates, which of their prices wait for the price store,
// and the peers that it knows. Every change is on disk, synced, when its call returns without an error. The
// file may be lost: the node then fetches certificates from its peers.
//
// A Journal is safe for concurrent use; calls take turns. A call gives up when its context ends, when the
// disk has not answered for 4 s, and in any case after a minute. Begin, DueAgain and each step of Prune wait
// up to 5 minutes instead. The change of a call that gave up may still be made, whole, when the disk answers.
type Journal struct {
	path    string
	log     *slog.Logger
	domain  signing.Domain
	queue   *disk.Queue             // all work on the file is a job of it
	readAll func(path string) error // tests replace it by a disk that fails
	commit  func(*sql.Tx) error     // tests replace it by a disk that is slow

	// The running job of the queue owns the fields below.
	mu         sync.Mutex           // held through each transaction; tests lock it to make the journal hang
	db         *sql.DB              // nil while the file can't be opened
	prepared   map[string]*sql.Stmt // hotStatements, prepared on db
	fault      time.Time            // when the disk failed to read the file, until recheckDisk clears it
	encoder    *zstd.Encoder
	decoder    *zstd.Decoder
	compressed []byte                   // the last report, whose memory the next one uses
	unreturned []*consensus.Certificate // on disk, but not yet returned by Keep; see maxUnreturned
	usedScopes int                      // how many scopes deleteUnusedScopes left in the file

	// Caches, which the running job owns too.
	recent  *lru.Cache[signing.Digest, *consensus.Report] // the last reports, by root; maxRecent
	terms   *sizedCache[string, Term]                     // by their JSON; maxTermBytes
	scopes  *sizedCache[int64, *scope]                    // by their number; maxScopeBytes
	waiting *sizedCache[int64, waitingList]               // by the certificate's number; maxWaitingBytes

	scopeNumbers *sizedCache[string, int64] // by the scope's key; maxScopeKeyBytes
}

// OpenJournal opens the journal file of a network, and makes it, with its folder, where there is none. Only
// one process can have it open: another one, or another Journal, gets global.ErrInUse at once. A file of an
// earlier version is brought up to this one. A file that is something else, or of a later version that this
// one can't follow, stays as it is: the error wraps global.ErrSchema. A damaged file is set aside with its
// -wal and -shm, and a new one begins, also while it is in use: log gets a warning.
//
// OpenJournal gives up when ctx ends, or after about 5 minutes on a disk that hangs. It then gives the file
// back as Close does.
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
		waiting: newSizedCache[int64, waitingList](maxWaitingBytes),

		scopeNumbers: newSizedCache[string, int64](maxScopeKeyBytes),
	}, nil
}

// awaitFile runs the first transaction, and repeats it while the disk fails to read the file.
func (j *Journal) awaitFile(ctx context.Context) error {
	nothing := func(context.Context, *sql.Tx) error { return nil }
	err := j.callWithin(ctx, bulkLimit, "open", nothing)
	if errors.Is(err, errDisk) {
		j.log.Warn("the disk does not read the journal: trying again", "for", readPatience, "err", err)
	}
	deadline := time.Now().Add(2 * readPatience) // enough for recheckDisk to decide
	for errors.Is(err, errDisk) && time.Now().Before(deadline) && global.Wait(ctx, readRetry) {
		err = j.callWithin(ctx, bulkLimit, "open", nothing)
	}
	return err
}

// CheckJournal returns an error that wraps global.ErrSchema if this program can't use the journal at a path,
// such as that of a later version. It changes nothing. It finds no fault with a journal that is missing or in
// use. It gives up when ctx ends, or after 5 minutes.
func CheckJournal(ctx context.Context, path string) error {
	err := disk.NewQueue(1).Run(ctx, disk.Job{
		Limit: bulkLimit,
		Work:  func() error { return file.Journal().Check(ctx, path) },
	})
	return explainJournalError("check", path, err)
}

// openFile opens and locks the file, and brings it to the version of this program.
func (j *Journal) openFile(ctx context.Context) error {
	db, err := file.Open(ctx, j.path, file.Journal(), "locking_mode(EXCLUSIVE)")
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(1) // that connection holds the lock
	// Checking the log of a killed process leaves this file. With an exclusive lock SQLite uses none.
	_ = os.Remove(j.path + "-shm")
	j.db = db
	j.prepareHotStatements(ctx)
	return nil
}

// Close gives the file back, after the calls that are under way. It gives up on a disk that hangs, as other
// calls do. The file is then closed when the disk answers, and nothing is lost if the process ends before.
func (j *Journal) Close() error {
	return j.explain("close", j.queue.Close(context.Background(), callLimit, j.closeFile))
}

// closeFile closes the file, if it is open. The next transaction opens it again.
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

// callLimit bounds an ordinary call. The repair of a damaged file may take longer, and then goes on without
// the caller.
var callLimit = disk.Limit{Idle: 4 * time.Second, Total: time.Minute}

// bulkLimit bounds the start of a node and work on the whole file. A single statement may then pass over
// gigabytes, or sync many times.
var bulkLimit = disk.Limit{Idle: 5 * time.Minute, Total: 5 * time.Minute}

// Stalled returns an error that wraps ErrJournal while the disk holds up a call: it has not answered for 4 s,
// or the call has run for a minute. The journal takes nothing in that time. Stalled never blocks.
func (j *Journal) Stalled() error {
	return j.explain("wait for", j.queue.Stalled(callLimit))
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
	return j.callWithin(ctx, callLimit, action, body)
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
