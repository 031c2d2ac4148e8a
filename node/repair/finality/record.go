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
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/atomicfile"
)

// MaxUnsettled is the most ranges that a statement may list.
const MaxUnsettled = 32

// maxEntries leaves room in a statement for the range of unrecorded rounds.
const maxEntries = MaxUnsettled - 1

// Record tracks the node's unsettled rounds: those in which it may have attested to a price for which its journal has no
// certificate. Another member may hold such a certificate, so the node lists these rounds in its statement (rule 7.6).
// Listing too many rounds only keeps answers from becoming final, but omitting one could make a final answer wrong. A
// Record is safe for concurrent use.
//
// A round is unsettled for one of three reasons, and each ends differently:
//
//   - The node attested in it. The round is settled once the journal has a certificate for each of those pairs. If the
//     attempt failed and no later one succeeded, the round stays unsettled.
//   - It is in a merged entry, because there were too many rounds of the first kind to list. It stays unsettled.
//   - It is unrecorded, which means that it precedes the record. It is settled once every member is a witness for it,
//     and for all later unrecorded rounds.
//
// Signing never waits for the disk, so the record lives in memory. Save writes it to a file when the node stops, and Open
// deletes that file, so that a crash can't leave a stale one behind. A node that starts without the file begins a new
// record with the next round.
//
// For example, with one-minute rounds, a node attests to BTC-USD and ETH-USD at 12:20, but gets a certificate only for
// ETH-USD. Its statement lists the round of 12:20, also after a clean restart. If it crashes instead and restarts at
// 12:34, its statement lists every round up to 12:34. Once every member is a witness for 07:35 to 12:34, it lists only the
// rounds before 07:35.
type Record struct {
	policy consensus.Policy
	path   string
	now    func() time.Time
	isNew  bool

	mu    sync.Mutex // guards state
	state state
}

// state is the content of the file. Other releases read it, so the JSON names and the null of a merged entry are fixed.
type state struct {
	// RecordedFrom is where the record begins. All earlier rounds are unrecorded.
	RecordedFrom consensus.Round `json:"Since"`
	// Entries are the unsettled rounds that the record knows of, oldest first.
	Entries []entry `json:"Entries"`
}

// entry is either one round with the attested pairs that have no certificate yet, or a merged range without pairs.
type entry struct {
	Range
	Pairs []price.Pair `json:"Pairs"` // sorted
}

// merge returns one entry that covers two entries and all rounds between them. It drops their pairs, so the record can
// never tell that the certificates have arrived, and a merged entry is never settled.
func merge(a, b entry) entry {
	return entry{Range: Range{min(a.First, b.First), max(a.Last, b.Last)}}
}

func (e entry) isMerged() bool { return e.Pairs == nil }

// Open takes over the record that the node's last run saved at path. If the file is missing or damaged, or can't be
// deleted, Open begins a new record. The caller must hold the data directory's lock.
func Open(policy consensus.Policy, path string, now func() time.Time) *Record {
	r := &Record{policy: policy, path: path, now: now}
	if saved, err := takeFile(path); err == nil {
		r.state = saved
	} else {
		// An earlier run may have attested in the current round, so that round is unrecorded too.
		r.state, r.isNew = state{RecordedFrom: policy.RoundAt(now()) + 1}, true
	}
	r.mergeOldest()
	return r
}

// IsNew reports whether Open found no usable file, which is one sign of an unclean start (rule 7.7).
func (r *Record) IsNew() bool { return r.isNew }

// takeFile reads a saved record and deletes its file.
func takeFile(path string) (saved state, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return state{}, err
	}
	if err := removeDurably(path); err != nil {
		return state{}, err
	}
	err = json.Unmarshal(data, &saved)
	return saved, err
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
		err = atomicfile.Write(r.path, data, 0o600)
	}
	if err != nil {
		return fmt.Errorf("save unsettled attestations: %w", err)
	}
	return nil
}

// Attested records an attestation, which makes its round unsettled. Call it before publishing the attestation, and before
// keeping its certificate.
func (r *Record) Attested(round consensus.Round, pairs []price.Pair) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i, found := r.findEntry(round)
	if !found {
		i = len(r.state.Entries)
		r.state.Entries = append(r.state.Entries, entry{Range: Range{round, round}})
	}
	e := &r.state.Entries[i]
	e.Pairs = slices.Concat(e.Pairs, pairs)
	slices.Sort(e.Pairs)
	e.Pairs = slices.Compact(e.Pairs)
	r.mergeOldest()
}

// Kept records that the journal has a certificate. That settles its round if no other attested pair is waiting for one.
// It has no effect on merged entries or on unrecorded rounds.
func (r *Record) Kept(c *consensus.Certificate) {
	r.mu.Lock()
	defer r.mu.Unlock()
	i, found := r.findEntry(c.Round)
	if !found {
		return
	}
	e := &r.state.Entries[i]
	e.Pairs = slices.DeleteFunc(e.Pairs, func(pair price.Pair) bool {
		_, isCertified := slices.BinarySearch(c.Pairs, pair)
		return isCertified
	})
	if len(e.Pairs) == 0 {
		r.state.Entries = slices.Delete(r.state.Entries, i, i+1)
	}
}

// WitnessedByAll records that every member is a witness for some rounds, which settles the unrecorded ones among them.
// The journal has all of their certificates, so it doesn't matter what the node attested to in them. A node fetches only
// the pairs in its own GP_PAIRS, so this relies on the assumption of rule 7.6 that members use the same pairs.
//
// The unrecorded rounds are a single range, which can only shrink from its end. So the call has no effect unless the
// rounds include the last unrecorded one. It never removes an entry.
func (r *Record) WitnessedByAll(rounds Range) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if unrecorded, ok := r.unrecorded(); ok && rounds.contains(unrecorded.Last) {
		r.state.RecordedFrom = rounds.First
	}
}

// Statement returns what the node can say about its signing at this moment. journalErr is why its journal isn't writable,
// or nil.
func (r *Record) Statement(journalErr error) Statement {
	// The node accepts signatures for GP_CLOCKSKEW after a round ends (rule 4.2, check 2).
	s := Statement{ClosedBefore: r.policy.RoundAt(r.now().Add(-r.policy.ClockSkew))}
	if journalErr != nil {
		// Certificates of any round may be waiting in memory, where a peer's request doesn't find them.
		s.ClosedBefore = NothingClosed
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if unrecorded, ok := r.unrecorded(); ok {
		s.Unsettled = append(s.Unsettled, unrecorded)
	}
	for _, e := range r.state.Entries {
		s.Unsettled = append(s.Unsettled, e.Range)
	}
	return s
}

// unrecorded returns the rounds that precede the record, if there are any.
func (r *Record) unrecorded() (_ Range, ok bool) {
	if r.state.RecordedFrom == BeginningOfTime {
		return Range{}, false
	}
	return Range{BeginningOfTime, r.state.RecordedFrom - 1}, true
}

// findEntry returns the index of the entry that lists a round's pairs.
func (r *Record) findEntry(round consensus.Round) (i int, found bool) {
	i = slices.IndexFunc(r.state.Entries, func(e entry) bool { return e.First == round && !e.isMerged() })
	return i, i >= 0
}

// mergeOldest merges the oldest entries until a statement can list them all. For example, after failed attestations in 40
// rounds, the oldest 10 form one merged entry, and the other 30 keep their own.
func (r *Record) mergeOldest() {
	for len(r.state.Entries) > maxEntries {
		merged := merge(r.state.Entries[0], r.state.Entries[1])
		r.state.Entries = slices.Replace(r.state.Entries, 0, 2, merged)
	}
}
