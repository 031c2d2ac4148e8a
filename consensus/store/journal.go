package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file has the Journal and the way of a certificate into it. Its prices leave by outbox.go. The tables
// are defined in internal/file/journal.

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

// Term says whose signatures counted, and how many were needed, when a certificate was taken.
type Term struct {
	Roster []signing.Address // none: an open network
	Quorum int
}

// maxUnreturned bounds the certificates that earlier calls of Keep leave to a later one. Beyond it the oldest
// stay in the file without being returned.
const maxUnreturned = 4096

// Keep adds certificates, in one transaction. It returns them with Pairs cut down to those that are new,
// without those that bring nothing.
//
// If Keep gives up and its transaction commits later, the next Keep that succeeds returns those certificates,
// once, before its own. Repeat a failed call with the same list, or an empty one: that needs no further sync,
// so it succeeds even on a disk whose syncs all take too long.
func (j *Journal) Keep(
	ctx context.Context, term Term, list []*consensus.Certificate,
) (kept []*consensus.Certificate, err error) {
	term.Roster = slices.Clone(term.Roster) // the job may outlive this call
	return j.KeepByRound(ctx, func(consensus.Round) Term { return term }, list)
}

// KeepByRound is Keep for certificates of several terms. termOf may be called after KeepByRound has given up.
func (j *Journal) KeepByRound(
	ctx context.Context, termOf func(consensus.Round) Term, list []*consensus.Certificate,
) (kept []*consensus.Certificate, err error) {
	// The job may outlive this call.
	copies := make([]consensus.Certificate, len(list))
	for i, c := range list {
		copies[i] = *c
		copies[i].Pairs = slices.Clone(c.Pairs)
	}
	err = j.queue.Run(ctx, disk.Job{
		Limit: callLimit(),
		Work:  func() error { return j.commitCertificates(ctx, termOf, copies) },
		Collect: func() {
			kept = j.unreturned
			j.unreturned = nil
		},
	})
	return kept, j.explain("write certificates to", err)
}

// commitCertificates puts the certificates with new pairs on disk, and then appends them to j.unreturned.
func (j *Journal) commitCertificates(
	ctx context.Context, termOf func(consensus.Round) Term, list []consensus.Certificate,
) error {
	var added []*consensus.Certificate
	err := j.transactOrRepair(ctx, func(ctx context.Context, tx *sql.Tx) (err error) {
		added = nil
		for _, c := range list {
			c.Pairs, err = j.newPairs(ctx, tx, &c)
			if err != nil {
				return err
			}
			if len(c.Pairs) == 0 {
				continue
			}
			if err := j.insertCertificate(ctx, tx, termOf(c.Round), &c); err != nil {
				return err
			}
			j.cacheReport(c.Report)
			added = append(added, &c)
			j.queue.NoteProgress()
		}
		return nil
	})
	if err != nil {
		return err
	}
	excess := max(0, len(j.unreturned)-maxUnreturned)
	j.unreturned = slices.Concat(j.unreturned[excess:], added)
	return nil
}

const selectRoundSQL = recordsWhere + "round = ?"

// newPairs returns the pairs of a certificate that the journal lacks in its round.
func (j *Journal) newPairs(ctx context.Context, tx *sql.Tx, c *consensus.Certificate) ([]price.Pair, error) {
	earlier, err := j.selectRecords(ctx, tx, selectRoundSQL, c.Round)
	if err != nil {
		return nil, err
	}
	pairs := slices.Clone(c.Pairs)
	for _, r := range earlier {
		s, err := j.loadScope(ctx, tx, r)
		if err != nil {
			return nil, err
		}
		// "For a pair and round the first certificate that a node has counts"
		pairs = slices.DeleteFunc(pairs, func(pair price.Pair) bool {
			_, found := slices.BinarySearch(s.Pairs, pair)
			return found
		})
	}
	return pairs, nil
}

const (
	// insertRecordSQL adds nothing if the disk has lost the scope, because no query would find that record.
	insertRecordSQL = `INSERT INTO certificates (round, root, term, completed, waiting, refused, due, marks)
		SELECT ?1, ?2, number, ?3, ?4, 0, ?3, '{}' FROM terms WHERE number = ?5`
	// A report that has this number already belongs to no certificate: the disk has changed its number.
	insertReportSQL = "INSERT OR REPLACE INTO reports (number, report) VALUES (?, ?)"
)

// insertCertificate adds a certificate with all its prices waiting.
func (j *Journal) insertCertificate(
	ctx context.Context, tx *sql.Tx, term Term, c *consensus.Certificate,
) error {
	report, err := c.Encode()
	if err != nil {
		return err
	}
	scopeNumber, err := j.insertScope(ctx, tx, scope{Term: term, Pairs: c.Pairs})
	if err != nil {
		return err
	}
	result, err := j.exec(ctx, tx, insertRecordSQL,
		c.Round, c.Root[:], c.Completed.UnixMilli(), len(c.Pairs), scopeNumber)
	if err != nil {
		return err
	}
	if added, _ := result.RowsAffected(); added == 0 { // SQLite always counts them
		return fmt.Errorf("%w: term %d is missing", errDamaged, scopeNumber)
	}
	number, err := result.LastInsertId()
	if err != nil {
		return err
	}
	j.compressed = j.encoder.EncodeAll(report, j.compressed[:0])
	_, err = j.exec(ctx, tx, insertReportSQL, number, j.compressed)
	return err
}

// maxRecent bounds the reports in memory. A report with 1,000 prices takes about 200 KB.
const maxRecent = 100

// cacheReport keeps a report in memory, without its observations. The writer soon asks for each report, and
// computing the answers again would take most of its time.
func (j *Journal) cacheReport(report *consensus.Report) {
	cached := *report
	cached.Observations = nil
	j.recent.Add(report.Root, &cached)
}
