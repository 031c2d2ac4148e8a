package api

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

const (
	// maxEvents bounds what a Feed remembers. It has room for the two events of each of 1,500 pairs, which come
	// at once. An event has less than 8 KiB.
	maxEvents = 4096
	// maxBatch bounds the events that a reader gets at once.
	maxBatch = 64
)

// Feed remembers the last events of a node's prices, starting with the first reader of /v1/stream. Readers
// never hold up the node: a slow reader misses the events that the feed has dropped. A Feed is safe for
// concurrent use.
type Feed struct {
	name     int64       // when it began; tells its ids from those of a feed before a restart
	recorded func() bool // Node.Recorded

	mu     sync.Mutex    // guards what follows
	used   bool          // there has been a reader
	events []event       // the last ones, with consecutive numbers; no entry is ever changed
	next   uint64        // number of the next event; events begin at 1
	added  chan struct{} // closed when an event is added, and replaced then
}

// event is made once for all readers.
type event struct {
	pair price.Pair
	text string // all but the id
}

func newEvent(kind string, pair price.Pair, data []byte) event {
	return event{pair, fmt.Sprintf("event: %s\ndata: %s\n\n", kind, data)}
}

// NewFeed returns an empty feed. The time becomes part of its ids. recorded reports whether the node's source
// replays recorded prices.
func NewFeed(now time.Time, recorded func() bool) *Feed {
	return &Feed{name: now.UnixMilli(), recorded: recorded, next: 1, added: make(chan struct{})}
}

// Used reports whether there has been a reader. Until then a feed remembers nothing.
func (f *Feed) Used() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.used
}

// Certified adds a price that a quorum has signed. It never waits for a reader.
func (f *Feed) Certified(row consensus.Row) { f.add("certificate", Price{Row: row}) }

// Stored adds a price that a member has reported as stored. The zero address says that this node has seen or
// written the row itself. It never waits for a reader.
func (f *Feed) Stored(row consensus.Row, by signing.Address) {
	p := Price{Row: row}
	if by != (signing.Address{}) {
		p.StoredBy = &by
	}
	f.add("stored", p)
}

func (f *Feed) add(kind string, p Price) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.used {
		return
	}
	p.Source = sourceLabel(f.recorded())
	data, _ := json.Marshal(p) // can't fail for a signed price
	f.events = append(f.events, newEvent(kind, p.Pair, data))
	if len(f.events) > maxEvents {
		f.events = f.events[1:]
	}
	f.next++
	close(f.added)
	f.added = make(chan struct{})
}

// markUsed makes the feed remember events.
func (f *Feed) markUsed() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.used = true
}

// numberAfter returns the number of the event that follows an id. A new reader has no id, and starts with the
// next event. An unknown id gives 0, which is before all events, so the reader learns that it missed some.
func (f *Feed) numberAfter(id string) uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	if id == "" {
		return f.next
	}
	name, text, _ := strings.Cut(id, "-")
	last, err := strconv.ParseUint(text, 10, 63)
	if err != nil || name != strconv.FormatInt(f.name, 10) || last >= f.next {
		return 0
	}
	return last + 1
}

// read returns a batch of events that starts at a number, and the number of its first event. That number is
// higher than from if events were dropped. The channel is closed when the feed gets another event.
func (f *Feed) read(from uint64) (events []event, first uint64, added <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	oldest := f.next - uint64(len(f.events))
	first = max(from, oldest)
	events = f.events[first-oldest:]
	return events[:min(len(events), maxBatch)], first, f.added
}

// idLine returns the line that names an event in a stream.
func (f *Feed) idLine(number uint64) string { return fmt.Sprintf("id: %d-%d\n", f.name, number) }
