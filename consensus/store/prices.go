// Package store has what a node keeps: the journal, which is its own, and the price store, which it may share with
// other nodes.
package store

import (
	"bytes"
	"cmp"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/migrations/grants"
)

// Prices is a price store. It is safe for concurrent use, and several processes may use the same one.
type Prices interface {
	Lister
	// Check returns the random id that was made with the store: nodes that see the same one share the store. It returns an
	// error if this user can't read and write the store, which wraps global.ErrSchema and says what to run where a table is
	// missing or of another version. It writes nothing.
	Check(ctx context.Context) (id string, err error)
	// Rights returns what this user may do and a node does not need, and what it may not do and a node needs. Of a file
	// there is nothing to say.
	Rights(ctx context.Context) (excess, missing []string, err error)
	// Price returns the row with an id, or nil if there is none. For an entry that is no row the error wraps
	// global.ErrMalformed.
	Price(ctx context.Context, id signing.Digest) (*consensus.Row, error)
	// Read is for the writer. One statement returns the entries for the pairs and rounds of own, "rows under its own ids
	// first, at most twice as many as it has prices", and those with the ids of also. They are sorted as readers take them:
	// "the lower created_time, then the lower id".
	Read(ctx context.Context, own []consensus.Row, also []string) ([]Found, error)
	// Insert adds the rows whose ids the store lacks, in statements of at most MaxInsert rows. Each statement adds all of
	// its rows or none. With an error it also returns what it did before.
	Insert(ctx context.Context, rows []consensus.Row) (Inserted, error)
	Close() error
}

// Lister lists prices: a price store, or a node that is asked for them.
type Lister interface {
	// List returns rows, the newest rounds first, and in a round by pair. Of several rows for a pair and round the one
	// that readers take comes first: that with "the lower created_time, then the lower id".
	List(ctx context.Context, q Query) (Page, error)
}

const (
	// MaxRows bounds the rows that one List returns.
	MaxRows = 1000
	// MaxInsert bounds the rows of a statement that inserts.
	MaxInsert = 1000
)

// Query says which rows are asked for.
type Query struct {
	Network string
	Pair    price.Pair    // empty: of all pairs
	Since   time.Time     // rounds that start then or later; zero: all
	Until   time.Time     // rounds that start before; zero: all
	Step    time.Duration // only rounds that start at a multiple of it, for charts; needs Since; zero: all
	Created time.Time     // only rows that were stored then or later; zero: all
	Below   Cursor        // Next of the page before; empty: from the newest on
	Limit   int           // how many rows at most; below 1 or above MaxRows it is MaxRows
}

// Page is an answer to a Query.
type Page struct {
	Rows []consensus.Row
	Junk int    // entries of the table that were left out because they are no rows
	Next Cursor // for Query.Below; empty: there are no more
}

// Cursor is a place in a listing, as text that can stand in a URL.
type Cursor string

// Found is an entry of the table.
type Found struct {
	ID  string         // as it is there
	Row *consensus.Row // nil: it is no row
}

// Inserted says what an Insert did.
type Inserted struct {
	New     []signing.Digest          // ids of the rows that were not there before
	Created time.Time                 // created_time of the last of them
	Refused map[signing.Digest]string // rows that the store does not take, with its reason
}

// Open returns the price store that a URL names: postgres://.. (or postgresql://..) or sqlite:FILE. A Postgres server
// need not be there yet. An SQLite file is made where there is none, with its folder. Errors wrap global.ErrMalformed
// for the URL and never show its secrets, or global.ErrSchema for a file that is something else.
func Open(ctx context.Context, databaseURL string) (Prices, error) {
	var d database
	err := fmt.Errorf("%w: want a URL postgres://USER:PASSWORD@HOST:PORT/NAME or sqlite:FILE", global.ErrMalformed)
	scheme, rest, _ := strings.Cut(databaseURL, ":")
	switch {
	case scheme == "postgres" || scheme == "postgresql":
		d, err = openPostgres(ctx, databaseURL)
	case scheme == "sqlite" && rest != "" && !strings.HasPrefix(rest, "//") && !strings.HasPrefix(rest, ":"):
		d, err = openSQLite(ctx, rest)
	}
	if err != nil {
		return nil, fmt.Errorf("open price store: %w", err)
	}
	return &prices{d}, nil
}

// database is what differs between Postgres and SQLite.
type database interface {
	// query runs a statement with parameters $1, $2 .., each a string or a []string, and calls take with the columns of
	// each row, as text. They are valid until take returns.
	query(ctx context.Context, take func([][]byte) error, statement string, arguments ...any) error
	// insert runs one statement that adds rows, and calls take with the id and created_time of each new one.
	insert(ctx context.Context, take func([][]byte) error, rows [][]string) error
	// refused reports whether an error of insert is about a row, not about the store.
	refused(err error) bool
	// readStatement returns the SELECT of Read.
	readStatement(own []consensus.Row, also []string) statement
	Rights(ctx context.Context) (excess, missing []string, err error)
	Close() error
}

// statement is SQL with the parameters $1, $2 .. and their values.
type statement struct {
	text      string
	arguments []any
}

// networkOf returns the network of a writer's rows, which all have the same one.
func networkOf(rows []consensus.Row) string {
	if len(rows) == 0 {
		return ""
	}
	return rows[0].Network
}

// prices implements Prices for all kinds of store.
type prices struct{ database }

func (p *prices) Check(ctx context.Context) (id string, err error) {
	err = p.query(ctx, func(columns [][]byte) error {
		id = string(columns[0])
		return nil
	}, "SELECT id FROM price_store")
	if err == nil && id == "" {
		err = fmt.Errorf("%w: the table price_store is empty, or row level security hides its row from this user; "+
			"run: gossip-price migrate, or turn row level security off", global.ErrSchema)
	}
	if err == nil { // adding no rows is refused where adding some would be
		err = p.query(ctx, nil, "INSERT INTO prices ("+written+") SELECT "+written+" FROM prices WHERE false")
	}
	if err != nil {
		return "", fmt.Errorf("check price store: %w", err)
	}
	return id, nil
}

func (p *prices) Price(ctx context.Context, id signing.Digest) (row *consensus.Row, err error) {
	err = p.query(ctx, func(columns [][]byte) error {
		row, err = new(decoder).row(columns)
		return err
	}, "SELECT "+rowColumns+" FROM prices WHERE id = $1", id.String())
	if err != nil {
		return nil, fmt.Errorf("read price: %w", err)
	}
	return row, nil
}

func (p *prices) Read(ctx context.Context, own []consensus.Row, also []string) (list []Found, err error) {
	read := p.readStatement(own, also)
	var d decoder
	err = p.query(ctx, func(columns [][]byte) error {
		row, _ := d.row(columns)
		list = append(list, Found{string(columns[0]), row})
		return nil
	}, read.text, read.arguments...)
	if err != nil {
		return nil, fmt.Errorf("read back prices: %w", err)
	}
	created := func(f Found) (at time.Time) {
		if f.Row != nil {
			at = f.Row.CreatedTime.Time
		}
		return at
	}
	slices.SortFunc(list, func(a, b Found) int {
		return cmp.Or(created(a).Compare(created(b)), cmp.Compare(a.ID, b.ID))
	})
	return list, nil
}

func (p *prices) Insert(ctx context.Context, rows []consensus.Row) (Inserted, error) {
	done := Inserted{Refused: map[signing.Digest]string{}}
	var e encoder
	for some := range slices.Chunk(rows, MaxInsert) {
		texts := make([][]string, len(some))
		for i := range some {
			texts[i] = e.row(&some[i])
		}
		// In the same order everywhere, or two writers could wait for each other.
		slices.SortFunc(texts, func(a, b []string) int { return cmp.Compare(a[0], b[0]) })
		if err := p.put(ctx, texts, &done); err != nil {
			return done, fmt.Errorf("insert prices: %w", err)
		}
	}
	return done, nil
}

// maxRefused bounds the rows that an Insert tries one by one while the store refuses each: then no single row is at fault.
const maxRefused = 100

func (p *prices) put(ctx context.Context, rows [][]string, done *Inserted) error {
	var added []signing.Digest
	var created time.Time
	err := p.insert(ctx, func(columns [][]byte) (err error) {
		id, err := signing.ParseDigest(string(columns[0]))
		if err == nil {
			created, err = parseTime(string(columns[1]))
		}
		added = append(added, id)
		return err
	}, rows)
	switch {
	case err == nil && len(added) > 0:
		done.New, done.Created = append(done.New, added...), created
	case p.refused(err) && len(rows) == 1:
		id, _ := signing.ParseDigest(rows[0][0]) // the encoder wrote it
		if done.Refused[id] = err.Error(); len(done.Refused) < maxRefused || len(done.New) > 0 {
			return nil
		}
	case p.refused(err): // "they are tried one by one"
		for i := range rows {
			if err := p.put(ctx, rows[i:i+1], done); err != nil {
				return err
			}
		}
		return nil
	}
	return err
}

const (
	written    = grants.Written             // by the encoder, in this order
	rowColumns = written + ", created_time" // that the decoder reads
)

// encoder writes rows as text, which Postgres and SQLite both take.
type encoder struct {
	signed   []consensus.Attestation // of the last row; the rows of a certificate share them
	signData string
}

func (e *encoder) row(r *consensus.Row) []string {
	if e.signData == "" || !slices.Equal(e.signed, r.SignData) {
		e.signed, e.signData = r.SignData, jsonText(r.SignData)
	}
	return []string{
		r.ID.String(), r.Network, string(r.Pair), r.Price.String(), r.FirstSigner.String(), e.signData,
		proofText(r.Proof), r.Lowest.String(), r.Highest.String(), strconv.Itoa(r.Observers),
		timeText(r.RoundTime.Time), timeText(r.ObservedTime.Time), timeText(r.LastSignedTime.Time),
	}
}

// jsonText writes what has no errors.
func jsonText(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

func timeText(t time.Time) string { return t.UTC().Format(consensus.TimeFormat) }

// decoder reads rows. It parses texts that the rows of a certificate share only once, and remembers at most maxMemory.
type decoder struct{ memory map[string]any }

const maxMemory = 1024

// recall parses a text, unless it is in the memory.
func recall[T any](d *decoder, text []byte, parse func(string) (T, error)) (T, error) {
	if value, known := d.memory[string(text)].(T); known {
		return value, nil
	}
	value, err := parse(string(text))
	if d.memory == nil || len(d.memory) >= maxMemory {
		d.memory = map[string]any{}
	}
	if err == nil {
		d.memory[string(text)] = value
	}
	return value, err
}

// row reads the columns. It verifies nothing, but takes only what has the form of a row. Errors wrap
// global.ErrMalformed.
func (d *decoder) row(columns [][]byte) (*consensus.Row, error) {
	row := &consensus.Row{Network: string(columns[1])}
	var errs [13]error
	row.ID, errs[0] = signing.ParseDigest(string(columns[0]))
	row.Price, errs[1] = price.Parse(string(columns[3]))
	row.FirstSigner, errs[2] = recall(d, columns[4], signing.ParseAddress)
	row.SignData, errs[3] = recall(d, columns[5], parseSigned)
	row.Proof, errs[4] = parseProof(columns[6])
	row.Lowest, errs[5] = price.Parse(string(columns[7]))
	row.Highest, errs[6] = price.Parse(string(columns[8]))
	row.Observers, errs[7] = strconv.Atoi(string(columns[9]))
	row.RoundTime.Time, errs[8] = recall(d, columns[10], parseTime)
	row.ObservedTime.Time, errs[9] = recall(d, columns[11], parseTime)
	row.LastSignedTime.Time, errs[10] = recall(d, columns[12], parseTime)
	row.CreatedTime.Time, errs[11] = recall(d, columns[13], parseTime)
	row.Pair, errs[12] = price.ParsePair(string(columns[2]))
	if err := cmp.Or(errs[:]...); err != nil {
		return nil, fmt.Errorf("read row %.80q: %w: %w", columns[0], global.ErrMalformed, err)
	}
	return row, nil
}

// parseSigned reads sign_data by the rules of consensus.Row: no other names, and none twice.
func parseSigned(text string) ([]consensus.Attestation, error) {
	var row consensus.Row
	err := json.Unmarshal([]byte(`{"sign_data":`+text+`}`), &row)
	return row.SignData, err
}

// parseTime reads a time in UTC, as Postgres or consensus.TimeFormat has it.
func parseTime(text string) (time.Time, error) {
	text = strings.TrimSuffix(strings.TrimSuffix(text, "Z"), "+00")
	return time.Parse("2006-01-02 15:04:05", strings.Replace(text, "T", " ", 1))
}

// proofText writes a JSON array of digests. There are too many for encoding/json.
func proofText(proof []signing.Digest) string {
	text := []byte{'['}
	for i := range proof {
		if i > 0 {
			text = append(text, ',')
		}
		text = append(hex.AppendEncode(append(text, `"0x`...), proof[i][:]), '"')
	}
	return string(append(text, ']'))
}

// parseProof reads what proofText writes, with any spaces.
func parseProof(text []byte) ([]signing.Digest, error) {
	const length = len(`"0x"`) + 2*len(signing.Digest{})
	text = bytes.TrimSuffix(bytes.TrimPrefix(text, []byte{'['}), []byte{']'})
	proof := make([]signing.Digest, 0, len(text)/length)
	for ; len(text) > 0; text = bytes.TrimLeft(text[length:], ", ") {
		var d signing.Digest
		if len(text) < length || string(text[:3]) != `"0x` || text[length-1] != '"' {
			return nil, errors.New("proof is no list of hashes")
		}
		if _, err := hex.Decode(d[:], text[3:length-1]); err != nil {
			return nil, err
		}
		proof = append(proof, d)
	}
	return proof, nil
}
