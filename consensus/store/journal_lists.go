package store

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// listPage limits the certificates that one transaction reads for the calls in this file. They can cover the whole
// journal, at a peer's request too, and writes must be able to run in between.
const listPage = 256

// These queries return a page of the rounds ?1 through ?2. It follows the record with round ?3, number ?4 and scope ?5.
const (
	selectRangeSQL = recordsWhere + `round BETWEEN max(?1, ?3) AND ?2 AND (round > ?3 OR certificates.number > ?4)
		ORDER BY round, certificates.number LIMIT ?6`
	selectLastOfScopesSQL = `SELECT c.number, round, root, c.term, completed, waiting, refused
		FROM terms CROSS JOIN certificates c ON c.number = (
			SELECT number FROM certificates INDEXED BY certificates_term
			WHERE term = terms.number AND round BETWEEN ?1 AND ?2 ORDER BY round DESC LIMIT 1)
		WHERE terms.number > ?5 ORDER BY terms.number LIMIT ?6`
)

// Index lists the certificates of the rounds from through until (inclusive), oldest first. It may miss certificates
// that are added meanwhile.
func (j *Journal) Index(ctx context.Context, from, until consensus.Round) (list []Entry, err error) {
	return j.listEntries(ctx, selectRangeSQL, from, until)
}

// LastOfEachScope is like Index, but has no particular order, and may omit all but the last certificate for each
// combination of Term and Pairs. Its cost depends on the number of combinations in the journal.
func (j *Journal) LastOfEachScope(ctx context.Context, from, until consensus.Round) (list []Entry, err error) {
	list, err = j.listEntries(ctx, selectLastOfScopesSQL, from, until)
	if errors.Is(err, global.ErrSchema) { // a full disk postpones the migration that adds the index
		return j.Index(ctx, from, until)
	}
	return list, err
}

func (j *Journal) listEntries(ctx context.Context, query string, from, until consensus.Round) ([]Entry, error) {
	type page struct {
		entries []Entry
		last    record
	}
	var all []Entry
	after := record{round: from, number: math.MinInt64}
	for {
		p, err := queryJournal(ctx, j, callLimit, "list certificates in", func(t *transaction) (p page) {
			for _, r := range t.selectRecords(query, from, until, after.round, after.number, after.scopeNumber, listPage) {
				s := t.loadScope(r)
				p.entries = append(p.entries, Entry{Round: r.round, Root: r.root, Term: &s.Term, Pairs: s.Pairs})
				p.last = r
			}
			return p
		})
		if err != nil {
			return nil, err
		}
		all = append(all, p.entries...)
		if len(p.entries) < listPage {
			return all, nil
		}
		after = p.last
	}
}

// Reports returns the encoded wire.Report for each root, in order, stopping before they would exceed a
// message of limit bytes. Unknown roots are skipped.
func (j *Journal) Reports(ctx context.Context, roots []signing.Digest, limit int) (reports [][]byte, err error) {
	const frame = 6 // protobuf tag and length prefix
	const byRoot = "number = (SELECT number FROM certificates WHERE root = ? LIMIT 1)"
	type page struct {
		reports [][]byte
		room    int // bytes left of limit
	}
	roots = slices.Clone(roots) // the transaction may outlive this call
	for some := range slices.Chunk(roots, listPage) {
		p, err := queryJournal(ctx, j, callLimit, "read reports from", func(t *transaction) page {
			p := page{room: limit}
			for _, root := range some {
				report := t.loadEncodedReport(byRoot, root[:])
				p.room -= frame + len(report)
				if p.room < 0 {
					break
				}
				if len(report) > 0 {
					p.reports = append(p.reports, report)
				}
			}
			return p
		})
		if err != nil {
			return nil, err
		}
		reports = append(reports, p.reports...)
		if limit = p.room; limit < 0 {
			break
		}
	}
	return reports, nil
}
