package store

import (
	"fmt"
	"slices"
	"strings"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// scope is a certificate's term and the pairs that it is used for. The terms table stores each distinct scope
// once, as JSON. A healthy network has few scopes, but a proposer that omits pairs can create a new one every
// round, so scopes must be cheap to load.
type scope struct {
	Term
	Pairs []price.Pair // sorted
}

const (
	// maxScopeBytes limits the scope cache to about 1,000 scopes of 1,000 pairs.
	maxScopeBytes = 32 << 20
	// maxTermBytes limits the term cache. Only a change of roster or quorum creates a new term.
	maxTermBytes = 1 << 20
	// spareScopes is the number of scopes that the file may contain before Prune looks for unused ones.
	spareScopes = 100
	// lostQuorum marks a scope whose quorum is missing from the file. That implies corruption, because the
	// quorum is always written.
	lostQuorum = -1
)

const selectScopeNumberSQL = "SELECT number FROM terms WHERE term = ?"

// insertScope returns the number of a scope, inserting the scope if it is new. A certificate usually has the same scope
// as the previous one, and comparing the two is much cheaper than computing the JSON.
func (t *transaction) insertScope(s scope) int64 {
	last, found := t.scopes.get(t.lastScope)
	if found && last.equal(s.Term) && slices.Equal(last.Pairs, s.Pairs) {
		return t.lastScope
	}
	text := jsonText(s)
	if !t.scan([]any{&t.lastScope}, selectScopeNumberSQL, text) {
		_, t.lastScope = t.exec("INSERT INTO terms (term) VALUES (?)", text)
	}
	return t.lastScope
}

// loadScope returns the scope of a record, which is empty after a failure. The result is shared and must not be modified.
func (t *transaction) loadScope(r record) *scope {
	if s, found := t.scopes.get(r.scopeNumber); found {
		return s
	}
	var text string
	if !t.scan([]any{&text}, "SELECT term FROM terms WHERE number = ?", r.scopeNumber) { // selectRecords just joined on it
		t.fail(fmt.Errorf("%w: term %d is missing", errCorrupt, r.scopeNumber))
	}
	s, err := t.parseScope(text)
	if err != nil {
		t.fail(err)
		return &scope{}
	}
	const stringHeader = 16
	t.scopes.put(r.scopeNumber, s, len(text)+stringHeader*len(s.Pairs))
	return s
}

// parseScope is a faster unmarshalScope. It parses each roster only once and doesn't allocate per pair.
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

// splitScope splits a scope's JSON into the JSON of its term and its pairs. plain is false unless the text
// ends with a list of pairs without escapes, as insertScope writes it.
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

// matches reports whether the scope is intact and the report has a median for each of its pairs.
func (s *scope) matches(report *consensus.Report) bool {
	unmatched := s.Pairs
	for i := range report.Answers { // both lists are sorted
		if len(unmatched) > 0 && unmatched[0] == report.Answers[i].Pair {
			unmatched = unmatched[1:]
		}
	}
	return len(s.Pairs) > 0 && s.Quorum != lostQuorum && len(unmatched) == 0
}

// sizedCache is a map with a memory limit. It is not safe for concurrent use.
//
// It evicts arbitrary entries. Queries scan the same rounds repeatedly, so a cache that evicted the oldest
// entry would miss every time once it was slightly too small.
type sizedCache[K comparable, V any] struct {
	entries map[K]sizedEntry[V]
	size    int // total bytes of all entries
	maxSize int // exceeded only if a single entry is larger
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
	const overhead = 128 // per map entry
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
