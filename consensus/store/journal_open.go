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
	sqlite3 "modernc.org/sqlite/lib"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/file"
	"github.com/gossip-price/gossip-price/global"
)

// OpenJournal opens the journal file of a network, and makes it, with its folder, where there is none. Only
// one process can have it open: another one, or another Journal, gets global.ErrInUse at once. A file of an
// earlier version is brought up to this one. A file that is something else, or of a later version that this
// one can't follow, stays as it is: the error wraps global.ErrSchema. A damaged file is set aside with its
// -wal and -shm, and a new one begins, also while it is in use: log gets a warning.
func OpenJournal(ctx context.Context, path, network string, log *slog.Logger) (*Journal, error) {
	encoder, encoderErr := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(consensus.MaxReport))
	decoder, decoderErr := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	recent, recentErr := lru.New[signing.Digest, *consensus.Report](maxRecent)
	if err := errors.Join(encoderErr, decoderErr, recentErr); err != nil {
		return nil, fmt.Errorf("open %w: %w", ErrJournal, err)
	}
	j := &Journal{
		path: path, log: log, domain: signing.NewDomain(network), encoder: encoder, decoder: decoder, recent: recent,
		readAll: readAll,
	}
	nothing := func(context.Context, *sql.Tx) error { return nil }
	err := j.do(ctx, "open", nothing)
	if errors.Is(err, errDisk) {
		log.Warn("the disk does not read the journal: trying again", "for", readPatience, "err", err)
	}
	deadline := time.Now().Add(2 * readPatience) // recheckDisk has decided by then
	for errors.Is(err, errDisk) && time.Now().Before(deadline) && global.Wait(ctx, readRetry) {
		err = j.do(ctx, "open", nothing)
	}
	if err != nil {
		return nil, err
	}
	return j, nil
}

// CheckJournal returns an error that wraps global.ErrSchema if this program can't use the journal at a path,
// such as that of a later version. It changes nothing. It finds no fault with a journal that is missing or in
// use.
func CheckJournal(ctx context.Context, path string) error {
	if err := file.Journal().Check(ctx, path); err != nil {
		return fmt.Errorf("check %w %s: %w", ErrJournal, path, err)
	}
	return nil
}

func (j *Journal) open(ctx context.Context) error {
	db, err := file.Open(ctx, j.path, file.Journal(), "locking_mode(EXCLUSIVE)")
	if err != nil {
		return err
	}
	db.SetMaxOpenConns(1) // it has the lock
	// The first look at a killed process's log left this file. With an exclusive lock SQLite uses none.
	_ = os.Remove(j.path + "-shm")
	j.db = db
	return nil
}

// Close gives the file back. It waits for calls that are under way.
func (j *Journal) Close() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.closed = true
	if j.db == nil {
		return nil
	}
	return j.db.Close()
}

// explain names the action and the file, and says what helps.
func (j *Journal) explain(action string, err error) error {
	if err == nil {
		return nil
	}
	if file.HasCode(err, sqlite3.SQLITE_BUSY) {
		err = fmt.Errorf("%w, stop that one first: %w", global.ErrInUse, err)
	}
	if file.HasCode(err, sqlite3.SQLITE_ERROR) {
		err = fmt.Errorf("%w: a statement does not fit the file's tables (%w): "+
			"move the file away, and the node starts a new one with what its peers have", global.ErrSchema, err)
	}
	return fmt.Errorf("%s %w %s: %w", action, ErrJournal, j.path, err)
}
