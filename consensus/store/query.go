package store

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// Lister lists prices: a price store, or a node that is asked for them.
type Lister interface {
	// List returns rows, the newest rounds first, and in a round by pair. Of several rows for a pair and
	// round the first is the one that readers choose: the lower created_time, then the lower id (rule 8.6).
	List(ctx context.Context, q Query) (Page, error)
}

const (
	// MaxRows bounds the rows that one List returns.
	MaxRows = 1000
	// maxStatements bounds the statements of one List, which reads on where it finds junk.
	maxStatements = 10
)

// Query says which rows are asked for.
type Query struct {
	Network string
	Pair    price.Pair    // empty: of all pairs
	Since   time.Time     // rounds that start then or later; zero: all
	Until   time.Time     // rounds that start before; zero: all
	Step    time.Duration // only rounds that start at a multiple of it; needs Since; zero: all
	Created time.Time     // only rows that were stored then or later; zero: all
	Below   Cursor        // Next of the page before; empty: from the newest on
	Limit   int           // how many rows at most; below 1 or above MaxRows it is MaxRows
}

// Page is an answer to a Query.
type Page struct {
	Rows []consensus.Row
	Junk int    // entries of the table that were left out because they can't be read
	Next Cursor // for Query.Below; empty: there are no more
}

// Cursor is a place in a listing, as text that can stand in a URL.
type Cursor string

func (p *prices) Price(ctx context.Context, id signing.Digest) (*consensus.Row, error) {
	selected := columns.All()
	text := fmt.Sprintf("SELECT %s FROM prices WHERE id = $1", selectList(p, selected))
	var row *consensus.Row
	err := p.run(ctx, statement{text: text, arguments: []any{id.String()}}, func(values [][]byte) (err error) {
		row, err = selected.Decode(values)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read price: %w", err)
	}
	return row, nil
}

func (p *prices) List(ctx context.Context, q Query) (Page, error) {
	if q.Limit < 1 || q.Limit > MaxRows {
		q.Limit = MaxRows
	}
	var page Page
	entries := q.Limit
	for range maxStatements {
		if err := p.extendPage(ctx, &page, q, entries); err != nil {
			return Page{}, fmt.Errorf("list prices: %w", err)
		}
		if len(page.Rows) == q.Limit || page.Next == "" {
			break
		}
		// Junk has taken the place of rows, and there may be much more of it.
		q.Below = page.Next
		entries = MaxRows
	}
	return page, nil
}

// extendPage selects up to a number of entries, and adds them to a page until it is full.
// It leaves page.Next empty if the listing has ended.
func (p *prices) extendPage(ctx context.Context, page *Page, q Query, entries int) error {
	where, err := q.conditions()
	if err != nil {
		return err
	}
	selected := columns.All()
	text := fmt.Sprintf(`SELECT %s FROM prices WHERE %s
		ORDER BY round_time DESC, pair, created_time, id LIMIT %d`,
		selectList(p, selected), strings.Join(where.texts, " AND "), entries)
	page.Next = ""
	visited := 0
	return p.run(ctx, statement{text: text, arguments: where.arguments}, func(values [][]byte) error {
		if len(page.Rows) == q.Limit {
			return nil // the entry belongs to the next page
		}
		visited++
		row, err := selected.Decode(values)
		if err == nil {
			page.Rows = append(page.Rows, *row)
		} else {
			page.Junk++
		}
		if visited == entries || len(page.Rows) == q.Limit {
			page.Next = sortKeyOf(selected, values).cursor()
		}
		return nil
	})
}

// conditions returns the WHERE clause of a query.
func (q *Query) conditions() (whereClause, error) {
	var where whereClause
	if q.Created.IsZero() {
		where.add("network = #", q.Network)
	} else {
		// The expression keeps the planner off the indexes on network. That on created_time is far better.
		where.add("network || '' = #", q.Network)
		where.add("created_time >= #", timeText(q.Created))
	}
	if q.Pair != "" {
		where.add("pair = #", string(q.Pair))
	}
	since, until := boundRange(q.Since, q.Until)
	where.add("round_time >= # AND round_time < #", timeText(since), timeText(until))
	if q.Step > 0 {
		where.add("round_time IN (" + stepTimes(since, until, q.Step) + ")")
	}
	if q.Below != "" {
		last, err := q.Below.sortKey()
		if err != nil {
			return whereClause{}, fmt.Errorf("read cursor: %w: %w", global.ErrMalformed, err)
		}
		where.add("round_time <= #", last.round)
		where.add("(round_time < # OR pair > # OR (pair = # AND (created_time, id) > (#, #)))",
			last.round, last.pair, last.pair, last.created, last.id)
	}
	return where, nil
}

// boundRange returns both bounds of a range, even if it names none. They keep out rows with infinite times.
func boundRange(since, until time.Time) (boundSince, boundUntil time.Time) {
	if until.IsZero() {
		until = endOfTime
	}
	return later(since, time.Unix(0, 0)), until
}

var endOfTime = time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)

// stepTimes lists the first multiples of a step between two times for SQL: at least one, at most MaxRows.
func stepTimes(since, until time.Time, step time.Duration) string {
	seconds := max(1, int64(step/time.Second))
	roundedUp := (since.Unix() + seconds - 1) / seconds * seconds
	at := time.Unix(roundedUp, 0)
	var list []string
	for range MaxRows {
		list = append(list, "'"+timeText(at)+"'")
		at = at.Add(step)
		if !at.Before(until) {
			break
		}
	}
	return strings.Join(list, ", ")
}

// whereClause collects conditions that must all hold.
type whereClause struct {
	texts     []string
	arguments []any
}

// add adds a condition in which each # stands for the next of the values.
func (w *whereClause) add(condition string, values ...string) {
	for _, value := range values {
		w.arguments = append(w.arguments, value)
		condition = strings.Replace(condition, "#", "$"+strconv.Itoa(len(w.arguments)), 1)
	}
	w.texts = append(w.texts, condition)
}

// sortKey is the content of a Cursor. It holds the database's own text, because the entry may be junk.
type sortKey struct{ round, pair, created, id string }

func sortKeyOf(selected *columns.Set, values [][]byte) sortKey {
	return sortKey{
		round:   selected.Text(values, "round_time"),
		pair:    selected.Text(values, "pair"),
		created: selected.Text(values, "created_time"),
		id:      selected.Text(values, "id"),
	}
}

func (k sortKey) cursor() Cursor {
	text := jsonText([]string{k.round, k.pair, k.created, k.id})
	return Cursor(base64.RawURLEncoding.EncodeToString([]byte(text)))
}

func (c Cursor) sortKey() (sortKey, error) {
	text, err := base64.RawURLEncoding.DecodeString(string(c))
	if err != nil {
		return sortKey{}, err
	}
	var parts [4]string
	err = json.Unmarshal(text, &parts)
	return sortKey{round: parts[0], pair: parts[1], created: parts[2], id: parts[3]}, err
}
