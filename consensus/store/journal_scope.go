package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// scope says what a certificate counts for: its term and its pairs. The table terms has each scope once, as
// JSON. An honest network has few, but a proposer that leaves out pairs can cause a new one in each round. So
// a scope has to be cheap to read.
type scope struct {
	Term
	Pairs []price.Pair // ascending
}

const (
	// maxScopeBytes bounds the scopes in memory: about 1,000 with 1,000 pairs each.
	maxScopeBytes = 32 << 20
	// maxScopeKeyBytes bounds the keys of scopes in memory: about 700 with 1,000 pairs each.
	maxScopeKeyBytes = 8 << 20
	// maxTermBytes bounds the terms in memory. Only a change of the settings makes a new one.
	maxTermBytes = 1 << 20
	// spareScopes is how many scopes the file may have before Prune searches for unused ones.
	spareScopes = 100
	// lostQuorum stands for a quorum that is missing in the file. This program always writes one.
	lostQuorum = -1
)

// insertScope returns the number of a scope, and adds the scope if it is new.
func (j *Journal) insertScope(ctx context.Context, tx *sql.Tx, s scope) (int64, error) {
	key := s.key()
	if number, found := j.scopeNumbers.get(key); found {
		return number, nil
	}
	const statement = `INSERT INTO terms (term) VALUES (?)
		ON CONFLICT DO UPDATE SET term = term RETURNING number`
	var number int64
	if err := tx.QueryRowContext(ctx, statement, jsonText(s)).Scan(&number); err != nil {
		return 0, err
	}
	j.scopeNumbers.put(key, number, len(key))
	return number, nil
}

// key tells scopes apart, as their JSON does. It is much cheaper to make.
func (s *scope) key() string {
	const usualPair = len("ABCDE-USDT ")
	var key strings.Builder
	key.Grow(usualPair*len(s.Pairs) + len(signing.Address{})*(len(s.Roster)+1))
	key.WriteString(strconv.Itoa(s.Quorum) + " of " + strconv.Itoa(len(s.Roster)) + " ")
	for i := range s.Roster {
		key.Write(s.Roster[i][:])
	}
	for _, pair := range s.Pairs {
		key.WriteString(string(pair))
		key.WriteByte(' ')
	}
	return key.String()
}

// dropScopes forgets which scope has which number.
func (j *Journal) dropScopes() {
	j.scopes.removeAll()
	j.scopeNumbers.removeAll()
}

// loadScope returns the scope of a record. Records share it, so it must not be changed.
func (j *Journal) loadScope(ctx context.Context, tx *sql.Tx, r record) (*scope, error) {
	if s, found := j.scopes.get(r.scopeNumber); found {
		return s, nil
	}
	var text string
	err := tx.QueryRowContext(ctx, "SELECT term FROM terms WHERE number = ?", r.scopeNumber).Scan(&text)
	if errors.Is(err, sql.ErrNoRows) { // selectRecords has just seen it
		return nil, fmt.Errorf("%w: term %d is missing", errDamaged, r.scopeNumber)
	}
	if err != nil {
		return nil, err
	}
	j.queue.NoteProgress()
	s, err := j.parseScope(text)
	if err != nil {
		return nil, err
	}
	const stringHeader = 16
	j.scopes.put(r.scopeNumber, s, len(text)+stringHeader*len(s.Pairs))
	return s, nil
}

// parseScope gives the same result as unmarshalScope, but parses each roster only once, and allocates nothing
// for a pair.
func (j *Journal) parseScope(text string) (*scope, error) {
	termText, pairs, plain := splitScope(text)
	if !plain {
		return unmarshalScope(text)
	}
	term, found := j.terms.get(termText)
	if !found {
		s, err := unmarshalScope(termText)
		if err != nil {
			return nil, err
		}
		term = s.Term
		j.terms.put(termText, term, 2*len(termText))
	}
	return &scope{Term: term, Pairs: pairs}, nil
}

// splitScope returns the JSON of a scope's term, and its pairs. It reports false unless the text ends in a
// plain list of pairs, as insertScope writes it.
func splitScope(text string) (termText string, pairs []price.Pair, plain bool) {
	termText, list, _ := strings.Cut(text, `,"Pairs":["`)
	list, plain = strings.CutSuffix(list, `"]}`)
	if !plain || strings.Contains(list, `\`) {
		return "", nil, false
	}
	count := 1 + strings.Count(list, `"`)/2
	pairs = make([]price.Pair, 0, count)
	for pair := range strings.SplitSeq(list, `","`) {
		if strings.Contains(pair, `"`) {
			return "", nil, false
		}
		pairs = append(pairs, price.Pair(pair))
	}
	return termText + "}", pairs, true
}

func unmarshalScope(text string) (*scope, error) {
	s := &scope{Term: Term{Quorum: lostQuorum}}
	if err := unmarshalStored([]byte(text), s); err != nil {
		return nil, err
	}
	return s, nil
}

// fits reports whether a scope is intact, and the report answers each of its pairs.
func (s *scope) fits(report *consensus.Report) bool {
	unanswered := s.Pairs
	for i := range report.Answers { // both ascend
		if len(unanswered) > 0 && unanswered[0] == report.Answers[i].Pair {
			unanswered = unanswered[1:]
		}
	}
	return len(s.Pairs) > 0 && s.Quorum != lostQuorum && len(unanswered) == 0
}

// sizedCache is a map with a bound on its memory. It is not safe for concurrent use.
//
// It evicts arbitrary entries. Queries pass over the same rounds again and again, so a cache that evicted the
// oldest entry would miss every time once it is slightly too small.
type sizedCache[K comparable, V any] struct {
	entries map[K]sizedEntry[V]
	size    int // bytes of all entries
	maxSize int // exceeded only by a single entry that is larger
}

type sizedEntry[V any] struct {
	value V
	size  int
}

func newSizedCache[K comparable, V any](maxSize int) *sizedCache[K, V] {
	return &sizedCache[K, V]{entries: map[K]sizedEntry[V]{}, maxSize: maxSize}
}

func (c *sizedCache[K, V]) get(key K) (value V, found bool) {
	entry, found := c.entries[key]
	return entry.value, found
}

// put adds or replaces a value that takes about size bytes.
func (c *sizedCache[K, V]) put(key K, value V, size int) {
	const overhead = 128 // of an entry of the map
	size += overhead
	c.remove(key)
	for other := range c.entries {
		if c.size+size <= c.maxSize {
			break
		}
		c.remove(other)
	}
	c.entries[key] = sizedEntry[V]{value: value, size: size}
	c.size += size
}

func (c *sizedCache[K, V]) remove(key K) {
	c.size -= c.entries[key].size
	delete(c.entries, key)
}

func (c *sizedCache[K, V]) removeAll() {
	clear(c.entries)
	c.size = 0
}
