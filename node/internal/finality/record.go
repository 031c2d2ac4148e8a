package finality

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
)

// MaxUnsettled limits the spans in a statement. A Record merges its oldest ones.
const MaxUnsettled = 32

// Record tracks a node's attestations until its journal has certificates for their prices. It is safe for concurrent
// use.
//
// Signing never waits for the disk, so the file exists only while the node is stopped. After a crash there is none,
// and every earlier round counts as unsettled.
type Record struct {
	policy consensus.Policy
	path   string
	now    func() time.Time
	// wasMissing is set if Open found no usable file.
	wasMissing bool

	mu    sync.Mutex // guards state
	state state
}

// state is the content of the file.
type state struct {
	Since   consensus.Round // the node doesn't know what it attested to before this round
	Entries []entry         // oldest first; fewer than MaxUnsettled
}

type entry struct {
	Span
	Pairs []price.Pair // those without a certificate; nil in a merged entry, which nothing settles
}

// Open takes over the record that the node's last run saved at path. The caller must hold the data directory's lock.
func Open(policy consensus.Policy, path string, now func() time.Time) *Record {
	r := &Record{policy: policy, path: path, now: now}
	data, err := os.ReadFile(path)
	if err != nil || removeDurably(path) != nil || json.Unmarshal(data, &r.state) != nil {
		r.state, r.wasMissing = state{Since: policy.RoundAt(now()) + 1}, true
	}
	r.limit()
	return r
}

// removeDurably deletes a file, which must not come back after a power failure.
func removeDurably(path string) error {
	if err := os.Remove(path); err != nil {
		return err
	}
	if dir, err := os.Open(filepath.Dir(path)); err == nil {
		_ = dir.Sync() // some systems can't sync a directory
		_ = dir.Close()
	}
	return nil
}

// Save writes the record for the next run. The node must not sign afterward.
func (r *Record) Save() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	data, err := json.Marshal(r.state)
	if err == nil {
		err = global.ReplaceFile(r.path, ".new", data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save unsettled attestations: %w", err)
	}
	return nil
}

// Attested records an attestation. Call it before publishing the attestation, or keeping its certificate.
func (r *Record) Attested(round consensus.Round, pairs []price.Pair) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.indexOf(round)
	if i < 0 {
		i = len(r.state.Entries)
		r.state.Entries = append(r.state.Entries, entry{Span: Span{round, round}})
	}
	r.state.Entries[i].Pairs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.state.Entries[i].Pairs, pairs))))
	r.limit()
}

// Kept records that the journal has a certificate.
func (r *Record) Kept(c *consensus.Certificate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.indexOf(c.Round)
	if i < 0 {
		return
	}
	r.state.Entries[i].Pairs = slices.DeleteFunc(r.state.Entries[i].Pairs, func(pair price.Pair) bool {
		_, isCertified := slices.BinarySearch(c.Pairs, pair)
		return isCertified
	})
	if len(r.state.Entries[i].Pairs) == 0 {
		r.state.Entries = slices.Delete(r.state.Entries, i, i+1)
	}
}

// Completed records that the journal has every certificate of some rounds, because every member has delivered its own.
// It then no longer matters what the node attested to in them before a crash, unless its GP_PAIRS lacked one of those
// pairs. Rule 7.6 leaves that case out.
func (r *Record) Completed(rounds Span) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if rounds.First < r.state.Since && r.state.Since <= rounds.Last+1 {
		r.state.Since = rounds.First
	}
}

// indexOf returns the index of the entry that lists a round's pairs, or -1.
func (r *Record) indexOf(round consensus.Round) int {
	return slices.IndexFunc(r.state.Entries, func(e entry) bool { return e.First == round && e.Pairs != nil })
}

// limit merges the oldest entries until a statement can list them all.
func (r *Record) limit() {
	for len(r.state.Entries) >= MaxUnsettled {
		a, b := r.state.Entries[0], r.state.Entries[1]
		merged := entry{Span: Span{min(a.First, b.First), max(a.Last, b.Last)}}
		r.state.Entries = slices.Replace(r.state.Entries, 0, 2, merged)
	}
}

// Statement returns what the node can say now. journalErr is why its journal isn't writable, or nil. It then vouches
// for no round, because certificates may be waiting in memory.
func (r *Record) Statement(journalErr error) Statement {
	s := Statement{Before: r.policy.RoundAt(r.now().Add(-r.policy.ClockSkew))} // rule 4.2, check 2
	if journalErr != nil {
		s.Before = 1 // 0 would mean no statement
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.state.Since > 0 {
		s.Unsettled = append(s.Unsettled, Span{0, r.state.Since - 1})
	}
	for _, e := range r.state.Entries {
		s.Unsettled = append(s.Unsettled, e.Span)
	}
	return s
}
