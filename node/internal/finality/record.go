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

const (
	// MaxUnsettled limits the spans in a statement. A Record merges its oldest ones.
	MaxUnsettled = 32
	// SettleRounds is for how many rounds a certificate can settle an attestation. Peers that compare only recent
	// rounds would miss a later one.
	SettleRounds = 100
)

// Record tracks a node's attestations until its journal has certificates for their prices. It is safe for concurrent
// use.
//
// Signing never waits for the disk, so the file exists only while the node is stopped. After a crash there is none,
// and every earlier round counts as unsettled.
type Record struct {
	policy consensus.Policy
	path   string
	now    func() time.Time

	mu      sync.Mutex // guards entries
	entries []entry    // oldest first; at most MaxUnsettled
}

type entry struct {
	Span
	Pairs []price.Pair // those without a certificate; nil if they are unknown, so that nothing settles the entry
}

// Open takes over the record that the node's last run saved at path. The caller must hold the data directory's lock.
func Open(policy consensus.Policy, path string, now func() time.Time) *Record {
	r := &Record{policy: policy, path: path, now: now}
	data, err := os.ReadFile(path)
	if err != nil || removeDurably(path) != nil || json.Unmarshal(data, &r.entries) != nil {
		r.entries = []entry{{Span: Span{0, policy.RoundAt(now())}}}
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
	data, err := json.Marshal(r.entries)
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
		i = len(r.entries)
		r.entries = append(r.entries, entry{Span: Span{round, round}})
	}
	r.entries[i].Pairs = slices.Compact(slices.Sorted(slices.Values(slices.Concat(r.entries[i].Pairs, pairs))))
	r.limit()
}

// Kept records that the journal has a certificate.
func (r *Record) Kept(c *consensus.Certificate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i := r.indexOf(c.Round)
	if i < 0 || r.now().Sub(c.Round.Start()) > SettleRounds*r.policy.Interval {
		return
	}
	r.entries[i].Pairs = slices.DeleteFunc(r.entries[i].Pairs, func(pair price.Pair) bool {
		_, isCertified := slices.BinarySearch(c.Pairs, pair)
		return isCertified
	})
	if len(r.entries[i].Pairs) == 0 {
		r.entries = slices.Delete(r.entries, i, i+1)
	}
}

// indexOf returns the index of the entry that lists a round's pairs, or -1.
func (r *Record) indexOf(round consensus.Round) int {
	return slices.IndexFunc(r.entries, func(e entry) bool { return e.First == round && e.Pairs != nil })
}

// limit merges the oldest entries until a statement can list them all.
func (r *Record) limit() {
	for len(r.entries) > MaxUnsettled {
		a, b := r.entries[0], r.entries[1]
		r.entries = slices.Replace(r.entries, 0, 2, entry{Span: Span{min(a.First, b.First), max(a.Last, b.Last)}})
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
	for _, e := range r.entries {
		s.Unsettled = append(s.Unsettled, e.Span)
	}
	return s
}
