// Package store has what a node keeps: the journal, which is its own, and the price store, which it may share
// with other nodes.
package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/migrations/columns"
)

// Prices is a price store. It is safe for concurrent use, and several processes may use the same one.
// Each statement ends with its context, and after 20 s at most.
type Prices interface {
	Lister
	// Check returns the random id that was made with the store: nodes that see the same id share the store.
	// It fails if this user can't read and write the store. If a table is missing or of another version, the
	// error wraps global.ErrSchema and says what to run. Check writes nothing.
	Check(ctx context.Context) (id string, err error)
	// Rights returns the rights that this user has beyond those of a node, and those that the user lacks.
	// For an SQLite file both are empty.
	Rights(ctx context.Context) (excess, missing []string, err error)
	// Price returns the row with an id, or nil if there is none. For an entry that is no row the error wraps
	// global.ErrMalformed.
	Price(ctx context.Context, id signing.Digest) (*consensus.Row, error)
	// Read is for the writer. It returns the entries that have the pair and round of a row of own, rows under
	// its own ids first, at most twice as many as it has prices (rule 8.4), and those with the ids of also.
	// Many entries for one pair and round don't displace those of others. The result is sorted as readers
	// choose: the lower created_time, then the lower id (rule 8.6). Read is one statement unless the database
	// is slow.
	Read(ctx context.Context, own []consensus.Row, also []string) ([]Found, error)
	// Insert adds the rows whose ids the store lacks, in statements of at most MaxInsert rows, and of fewer
	// after a timeout. Each statement adds all of its rows or none. With an error Insert also returns what it
	// did before.
	Insert(ctx context.Context, rows []consensus.Row) (Inserted, error)
	// Close ends the connections. It gives up within seconds if the server or the disk hangs.
	Close() error
}

const (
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

// Found is an entry of the table.
type Found struct {
	ID   string         // as it is there
	Row  *consensus.Row // nil: it can't be read
	Part *Part          // only without a Row
}

// Part is what can be read of an entry that is no row. It never counts, but may show that the entry is false.
type Part struct {
	Row        consensus.Row
	Unreadable []string // names of the columns whose fields of Row mean nothing
}

// Lacks reports whether one of these columns can't be read.
func (p *Part) Lacks(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return slices.Contains(p.Unreadable, name) })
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
	db, err := openDatabase(ctx, databaseURL, openSQLite)
	if err != nil {
		return nil, fmt.Errorf("open price store: %w", err)
	}
	return newPrices(db, callTimeout), nil
}

// OpenReader is Open for a program that only reads. It needs no right to write an SQLite file or its folder,
// and never makes, upgrades or changes the file: Insert and Check fail there. The error for a missing file
// wraps fs.ErrNotExist.
//
// A process that has the same file from Open must read through that store, because file locks belong to the
// whole process.
func OpenReader(ctx context.Context, databaseURL string) (Prices, error) {
	db, err := openDatabase(ctx, databaseURL, openSQLiteReader)
	if err != nil {
		return nil, fmt.Errorf("open price store: %w", err)
	}
	return newPrices(db, callTimeout), nil
}

// fileOpener opens an SQLite file, for a writer or for a reader.
type fileOpener func(ctx context.Context, path string) (database, error)

func openDatabase(ctx context.Context, databaseURL string, openFile fileOpener) (database, error) {
	scheme, rest, _ := strings.Cut(databaseURL, ":")
	namesFile := rest != "" && !strings.HasPrefix(rest, "//") && !strings.HasPrefix(rest, ":")
	switch {
	case scheme == "postgres" || scheme == "postgresql":
		return openPostgres(ctx, databaseURL)
	case scheme == "sqlite" && namesFile:
		return openFile(ctx, rest)
	}
	const want = "want a URL postgres://USER:PASSWORD@HOST:PORT/NAME or sqlite:FILE"
	return nil, fmt.Errorf("%w: %s", global.ErrMalformed, want)
}

// database is what differs between Postgres and SQLite.
type database interface {
	// readStatement returns the SELECT of Read. A place is a pair in a round. The statement ranks the entries
	// of each place, the own id first, and its limit cuts the highest ranks: a crowded place hides no other.
	readStatement(own []consensus.Row, also []string, selected *columns.Set) statement
	// insertStatement returns the INSERT of at least one row. Its result has the rows that were new.
	insertStatement(rows []consensus.Row, returned *columns.Set) statement
	// timeAsText returns SQL for the text of a time, in a form that no setting of the session changes.
	timeAsText(expression string) string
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
	text := fmt.Sprintf("INSERT INTO prices (%[1]s) SELECT %[1]s FROM prices WHERE false", columns.Written())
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
	found := make([]Found, 0, len(own)+len(also))
	selected := columns.All()
	// A batch is a range that counts through own, and then through also.
	err := p.reads.split(len(own)+len(also), func(from, to int) error {
		read := p.readStatement(
			clampedRange(own, from, to), clampedRange(also, from-len(own), to-len(own)), selected)
		before := len(found)
		err := p.run(ctx, read, func(values [][]byte) error {
			row, err := selected.Decode(values)
			entry := Found{ID: selected.Text(values, "id"), Row: row}
			if err != nil { // the writer reports it
				entry.Part = new(Part)
				entry.Part.Row, entry.Part.Unreadable = selected.DecodePart(values)
			}
			found = append(found, entry)
			return nil
		})
		if err != nil {
			found = found[:before] // a smaller batch may read these entries again
		}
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

// clampedRange returns list[from:to], without the part of that range that lies outside the list.
func clampedRange[T any](list []T, from, to int) []T {
	clamp := func(i int) int { return min(max(i, 0), len(list)) }
	return list[clamp(from):clamp(to)]
}

func (p *prices) Insert(ctx context.Context, rows []consensus.Row) (Inserted, error) {
	done := Inserted{Refused: map[signing.Digest]string{}}
	err := p.inserts.split(len(rows), func(from, to int) error {
		refusalLimit := maxRefused
		if to-from < min(len(rows), MaxInsert) {
			refusalLimit = MaxInsert // a small batch is no fair sample of the rows
		}
		return p.insertBatch(ctx, rows[from:to], refusalLimit, &done)
	})
	if err != nil {
		return done, fmt.Errorf("insert prices: %w", err)
	}
	return done, nil
}

// insertBatch adds the rows that the database accepts, and records the outcome in done. It fails when
// done has refusalLimit refused rows and no new one.
func (p *prices) insertBatch(
	ctx context.Context, rows []consensus.Row, refusalLimit int, done *Inserted,
) error {
	err := p.insertAllOrNone(ctx, rows, done)
	if p.classify(err) != rowRefused {
		return err
	}
	if len(rows) == 1 {
		done.Refused[rows[0].ID] = err.Error()
		if len(done.Refused) >= refusalLimit && len(done.New) == 0 {
			return err
		}
		return nil
	}
	// Ids are hashes, so their order mixes pairs and rounds: a run of refused ones does not block the others.
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b consensus.Row) int { return slices.Compare(a.ID[:], b.ID[:]) })
	// Rule 8.6: the rows of a rejected batch are retried one by one.
	for one := range slices.Chunk(rows, 1) {
		if err := p.insertBatch(ctx, one, refusalLimit, done); err != nil {
			return err
		}
	}
	return nil
}

// insertAllOrNone runs one INSERT, and repeats it after a conflict with another writer.
func (p *prices) insertAllOrNone(ctx context.Context, rows []consensus.Row, done *Inserted) error {
	returned := columns.Named("id", "created_time")
	insert := p.insertStatement(rows, returned)
	for conflicts := 0; ; conflicts++ {
		var added []signing.Digest
		var created time.Time
		err := p.run(ctx, insert, func(values [][]byte) error {
			row, err := returned.Decode(values)
			if err != nil {
				return err
			}
			added = append(added, row.ID)
			created = row.CreatedTime.Time
			return nil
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

const (
	// shrinkFactor is by how much a batch gets smaller after a timeout.
	shrinkFactor = 4
	// quickFactor is how many times a quick batch fits into the time after which the last timeout came.
	// Twice as many rows then still fit, with time to spare.
	quickFactor = 3
	// probeAfter is after how many split calls without a timeout batches double, even if they are not quick.
	// The server's limit may have been raised, or the time may not depend on the number of rows.
	probeAfter = 8
)

// batcher splits the rows of a call into batches that the database finishes in time. Without it a slow
// database would get the same large statement in each turn, and never finish one.
type batcher struct {
	largest  int           // rows of a batch while the database is well
	patience time.Duration // a call that has run for so long ends with its next timeout

	mu        sync.Mutex    // guards the fields below
	size      int           // rows of the next batch, from 1 to largest
	quick     time.Duration // batches grow if they take less than this
	calmCalls int           // split calls since the last timeout or probe
}

func newBatcher(largest int, patience time.Duration) *batcher {
	return &batcher{largest: largest, patience: patience, size: largest}
}

// statementTimeoutError is the error of a statement that our time limit or the server's has ended.
type statementTimeoutError struct {
	error
	after time.Duration
}

func (e *statementTimeoutError) Unwrap() error { return e.error }

// split calls send for consecutive ranges of count rows, until all are sent or one fails.
// After a timeout the next try is smaller: in this call while patience lasts, otherwise in the next call.
func (b *batcher) split(count int, send func(from, to int) error) error {
	callBegan := time.Now()
	for from := 0; from < count; {
		size := min(b.nextSize(), count-from)
		began := time.Now()
		err := send(from, from+size)
		if timeout, ok := errors.AsType[*statementTimeoutError](err); ok {
			b.shrink(size, timeout.after)
			if size > 1 && time.Since(callBegan) < b.patience {
				continue
			}
		}
		if err != nil {
			return err
		}
		b.growIfQuick(size, time.Since(began))
		from += size
	}
	b.growIfCalm(count)
	return nil
}

func (b *batcher) nextSize() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.size
}

// shrink records that a batch of a size has timed out.
func (b *batcher) shrink(size int, after time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.size = max(1, size/shrinkFactor)
	b.quick = after / quickFactor
	b.calmCalls = 0
}

// growIfQuick records that a batch of a size has succeeded.
func (b *batcher) growIfQuick(size int, took time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if took < b.quick && 2*size > b.size {
		b.size = min(2*size, b.largest)
	}
}

// growIfCalm records that a call with count rows has succeeded.
func (b *batcher) growIfCalm(count int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if count <= b.size {
		return // a short call says nothing about larger batches
	}
	b.calmCalls++
	if b.calmCalls == probeAfter {
		b.calmCalls = 0
		b.size = min(2*b.size, b.largest)
	}
}

// selectList returns the SQL that selects columns in the form that Decode reads.
func selectList(db database, selected *columns.Set) string {
	list := make([]string, len(selected.Columns))
	for i, column := range selected.Columns {
		list[i] = column.Name
		if column.Type == "timestamptz" {
			list[i] = db.timeAsText(column.Name)
		}
	}
	return strings.Join(list, ", ")
}

// encodeByID returns the values of rows, ordered by id. All writers lock rows in that order. Otherwise two of
// them could deadlock.
func encodeByID(rows []consensus.Row, written *columns.Set) [][]string {
	// Encode before sorting: neighbours from one certificate share the text of their signatures.
	byID := make(map[string][]string, len(rows))
	for i := range rows {
		byID[string(rows[i].ID[:])] = written.Encode(&rows[i])
	}
	encoded := make([][]string, 0, len(rows))
	for _, id := range slices.Sorted(maps.Keys(byID)) {
		encoded = append(encoded, byID[id])
	}
	return encoded
}

// networkOf returns the network of a writer's rows, which all have the same one.
func networkOf(rows []consensus.Row) string {
	if len(rows) == 0 {
		return ""
	}
	return rows[0].Network
}

// jsonText returns the JSON of a value whose encoding can't fail.
func jsonText(value any) string {
	text, _ := json.Marshal(value)
	return string(text)
}

// timeText returns a time as the table's columns have it. SQLite compares times as text.
func timeText(t time.Time) string { return t.UTC().Format(consensus.TimeFormat) }

// ReadBack calls from.Read with the rows of the Waiting prices of the due certificates. It confirms no
// certificate, so confirmed is always nil and found holds every matching entry.
//
// Deprecated: Use [Prices.Read].
func ReadBack(
	ctx context.Context, from Prices, network string, due []Kept, also []string,
) (confirmed map[int]*consensus.Row, found []Found, err error) {
	var own []consensus.Row
	for _, kept := range due {
		for _, pair := range kept.Waiting {
			own = append(own, kept.Row(network, pair))
		}
	}
	found, err = from.Read(ctx, own, also)
	return nil, found, err
}
