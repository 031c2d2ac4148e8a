package store

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"sync"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/klauspost/compress/zstd"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// ErrJournal is wrapped by all errors of a Journal.
var ErrJournal = errors.New("journal")

// Journal is what a node keeps for itself: the certificates that it has, which of their prices wait for the price
// store, and the peers that it knows. It is safe for concurrent use; calls take turns. Every call that changes
// something is on disk, synced, when it returns. The file may be lost: peers give what they have.
type Journal struct {
	path    string
	log     *slog.Logger
	domain  signing.Domain
	encoder *zstd.Encoder
	decoder *zstd.Decoder
	recent  *lru.Cache[signing.Digest, *consensus.Report] // the last reports; at most maxRecent
	readAll func(path string) error                       // tests replace it by a disk that fails

	mu     sync.Mutex           // held through each transaction; guards what follows
	closed bool                 // by Close
	db     *sql.DB              // nil while the file can't be opened
	fault  time.Time            // when the disk failed to read the file; zero: no fault waits for recheckDisk
	terms  map[string]*keptTerm // by their text in the file; at most maxTerms
}

// Term says whose signatures counted, and how many were needed, when a certificate was taken.
type Term struct {
	Roster []signing.Address // none: an open network
	Quorum int
}

// Entry is a certificate without its content.
type Entry struct {
	Round consensus.Round
	Root  signing.Digest
	Term  *Term
	Pairs []price.Pair // for which it counts
}

// Kept is a certificate of the journal.
type Kept struct {
	*consensus.Certificate // its Pairs are those for which it counts
	Term                   Term
	Stored                 []price.Pair                  // this node has seen or made a row for them
	Rows                   map[price.Pair]*consensus.Row // of Stored: the store has this row, of another certificate
	Waiting                []price.Pair                  // the others, but for those that the store refused lately
}

// do runs f in one transaction, which an error rolls back. f may run several times. The context can't stop it
// once it has begun: that would close the connection, and release the lock.
func (j *Journal) do(ctx context.Context, action string, f func(context.Context, *sql.Tx) error) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.closed {
		return j.explain(action, fs.ErrClosed)
	}
	err := ctx.Err()
	if err == nil {
		err = j.tryOrReplace(ctx, f)
	}
	return j.explain(action, err)
}

func (j *Journal) try(ctx context.Context, f func(context.Context, *sql.Tx) error) error {
	ctx = context.WithoutCancel(ctx)
	if j.db == nil {
		if err := j.open(ctx); err != nil {
			return err
		}
	}
	tx, err := j.db.BeginTx(ctx, nil)
	if err != nil {
		return err
	}
	if err = f(ctx, tx); err == nil {
		err = tx.Commit()
	}
	if err != nil {
		_ = tx.Rollback()
	}
	return j.diagnose(ctx, err)
}

// Keep adds certificates, in one transaction. "For a pair and round the first certificate that a node has counts": it
// returns them with Pairs cut down to those that are new, without those that bring nothing.
func (j *Journal) Keep(
	ctx context.Context, term Term, list []*consensus.Certificate,
) (kept []*consensus.Certificate, err error) {
	err = j.do(ctx, "write certificates to", func(ctx context.Context, tx *sql.Tx) error {
		kept = nil
		for _, c := range list {
			heads, err := j.heads(ctx, tx, "WHERE round = ?", c.Round)
			if err != nil {
				return err
			}
			pairs := c.Pairs
			for _, h := range heads {
				pairs = slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool {
					_, has := slices.BinarySearch(h.Pairs, pair)
					return has
				})
			}
			if len(pairs) == 0 {
				continue
			}
			c = &consensus.Certificate{Report: c.Report, Pairs: pairs, Completed: c.Completed}
			if err := j.insert(ctx, tx, keptTerm{term, pairs}, c); err != nil {
				return err
			}
			kept = append(kept, c)
		}
		return nil
	})
	return kept, err
}

func (j *Journal) insert(ctx context.Context, tx *sql.Tx, term keptTerm, c *consensus.Certificate) error {
	report, err := c.Encode()
	if err != nil {
		return err
	}
	var number int64
	err = tx.QueryRowContext(ctx, `INSERT INTO terms (term) VALUES (?) ON CONFLICT DO UPDATE SET term = term
		RETURNING number`, jsonText(term)).Scan(&number)
	if err != nil {
		return err
	}
	completed := c.Completed.UnixMilli()
	err = tx.QueryRowContext(ctx, `INSERT INTO certificates (round, root, term, completed, waiting, refused, due, marks)
		VALUES (?, ?, ?, ?, ?, 0, ?, '{}') RETURNING number`,
		c.Round, c.Root[:], number, completed, len(c.Pairs), completed).Scan(&number)
	if err != nil {
		return err
	}
	j.remember(c.Report)
	// A report that has this number already belongs to no certificate: the disk has changed its number.
	_, err = tx.ExecContext(ctx, "INSERT OR REPLACE INTO reports (number, report) VALUES (?, ?)",
		number, j.encoder.EncodeAll(report, nil))
	return err
}

// Index returns what the journal has of some rounds, the last one included, the oldest first.
func (j *Journal) Index(ctx context.Context, from, until consensus.Round) (list []Entry, err error) {
	err = j.do(ctx, "list certificates of", func(ctx context.Context, tx *sql.Tx) error {
		list = nil
		heads, err := j.heads(ctx, tx, "WHERE round BETWEEN ? AND ? ORDER BY round, certificates.number", from, until)
		for _, h := range heads {
			list = append(list, Entry{h.round, h.root, &h.Term, h.Pairs})
		}
		return err
	})
	return list, err
}

// Certificates returns the certificates of some rounds, the last one included, the newest first, at most limit.
func (j *Journal) Certificates(ctx context.Context, from, until consensus.Round, limit int) (list []Kept, err error) {
	err = j.do(ctx, "read certificates of", func(ctx context.Context, tx *sql.Tx) error {
		heads, err := j.heads(ctx, tx, "WHERE round BETWEEN ? AND ? ORDER BY round DESC LIMIT ?", from, until, limit)
		if err == nil {
			list, err = j.read(ctx, tx, heads, time.Now(), false)
		}
		return err
	})
	return list, err
}

// Reports returns the encoded wire.Report of these roots, in their order, as far as they take at most limit bytes
// together.
func (j *Journal) Reports(ctx context.Context, roots []signing.Digest, limit int) (reports [][]byte, err error) {
	err = j.do(ctx, "read reports of", func(ctx context.Context, tx *sql.Tx) error {
		reports = nil
		room := limit
		for _, root := range roots {
			report, err := j.report(ctx, tx, "(SELECT number FROM certificates WHERE root = ? LIMIT 1)", root[:])
			const frame = 6 // tag and length of a field
			if room -= frame + len(report); err != nil || room < 0 {
				return err
			}
			if len(report) > 0 {
				reports = append(reports, report)
			}
		}
		return nil
	})
	return reports, err
}

// report returns an encoded report: nothing if it is gone, or damaged on the disk.
func (j *Journal) report(ctx context.Context, tx *sql.Tx, number string, argument any) ([]byte, error) {
	var data []byte
	err := tx.QueryRowContext(ctx, "SELECT report FROM reports WHERE number = "+number, argument).Scan(&data)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	if data, err = j.decoder.DecodeAll(data, nil); err != nil { // it has a checksum
		return nil, nil //nolint:nilerr // the caller that needs the content forgets it
	}
	return data, nil
}

// keptTerm is a Term with the pairs for which a certificate counts. Few certificates differ in it.
type keptTerm struct {
	Term
	Pairs []price.Pair // ascending
}

// lostQuorum stands for a quorum that is missing in the file: this program always writes one.
const lostQuorum = -1

// maxTerms bounds the terms in memory, the earlier ones, and those in the file that no certificate has any more.
const maxTerms = 100

// parseTerm returns the term that a text of the file stands for. Certificates with the same text share it.
func (j *Journal) parseTerm(text []byte) (*keptTerm, error) {
	if known := j.terms[string(text)]; known != nil {
		return known, nil
	}
	term := &keptTerm{Term: Term{Quorum: lostQuorum}}
	if err := parse(text, term); err != nil {
		return nil, err
	}
	if j.terms == nil || len(j.terms) >= maxTerms {
		j.terms = map[string]*keptTerm{}
	}
	j.terms[string(text)] = term
	return term, nil
}

// head is a certificate without its report.
type head struct {
	*keptTerm
	number    int64
	round     consensus.Round
	root      signing.Digest
	completed time.Time
	waiting   int
	marks     map[price.Pair]mark
}

func (j *Journal) heads(ctx context.Context, tx *sql.Tx, where string, arguments ...any) (list []head, err error) {
	rows, err := tx.QueryContext(ctx, `SELECT certificates.number, round, root, completed, waiting, marks, terms.term
		FROM certificates JOIN terms ON terms.number = certificates.term `+where, arguments...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		var h head
		var root, marks, term sql.RawBytes
		var completed int64
		if err := rows.Scan(&h.number, &h.round, &root, &completed, &h.waiting, &marks, &term); err != nil {
			return nil, err
		}
		h.keptTerm, err = j.parseTerm(term)
		if err != nil {
			return nil, err
		}
		if err := parse(marks, &h.marks); err != nil {
			return nil, err
		}
		copy(h.root[:], root)
		h.completed = time.UnixMilli(completed).UTC()
		list = append(list, h)
	}
	return list, rows.Err()
}

// read returns the certificates of some heads. It deletes those that were damaged on the disk: a peer gives them again.
// With lean, certificates may lack their observations.
func (j *Journal) read(ctx context.Context, tx *sql.Tx, heads []head, now time.Time, lean bool) ([]Kept, error) {
	list := make([]Kept, 0, len(heads))
	for _, h := range heads {
		report, _ := j.recent.Get(h.root)
		if report == nil || !lean {
			data, err := j.report(ctx, tx, "?", h.number)
			if err != nil {
				return nil, err
			}
			report = nil
			if c, err := consensus.ReadCertificate(j.domain, data); err == nil && c.Root == h.root && c.Round == h.round {
				report = c.Report
			}
		}
		if k, whole := h.kept(report, now); whole {
			list = append(list, k)
		} else if _, err := forget(ctx, tx, "number = ?", h.number); err != nil {
			return nil, err
		}
	}
	return list, nil
}

// kept returns the certificate of a head, or false if it has lost something on the disk.
func (h *head) kept(report *consensus.Report, now time.Time) (k Kept, whole bool) {
	if len(h.Pairs) == 0 || h.Quorum == lostQuorum {
		return Kept{}, false
	}
	k = Kept{
		Certificate: &consensus.Certificate{Report: report, Pairs: h.Pairs, Completed: h.completed},
		Term:        h.Term, Rows: map[price.Pair]*consensus.Row{},
	}
	for _, pair := range h.Pairs {
		if report == nil || report.Answer(pair) == nil {
			return Kept{}, false
		}
		m, marked := h.marks[pair]
		if m.Row != nil {
			k.Rows[pair] = m.Row
		}
		if h.waiting == 0 || (marked && m.Reason == "") {
			k.Stored = append(k.Stored, pair)
		} else if !m.Retry.After(now) {
			k.Waiting = append(k.Waiting, pair)
		}
	}
	return k, true
}

// forget deletes certificates and returns how many.
func forget(ctx context.Context, tx *sql.Tx, which string, arguments ...any) (gone int64, err error) {
	for _, table := range []string{"reports", "certificates"} {
		result, err := tx.ExecContext(ctx,
			"DELETE FROM "+table+" WHERE number IN (SELECT number FROM certificates WHERE "+which+")", arguments...)
		if err != nil {
			return 0, err
		}
		if gone, err = result.RowsAffected(); err != nil {
			return 0, err
		}
	}
	return gone, nil
}

// maxRecent bounds the reports that are remembered. One with 1,000 prices takes about 200 KB.
const maxRecent = 100

// remember keeps a report in memory, without its observations. The writer soon asks for each report, and computing the
// answers again would take most of its time.
func (j *Journal) remember(report *consensus.Report) {
	lean := *report
	lean.Observations = nil
	j.recent.Add(report.Root, &lean)
}

// parse reads JSON that this package wrote.
func parse(text []byte, value any) error {
	if err := json.Unmarshal(text, value); err != nil {
		return fmt.Errorf("%w: %w", errDamaged, err)
	}
	return nil
}
