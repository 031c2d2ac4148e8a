package store

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
)

// These limit how much one Prune transaction deletes, because it blocks KeepByRound.
const (
	pruneCertificates = 500
	pruneMarkBytes    = 16 << 20 // marks are large if they include rows from other certificates
)

// Prune deletes the certificates from rounds earlier than before, except those with pending prices. It works
// in small transactions, so other calls can run in between.
func (j *Journal) Prune(ctx context.Context, before consensus.Round) error {
	step := func(t *transaction) (more bool) {
		if t.deleteOldest(before) || t.deleteShelved(before) {
			return true
		}
		t.deleteUnusedScopes()
		return false
	}
	for {
		if more, err := queryJournal(ctx, j, bulkLimit, "prune", step); !more {
			return err
		}
	}
}

// deleteOldest is one step of Prune. It reports whether it stopped at its limit.
func (t *transaction) deleteOldest(before consensus.Round) (more bool) {
	const oldest = "round < ? AND waiting = 0 ORDER BY round LIMIT ?"
	// octet_length does not load the text.
	const query = `SELECT coalesce(max(size), 1)
		FROM (SELECT octet_length(marks) AS size FROM certificates WHERE ` + oldest + ")"
	var largest int64
	t.scan([]any{&largest}, query, before, pruneCertificates)
	limit := min(pruneCertificates, 1+pruneMarkBytes/max(1, largest))
	return t.deleteCertificates(oldest, before, limit) == limit
}

// deleteCertificates deletes the certificates that match condition, along with their reports, and returns how
// many it deleted.
func (t *transaction) deleteCertificates(condition string, arguments ...any) int64 {
	where := "WHERE number IN (SELECT number FROM certificates WHERE " + condition + ")"
	t.exec("DELETE FROM reports "+where, arguments...)
	deleted, _ := t.exec("DELETE FROM certificates "+where, arguments...)
	return deleted
}

// deleteUnusedScopes deletes the scopes that no certificate refers to. That requires a scan of all
// certificates, so it only runs once the number of scopes has grown by a quarter.
func (t *transaction) deleteUnusedScopes() {
	const countScopes = "SELECT count(*) FROM terms"
	var count int
	t.scan([]any{&count}, countScopes)
	if count <= max(spareScopes, t.usedScopes+t.usedScopes/4) {
		return
	}
	t.scopes.removeAll() // SQLite reuses the numbers of deleted rows
	t.exec("DELETE FROM terms WHERE number NOT IN (SELECT term FROM certificates)")
	t.scan([]any{&t.usedScopes}, countScopes)
}

// The shelf holds certificates that don't meet their quorum under the current roster. They are kept rather
// than deleted because the roster file may be wrong.

// shelfPage is the maximum number of certificates that one call to Shelved returns.
const shelfPage = 32

// Shelve moves certificates to the shelf in one transaction. Their prices stop being pending, and KeepByRound
// accepts other certificates for the same pairs and rounds. Prune treats them as belonging to the round now.
func (j *Journal) Shelve(ctx context.Context, now consensus.Round, roots []signing.Digest) error {
	const copyToShelf = `INSERT OR REPLACE INTO shelf (root, since, completed, report)
		SELECT root, ?, completed, report FROM certificates JOIN reports USING (number) WHERE root = ?`
	roots = slices.Clone(roots) // the transaction may outlive this call
	return j.call(ctx, callLimit, "shelve certificates in", func(t *transaction) {
		for _, root := range roots {
			t.exec(copyToShelf, now, root[:])
			t.deleteCertificates("root = ?", root[:])
		}
		t.pending.removeAll() // SQLite reuses the numbers of deleted rows
	})
}

// ShelfPage is one page of shelved certificates.
type ShelfPage struct {
	Certificates []*consensus.Certificate // with all pairs of their reports; corrupt ones are skipped
	Next         int64                    // pass to Shelved for the next page; 0 at the end
}

// Shelved returns a page of shelved certificates. Pass 0 for the first page.
func (j *Journal) Shelved(ctx context.Context, from int64) (ShelfPage, error) {
	const query = "SELECT number, completed, report FROM shelf WHERE number >= ? ORDER BY number LIMIT ?"
	return queryJournal(ctx, j, callLimit, "read shelf from", func(t *transaction) (page ShelfPage) {
		var number, completed int64
		var compressed []byte
		t.each([]any{&number, &completed, &compressed}, func() {
			page.Next = number + 1
			report, err := t.decoder.DecodeAll(compressed, nil) // verifies a checksum
			if err != nil {
				return
			}
			if c, err := consensus.ReadCertificate(t.domain, report); err == nil {
				c.Completed = time.UnixMilli(completed).UTC()
				page.Certificates = append(page.Certificates, c)
			}
		}, query, from, shelfPage)
		return page
	})
}

// deleteShelved is one step of Prune. It reports whether it stopped at its limit.
func (t *transaction) deleteShelved(before consensus.Round) (more bool) {
	const statement = "DELETE FROM shelf WHERE number IN (SELECT number FROM shelf WHERE since < ? LIMIT ?)"
	deleted, _ := t.exec(statement, before, pruneCertificates)
	return deleted == pruneCertificates
}
