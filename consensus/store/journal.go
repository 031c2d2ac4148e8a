package store

import (
	"context"
	"database/sql"
	"encoding/json"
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
	mu         sync.Mutex // held through each transaction; tests lock it to make the journal hang
	db         *sql.DB    // nil while the file can't be opened
	fault      time.Time  // when the disk failed to read the file; zero: no fault waits for recheckDisk
	encoder    *zstd.Encoder
	decoder    *zstd.Decoder
	unreturned []*consensus.Certificate // on disk, but not yet returned by Keep; see maxUnreturned

	recent *lru.Cache[signing.Digest, *consensus.Report] // the last reports; at most maxRecent
	terms  map[string]*keptTerm                          // by their text in the file; at most maxTerms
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
	// The job may outlive this call.
	term.Roster = slices.Clone(term.Roster)
	copies := make([]consensus.Certificate, len(list))
	for i, c := range list {
		copies[i] = *c
		copies[i].Pairs = slices.Clone(c.Pairs)
	}
	err = j.queue.Run(ctx, disk.Job{
		Limit: callLimit(),
		Work:  func() error { return j.commitCertificates(ctx, term, copies) },
		Collect: func() {
			kept = j.unreturned
			j.unreturned = nil
		},
	})
	return kept, j.explain("write certificates to", err)
}

// commitCertificates puts the certificates with new pairs on disk, and then appends them to j.unreturned.
func (j *Journal) commitCertificates(ctx context.Context, term Term, list []consensus.Certificate) error {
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
			if err := j.insert(ctx, tx, keptTerm{term, c.Pairs}, &c); err != nil {
				return err
			}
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

// newPairs returns the pairs of a certificate that the journal lacks in its round.
func (j *Journal) newPairs(ctx context.Context, tx *sql.Tx, c *consensus.Certificate) ([]price.Pair, error) {
	earlier, err := j.heads(ctx, tx, "WHERE round = ?", c.Round)
	if err != nil {
		return nil, err
	}
	pairs := slices.Clone(c.Pairs)
	for _, r := range earlier {
		// "For a pair and round the first certificate that a node has counts"
		pairs = slices.DeleteFunc(pairs, func(pair price.Pair) bool {
			_, found := slices.BinarySearch(r.Pairs, pair)
			return found
		})
	}
	return pairs, nil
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
func (j *Journal) Index(ctx context.Context, from, until consensus.Round) ([]Entry, error) {
	var list []Entry
	err := j.call(ctx, "list certificates of", func(ctx context.Context, tx *sql.Tx) error {
		list = nil
		heads, err := j.heads(ctx, tx, "WHERE round BETWEEN ? AND ? ORDER BY round, certificates.number", from, until)
		for _, h := range heads {
			list = append(list, Entry{h.round, h.root, &h.Term, h.Pairs})
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// Certificates returns the certificates of some rounds, the last one included, the newest first, at most limit.
func (j *Journal) Certificates(ctx context.Context, from, until consensus.Round, limit int) ([]Kept, error) {
	var list []Kept
	err := j.call(ctx, "read certificates of", func(ctx context.Context, tx *sql.Tx) error {
		heads, err := j.heads(ctx, tx, "WHERE round BETWEEN ? AND ? ORDER BY round DESC LIMIT ?", from, until, limit)
		if err == nil {
			list, err = j.read(ctx, tx, heads, time.Now(), false)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return list, nil
}

// Reports returns the encoded wire.Report of these roots, in their order, as far as they take at most limit bytes
// together.
func (j *Journal) Reports(ctx context.Context, roots []signing.Digest, limit int) ([][]byte, error) {
	roots = slices.Clone(roots)
	var reports [][]byte
	err := j.call(ctx, "read reports of", func(ctx context.Context, tx *sql.Tx) error {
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
	if err != nil {
		return nil, err
	}
	return reports, nil
}

// report returns an encoded report: nothing if it is gone, or damaged on the disk.
func (j *Journal) report(ctx context.Context, tx *sql.Tx, number string, argument any) ([]byte, error) {
	var data []byte
	err := tx.QueryRowContext(ctx, "SELECT report FROM reports WHERE number = "+number, argument).Scan(&data)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return nil, err
	}
	j.queue.NoteProgress()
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
		j.queue.NoteProgress()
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
		} else if !m.Retry.After(now) || m.Retry.Sub(now) > maxLead+retryPeriod {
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
