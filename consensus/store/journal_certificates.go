package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store/internal/disk"
	"github.com/gossip-price/gossip-price/global/price"
)

// Term is the membership under which a certificate was accepted: whose signatures counted, and how many of
// them were needed.
type Term struct {
	Roster []signing.Address // none: an open network
	Quorum int
}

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
		Limit: callLimit,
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
		// Rule 4.11: for a pair and round the first certificate that a node has counts.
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

// DuePrices returns the certificates that were completed at or before a time and have prices Waiting, from
// the rounds below one (0: all rounds). The newest rounds come first, whole, until they have limit such
// prices. The certificates have no Rows, and may lack their observations.
//
// The time must be at most an hour before the present. A completion or a refusal that is dated later still
// comes from a clock that was ahead, and holds no price back.
func (j *Journal) DuePrices(
	ctx context.Context, before time.Time, below consensus.Round, limit int,
) (list []Kept, err error) {
	return j.selectDue(ctx, before, below, limit, pricesOnly)
}

// Due is DuePrices with the Rows of each certificate. They can be megabytes, so the writer does not call it.
func (j *Journal) Due(
	ctx context.Context, before time.Time, below consensus.Round, limit int,
) (list []Kept, err error) {
	return j.selectDue(ctx, before, below, limit, everything)
}

const selectDueSQL = recordsWhere + `waiting > 0 AND round < ?1 AND (
		due <= ?2
		OR round * 1000 <= ?2 AND (                -- a quorum signed the round, so its date is right
			completed > ?3 AND waiting > refused   -- completed in the future
			OR due > ?3 + ?4))                     -- refused in the future
	ORDER BY round DESC LIMIT ?5`

func (j *Journal) selectDue(
	ctx context.Context, before time.Time, below consensus.Round, limit int, want detail,
) ([]Kept, error) {
	if below == 0 {
		below = 1 << 62
	}
	future := before.Add(maxLead)
	return queryJournal(ctx, j, "read due prices of", func(ctx context.Context, tx *sql.Tx) ([]Kept, error) {
		records, err := j.selectRecords(ctx, tx, selectDueSQL,
			below, before.UnixMilli(), future.UnixMilli(), retryPeriod.Milliseconds(), limit+1)
		if err != nil {
			return nil, err
		}
		return j.loadCertificates(ctx, tx, firstRounds(records, limit), before, want)
	})
}

// firstRounds cuts records off after the round in which their waiting prices reach a limit.
func firstRounds(records []record, limit int) []record {
	prices := 0
	for i, r := range records {
		startsRound := i == 0 || r.round != records[i-1].round
		if startsRound && prices >= limit {
			return records[:i]
		}
		prices += r.waiting
	}
	return records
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
