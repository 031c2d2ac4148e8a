package store

import (
	"context"
	"database/sql"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// Entry is a certificate without its content. Entries share Term and Pairs, so these must not be changed.
type Entry struct {
	Round consensus.Round
	Root  signing.Digest
	Term  *Term
	Pairs []price.Pair // for which it counts, ascending
}

// Kept is a certificate of the journal, and how far its prices have come.
type Kept struct {
	*consensus.Certificate // its Pairs are those for which it counts

	Term    Term
	Stored  []price.Pair                  // this node has seen or made a row for these pairs
	Rows    map[price.Pair]*consensus.Row // the stored rows that come from other certificates
	Waiting []price.Pair                  // not stored, and not refused by the store in the last hour
}

const selectRangeSQL = recordsWhere + "round BETWEEN ? AND ? ORDER BY round, certificates.number"

// Index lists the certificates of some rounds, the last one included, the oldest first.
func (j *Journal) Index(ctx context.Context, from, until consensus.Round) (list []Entry, err error) {
	return queryJournal(ctx, j, "list certificates of", func(ctx context.Context, tx *sql.Tx) ([]Entry, error) {
		records, err := j.selectRecords(ctx, tx, selectRangeSQL, from, until)
		if err != nil {
			return nil, err
		}
		var entries []Entry
		for _, r := range records {
			s, err := j.loadScope(ctx, tx, r)
			if err != nil {
				return nil, err
			}
			entries = append(entries, Entry{Round: r.round, Root: r.root, Term: &s.Term, Pairs: s.Pairs})
		}
		return entries, nil
	})
}

// Reports returns the encoded wire.Report of each root, in the order of the roots, as far as they fit into a
// message of limit bytes. It skips reports that it lacks.
func (j *Journal) Reports(
	ctx context.Context, roots []signing.Digest, limit int,
) (reports [][]byte, err error) {
	const frame = 6 // tag and length of a field
	const ofRoot = "number = (SELECT number FROM certificates WHERE root = ? LIMIT 1)"
	roots = slices.Clone(roots) // the transaction may outlive this call
	return queryJournal(ctx, j, "read reports of", func(ctx context.Context, tx *sql.Tx) ([][]byte, error) {
		var found [][]byte
		size := 0
		for _, root := range roots {
			report, err := j.loadEncodedReport(ctx, tx, ofRoot, root[:])
			if err != nil {
				return nil, err
			}
			size += frame + len(report)
			if size > limit {
				break
			}
			if len(report) > 0 {
				found = append(found, report)
			}
		}
		return found, nil
	})
}

// Certificates returns the certificates of some rounds, the last one included, the newest first, at most
// limit. It decodes their reports and rows, so it costs far more than Index.
func (j *Journal) Certificates(
	ctx context.Context, from, until consensus.Round, limit int,
) (list []Kept, err error) {
	return queryJournal(ctx, j, "read certificates of", func(ctx context.Context, tx *sql.Tx) ([]Kept, error) {
		records, err := j.selectRecords(ctx, tx,
			recordsWhere+"round BETWEEN ? AND ? ORDER BY round DESC LIMIT ?", from, until, limit)
		if err != nil {
			return nil, err
		}
		return j.loadCertificates(ctx, tx, records, time.Now(), everything)
	})
}

// record has the small columns of a line of the table certificates. Scope, report and marks can be large, so
// each is loaded only where it is needed.
type record struct {
	number      int64
	round       consensus.Round
	root        signing.Digest
	scopeNumber int64
	completed   time.Time
	waiting     int // prices that are not known to be stored
	refused     int // waiting prices that the store refused
}

// recordsWhere begins every query for records. It leaves out those whose scope the disk has lost.
const recordsWhere = `SELECT certificates.number, round, root, certificates.term, completed, waiting, refused
	FROM certificates JOIN terms ON terms.number = certificates.term WHERE `

// selectRecords runs a query that begins with recordsWhere.
func (j *Journal) selectRecords(
	ctx context.Context, tx *sql.Tx, query string, arguments ...any,
) (list []record, err error) {
	rows, err := j.query(ctx, tx, query, arguments...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, rows.Close()) }()
	for rows.Next() {
		j.queue.NoteProgress()
		var r record
		var root sql.RawBytes
		var completed int64
		err := rows.Scan(&r.number, &r.round, &root, &r.scopeNumber, &completed, &r.waiting, &r.refused)
		if err != nil {
			return nil, err
		}
		copy(r.root[:], root)
		r.completed = time.UnixMilli(completed).UTC()
		list = append(list, r)
	}
	return list, rows.Err()
}

// detail says how much of a certificate to load.
type detail int

const (
	everything detail = iota
	pricesOnly        // no Rows, and perhaps no observations
)

// loadCertificates returns the certificates of some records, with the prices that are Waiting at a time. It
// deletes damaged certificates, so that the node fetches them again.
func (j *Journal) loadCertificates(
	ctx context.Context, tx *sql.Tx, records []record, at time.Time, want detail,
) ([]Kept, error) {
	list := make([]Kept, 0, len(records))
	for _, r := range records {
		k, intact, err := j.loadCertificate(ctx, tx, r, at, want)
		if err != nil {
			return nil, err
		}
		if intact {
			list = append(list, k)
			continue
		}
		if _, err := deleteCertificates(ctx, tx, "number = ?", r.number); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (j *Journal) loadCertificate(
	ctx context.Context, tx *sql.Tx, r record, at time.Time, want detail,
) (k Kept, intact bool, err error) {
	s, err := j.loadScope(ctx, tx, r)
	if err != nil {
		return Kept{}, false, err
	}
	report, err := j.loadReport(ctx, tx, r, want)
	if err != nil || report == nil || !s.fits(report) {
		return Kept{}, false, err
	}
	waiting, err := j.loadWaiting(ctx, tx, r)
	if err != nil {
		return Kept{}, false, err
	}
	rows := map[price.Pair]*consensus.Row{}
	if want == everything {
		rows, err = loadMarkedRows(ctx, tx, r, s.Pairs)
		if err != nil {
			return Kept{}, false, err
		}
	}
	return Kept{
		Certificate: &consensus.Certificate{Report: report, Pairs: s.Pairs, Completed: r.completed},
		Term:        s.Term,
		Stored:      waiting.storedOf(s.Pairs),
		Rows:        rows,
		Waiting:     waiting.dueAt(at),
	}, true, nil
}

// loadReport returns the report of a record, or nil if it is missing or damaged.
func (j *Journal) loadReport(
	ctx context.Context, tx *sql.Tx, r record, want detail,
) (*consensus.Report, error) {
	if report, found := j.recent.Get(r.root); found && want == pricesOnly {
		return report, nil
	}
	data, err := j.loadEncodedReport(ctx, tx, "number = ?", r.number)
	if err != nil {
		return nil, err
	}
	c, err := consensus.ReadCertificate(j.domain, data)
	if err != nil || c.Root != r.root || c.Round != r.round {
		return nil, nil //nolint:nilerr // the damage is to this report, not to the file
	}
	return c.Report, nil
}

// loadEncodedReport returns the report that meets a condition, or nothing if it is missing or damaged.
func (j *Journal) loadEncodedReport(
	ctx context.Context, tx *sql.Tx, condition string, argument any,
) ([]byte, error) {
	var compressed []byte
	err := tx.QueryRowContext(ctx, "SELECT report FROM reports WHERE "+condition, argument).Scan(&compressed)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	j.queue.NoteProgress()
	report, err := j.decoder.DecodeAll(compressed, nil) // verifies a checksum
	if err != nil {
		return nil, nil //nolint:nilerr // the damage is to this report, not to the file
	}
	return report, nil
}
