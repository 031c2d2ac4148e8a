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
	"math"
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

	// maxConns bounds a node's connections: one writes, the others read.
	maxConns = 4
	// callTimeout bounds a statement, including the wait for a connection, a network or a disk.
	callTimeout = 20 * time.Second
	// maxConflicts bounds how often a statement is repeated because another writer was faster.
	maxConflicts = 10
	// maxRefused bounds the rows that an Insert tries one by one while the store refuses them all.
	// Beyond that the store is at fault, not the rows.
	maxRefused = 100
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

// created returns the created_time of the row, or the zero time for an entry that is no row.
func (f Found) created() time.Time {
	if f.Row == nil {
		return time.Time{}
	}
	return f.Row.CreatedTime.Time
}

// Inserted says what an Insert did.
type Inserted struct {
	New     []signing.Digest          // ids of the rows that were not there before
	Created time.Time                 // created_time of the last of them
	Refused map[signing.Digest]string // rows that the store does not take, with its reason
}

// Open returns the price store that a URL names: postgres://.. (or postgresql://..) or sqlite:FILE.
// A Postgres server need not be there yet. A missing SQLite file is made, with its folder.
// Errors wrap global.ErrMalformed for a bad URL, and never show its secrets. They wrap global.ErrSchema for a
// file that is no price store.
func Open(ctx context.Context, databaseURL string) (Prices, error) {
	db, err := openDatabase(ctx, databaseURL)
	if err != nil {
		return nil, fmt.Errorf("open price store: %w", err)
	}
	return newPrices(db, callTimeout), nil
}

func openDatabase(ctx context.Context, databaseURL string) (database, error) {
	scheme, rest, _ := strings.Cut(databaseURL, ":")
	namesFile := rest != "" && !strings.HasPrefix(rest, "//") && !strings.HasPrefix(rest, ":")
	switch {
	case scheme == "postgres" || scheme == "postgresql":
		return openPostgres(ctx, databaseURL)
	case scheme == "sqlite" && namesFile:
		return openSQLite(ctx, rest)
	}
	const want = "want a URL postgres://USER:PASSWORD@HOST:PORT/NAME or sqlite:FILE"
	return nil, fmt.Errorf("%w: %s", global.ErrMalformed, want)
}

// prices implements Prices for both databases.
type prices struct {
	database
	timeout time.Duration // of one statement
	reads   *batcher
	inserts *batcher
}

func newPrices(db database, timeout time.Duration) *prices {
	return &prices{
		database: db,
		timeout:  timeout,
		reads:    newBatcher(math.MaxInt, timeout), // the writer bounds what it asks for
		inserts:  newBatcher(MaxInsert, timeout),
	}
}

func (p *prices) Check(ctx context.Context) (string, error) {
	id, err := p.readStoreID(ctx)
	if err != nil {
		return "", fmt.Errorf("check price store: %w", err)
	}
	// An INSERT of no rows needs the same columns and rights as any other.
	text := fmt.Sprintf("INSERT INTO prices (%[1]s) SELECT %[1]s FROM prices WHERE false", written)
	if err := p.run(ctx, statement{text: text}, nil); err != nil {
		return "", fmt.Errorf("check price store: %w", err)
	}
	return id, nil
}

func (p *prices) readStoreID(ctx context.Context) (id string, err error) {
	err = p.run(ctx, statement{text: "SELECT id FROM price_store"}, func(values [][]byte) error {
		id = string(values[0])
		return nil
	})
	if err == nil && id == "" {
		return "", fmt.Errorf("%w: the table price_store is empty, or row level security hides its row from "+
			"this user; run: gossip-price migrate, or turn row level security off", global.ErrSchema)
	}
	return id, err
}

func (p *prices) Read(ctx context.Context, own []consensus.Row, also []string) ([]Found, error) {
	var found []Found
	// The batcher counts through own, and then through also.
	err := p.reads.split(len(own)+len(also), func(from, to int) error {
		ownPart := own[min(from, len(own)):min(to, len(own))]
		alsoPart := also[max(0, from-len(own)):max(0, to-len(own))]
		batch, err := p.readBatch(ctx, ownPart, alsoPart)
		found = append(found, batch...)
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("read back prices: %w", err)
	}
	slices.SortFunc(found, func(a, b Found) int {
		return cmp.Or(a.created().Compare(b.created()), cmp.Compare(a.ID, b.ID))
	})
	return found, nil
}

// readBatch runs one SELECT.
func (p *prices) readBatch(ctx context.Context, own []consensus.Row, also []string) ([]Found, error) {
	var found []Found
	var d decoder
	err := p.run(ctx, p.readStatement(own, also), func(values [][]byte) error {
		row, _ := d.row(values) // the writer reports an entry that is no row
		found = append(found, Found{ID: string(values[0]), Row: row})
		return nil
	})
	if err != nil {
		return nil, err
	}
	return found, nil
}

func (p *prices) Insert(ctx context.Context, rows []consensus.Row) (Inserted, error) {
	done := Inserted{Refused: map[signing.Digest]string{}}
	err := p.inserts.split(len(rows), func(from, to int) error {
		return p.insertBatch(ctx, rows[from:to], &done)
	})
	if err != nil {
		return done, fmt.Errorf("insert prices: %w", err)
	}
	return done, nil
}

// insertBatch adds the rows that the database accepts, and records the outcome in done.
func (p *prices) insertBatch(ctx context.Context, rows []consensus.Row, done *Inserted) error {
	// All writers lock rows in the same order. Otherwise two of them could deadlock.
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b consensus.Row) int { return bytes.Compare(a.ID[:], b.ID[:]) })
	err := p.insertAllOrNone(ctx, rows, done)
	if p.classify(err) != rowRefused {
		return err
	}
	if len(rows) == 1 {
		done.Refused[rows[0].ID] = err.Error()
		if len(done.Refused) >= maxRefused && len(done.New) == 0 {
			return err
		}
		return nil
	}
	// "they are tried one by one"
	for one := range slices.Chunk(rows, 1) {
		if err := p.insertBatch(ctx, one, done); err != nil {
			return err
		}
	}
	return nil
}

// insertAllOrNone runs one INSERT, and repeats it after a conflict with another writer.
func (p *prices) insertAllOrNone(ctx context.Context, rows []consensus.Row, done *Inserted) error {
	var e encoder
	texts := make([][]string, len(rows))
	for i := range rows {
		texts[i] = e.row(&rows[i])
	}
	insert := p.insertStatement(texts)
	for conflicts := 0; ; conflicts++ {
		var added []signing.Digest
		var created time.Time
		err := p.run(ctx, insert, func(values [][]byte) error {
			id, err := signing.ParseDigest(string(values[0]))
			if err == nil {
				created, err = parseTime(string(values[1]))
			}
			added = append(added, id)
			return err
		})
		if p.classify(err) == writersConflict && conflicts < maxConflicts {
			continue
		}
		if err == nil && len(added) > 0 {
			done.New = append(done.New, added...)
			done.Created = created
		}
		return err
	}
}

// run runs a statement within its time limit.
func (p *prices) run(ctx context.Context, st statement, visit visitor) error {
	limited, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	began := time.Now()
	err := p.query(limited, st, visit)
	if err == nil || ctx.Err() != nil {
		return err // a caller that gives up says nothing about the database
	}
	if limited.Err() != nil || p.classify(err) == serverTimeout {
		return &statementTimeoutError{error: err, after: time.Since(began)}
	}
	return err
}

// database is what differs between Postgres and SQLite.
type database interface {
	// readStatement returns the SELECT of Read. A place is a pair in a round. The statement ranks the entries
	// of each place, the own id first, and its limit cuts the highest ranks: a crowded place hides no other.
	readStatement(own []consensus.Row, also []string) statement
	// insertStatement returns the INSERT of at least one row. It yields id and created_time of each new row.
	insertStatement(rows [][]string) statement
	// query runs a statement, and calls visit for each row of its result. It returns when ctx ends.
	query(ctx context.Context, st statement, visit visitor) error
	// classify says what an error of query means. For nil it returns otherError.
	classify(err error) errorKind
	Rights(ctx context.Context) (excess, missing []string, err error)
	Close() error
}

// statement is SQL with the parameters $1, $2 .. and their values.
type statement struct {
	text      string
	arguments []any
	writes    bool // it adds rows
}

// visitor receives one row of a result, which is valid until the visitor returns.
type visitor func(values [][]byte) error

// errorKind tells the errors of a database apart by what helps against them.
type errorKind int

const (
	otherError      errorKind = iota
	rowRefused                // one of the rows is at fault, not the database
	writersConflict           // another writer added rows at the same time
	serverTimeout             // the server has ended the statement
)

// networkOf returns the network of a writer's rows, which all have the same one.
func networkOf(rows []consensus.Row) string {
	if len(rows) == 0 {
		return ""
	}
	return rows[0].Network
}

// runDetached runs work in a new goroutine, and leaves that goroutine behind if ctx ends first.
func runDetached(ctx context.Context, work func() error) error {
	result := make(chan error, 1)
	go func() { result <- work() }()
	select {
	case err := <-result:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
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
