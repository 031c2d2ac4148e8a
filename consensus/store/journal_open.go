package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
)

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
	err := j.callWithin(ctx, bulkLimit(), "open", nothing)
	if errors.Is(err, errDisk) {
		j.log.Warn("the disk does not read the journal: trying again", "for", readPatience, "err", err)
	}
	deadline := time.Now().Add(2 * readPatience) // enough for recheckDisk to decide
	for errors.Is(err, errDisk) && time.Now().Before(deadline) && global.Wait(ctx, readRetry) {
		err = j.callWithin(ctx, bulkLimit(), "open", nothing)
	}
	return err
}

// CheckJournal returns an error that wraps global.ErrSchema if this program can't use the journal at a path,
// such as that of a later version. It changes nothing. It finds no fault with a journal that is missing or in
// use. It gives up when ctx ends, or after 5 minutes.
func CheckJournal(ctx context.Context, path string) error {
	err := disk.NewQueue(1).Run(ctx, disk.Job{
		Limit: bulkLimit(),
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
	return j.explain("close", j.queue.Close(context.Background(), callLimit(), j.closeFile))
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
