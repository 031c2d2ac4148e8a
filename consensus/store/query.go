package store

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
)

// condition makes the condition of a query, with arguments that are all text.
func (q *Query) condition() (where string, arguments []any, err error) {
	var all []string
	add := func(condition string, values ...string) {
		for _, value := range values {
			arguments = append(arguments, value)
			condition = strings.Replace(condition, "#", "$"+strconv.Itoa(len(arguments)), 1)
		}
		all = append(all, condition)
	}
	if q.Created.IsZero() {
		add("network = #", q.Network)
	} else {
		add("network || '' = #", q.Network) // without an index: that on created_time is the one to take
	}
	if q.Pair != "" {
		add("pair = #", string(q.Pair))
	}
	// The bounds leave out infinite times.
	since, until := q.Since, q.Until
	if since.Before(time.Unix(0, 0)) {
		since = time.Unix(0, 0)
	}
	if until.IsZero() {
		until = time.Date(9999, time.December, 31, 0, 0, 0, 0, time.UTC)
	}
	add("round_time >= # AND round_time < #", timeText(since), timeText(until))
	if q.Step > 0 {
		add("round_time IN (" + steps(since, until, q.Step) + ")")
	}
	if !q.Created.IsZero() {
		add("created_time >= #", timeText(q.Created))
	}
	if q.Below != "" {
		var place [4]string
		text, err := base64.RawURLEncoding.DecodeString(string(q.Below))
		if err == nil {
			err = json.Unmarshal(text, &place)
		}
		if err != nil {
			return "", nil, fmt.Errorf("read cursor: %w: %w", global.ErrMalformed, err)
		}
		round, pair := place[0], place[1]
		add("round_time <= # AND (round_time < # OR pair > # OR (pair = # AND (created_time, id) > (#, #)))",
			round, round, pair, pair, place[2], place[3])
	}
	return strings.Join(all, " AND "), arguments, nil
}

// steps lists the first multiples of a step between two times, at most MaxRows.
func steps(since, until time.Time, step time.Duration) string {
	seconds := max(1, int64(step/time.Second))
	at := time.Unix((since.Unix()+seconds-1)/seconds*seconds, 0)
	list := []string{"'" + timeText(at) + "'"}
	for at = at.Add(step); at.Before(until) && len(list) < MaxRows; at = at.Add(step) {
		list = append(list, "'"+timeText(at)+"'")
	}
	return strings.Join(list, ", ")
}

func cursorOf(columns [][]byte) Cursor {
	place := jsonText([]string{string(columns[10]), string(columns[2]), string(columns[13]), string(columns[0])})
	return Cursor(base64.RawURLEncoding.EncodeToString([]byte(place)))
}

func (p *prices) Price(ctx context.Context, id signing.Digest) (*consensus.Row, error) {
	text := "SELECT " + rowColumns + " FROM prices WHERE id = $1"
	var row *consensus.Row
	err := p.run(ctx, statement{text: text, arguments: []any{id.String()}}, func(values [][]byte) (err error) {
		row, err = new(decoder).row(values)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read price: %w", err)
	}
	return row, nil
}

// maxStatements bounds the statements of one List, which reads on where it finds junk.
const maxStatements = 10

func (p *prices) List(ctx context.Context, q Query) (page Page, err error) {
	limit := q.Limit
	if limit < 1 || limit > MaxRows {
		limit = MaxRows
	}
	var d decoder
	for count, most := 1, limit; ; count, most = count+1, MaxRows {
		where, arguments, err := q.condition()
		if err != nil {
			return Page{}, fmt.Errorf("list prices: %w", err)
		}
		got := 0
		text := "SELECT " + rowColumns + " FROM prices WHERE " + where +
			" ORDER BY round_time DESC, pair, created_time, id LIMIT " + strconv.Itoa(most)
		err = p.run(ctx, statement{text: text, arguments: arguments}, func(columns [][]byte) error {
			if got++; len(page.Rows) == limit {
				return nil // it comes with the next page
			}
			if row, err := d.row(columns); err == nil {
				page.Rows = append(page.Rows, *row)
			} else {
				page.Junk++
			}
			if got == most || len(page.Rows) == limit {
				q.Below = cursorOf(columns)
			}
			return nil
		})
		if err != nil {
			return Page{}, fmt.Errorf("list prices: %w", err)
		}
		switch {
		case len(page.Rows) == limit, got == most && count == maxStatements:
			page.Next = q.Below
			return page, nil
		case got < most:
			return page, nil
		}
	}
}

// overlap is how far a Follower looks back: a row has the time at which its statement began, and is seen when that
// ends.
const overlap = callTimeout + 5*time.Second

// Follower reads the rows of a store as they land, each once. It is not safe for concurrent use.
type Follower struct {
	prices Lister
	query  Query
	shown  time.Time                    // rows stored until then are not returned
	last   time.Time                    // created_time of the newest row
	seen   map[signing.Digest]time.Time // the rows of the overlap
}

// Follow returns a Follower of the rows that a query asks for and that land after those in shown, which List returned;
// with none shown, of all rows.
func Follow(prices Lister, query Query, shown []consensus.Row) *Follower {
	f := &Follower{prices: prices, query: query, seen: map[signing.Digest]time.Time{}}
	for _, row := range shown {
		if row.CreatedTime.After(f.shown) {
			f.shown, f.last = row.CreatedTime.Time, row.CreatedTime.Time
		}
	}
	f.query.Limit, f.query.Below = MaxRows, ""
	return f
}

// Next returns rows that have not been returned, in the order in which they were stored; none where nothing is new.
// After an error a later call goes on where this one stood.
func (f *Follower) Next(ctx context.Context) ([]consensus.Row, error) {
	if !f.last.IsZero() {
		f.query.Created = f.last.Add(-overlap)
	}
	var rows []consensus.Row
	for more := true; more; more = f.query.Below != "" {
		page, err := f.prices.List(ctx, f.query)
		if err != nil {
			f.query.Below = ""
			return nil, err
		}
		rows, f.query.Below = append(rows, page.Rows...), page.Next
	}
	rows = slices.DeleteFunc(rows, func(row consensus.Row) bool {
		_, seen := f.seen[row.ID]
		f.seen[row.ID] = row.CreatedTime.Time
		if row.CreatedTime.After(f.last) {
			f.last = row.CreatedTime.Time
		}
		return seen || !row.CreatedTime.After(f.shown)
	})
	maps.DeleteFunc(f.seen, func(_ signing.Digest, at time.Time) bool { return at.Before(f.last.Add(-overlap)) })
	slices.SortStableFunc(rows, func(a, b consensus.Row) int { return a.CreatedTime.Compare(b.CreatedTime.Time) })
	return rows, nil
}
