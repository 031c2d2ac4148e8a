package api

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api/internal/conns"
)

const (
	streamPath  = "/v1/stream"
	mediaStream = "text/event-stream"
	// maxStreams bounds the streams that are open at once.
	maxStreams = 1024
	// keepAlive is how often a stream without events gets an id, so that proxies keep it open.
	keepAlive = 15 * time.Second
	// batchTimeout bounds the time that a reader may take for one batch of events.
	batchTimeout = 10 * time.Second
	// reconnectAfter is how long a reader is asked to wait when its stream ends.
	reconnectAfter = 2 * time.Second
)

// streams is what all readers of /v1/stream share. It is safe for concurrent use.
type streams struct {
	places  *semaphore.Weighted // maxStreams
	ended   chan struct{}       // closed when the server stops
	open    prometheus.Gauge
	dropped prometheus.Counter
}

func newStreams(registry prometheus.Registerer) *streams {
	return &streams{
		places: semaphore.NewWeighted(maxStreams),
		ended:  make(chan struct{}),
		open: promauto.With(registry).NewGauge(prometheus.GaugeOpts{
			Name: "gossip_price_api_streams",
			Help: "Streams of /v1/stream that are open.",
		}),
		dropped: promauto.With(registry).NewCounter(prometheus.CounterOpts{
			Name: "gossip_price_api_streams_dropped_total",
			Help: "Streams that ended because their readers were too slow.",
		}),
	}
}

// endAll ends the streams, so that the server's shutdown does not wait for them. Call it once.
func (s *streams) endAll() { close(s.ended) }

// serveStream answers /v1/stream with Server-Sent Events (HTML, section 9.2).
func (s *Server) serveStream(w http.ResponseWriter, r *http.Request, q query) error {
	node, err := nodeAs[Node](s.node())
	if err != nil {
		return err
	}
	if !conns.Reserve(r.Context()) {
		return errFull
	}
	if !s.streams.places.TryAcquire(1) {
		return problemf(http.StatusServiceUnavailable, "%d streams are open, and there are no more", maxStreams)
	}
	defer s.streams.places.Release(1)
	w.Header().Set("Content-Type", mediaStream)
	w.Header().Set("X-Accel-Buffering", "no") // nginx would hold events back
	if r.Method == http.MethodHead {
		return nil
	}
	s.streams.open.Inc()
	defer s.streams.open.Dec()
	err = s.streams.sendEvents(w, r, node.Feed(), q.pair)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.streams.dropped.Inc()
	}
	return nil // the answer has begun, so no problem can be sent
}

// isEventSource reports whether a request asks for the stream as browsers do.
func isEventSource(r *http.Request) bool {
	accepted := strings.ToLower(strings.Join(r.Header.Values("Accept"), ","))
	return r.Method == http.MethodGet && r.URL.Path == streamPath && strings.Contains(accepted, mediaStream)
}

// askToReconnect sends a stream that ends at once, in place of a 503. An EventSource gives up for good at any
// status but 200. The stream has no empty line, which could reset the reader's last event id.
func askToReconnect(w http.ResponseWriter, reason string) {
	w.Header().Set("Retry-After", retryAfter)
	body := fmt.Appendf(nil, ": %s\nretry: %d", reason, reconnectAfter.Milliseconds())
	send(w, mediaStream, http.StatusOK, body)
}

// sendEvents writes the events of a pair until the reader goes, a write fails, or the server stops. An empty
// pair stands for all.
func (s *streams) sendEvents(w http.ResponseWriter, r *http.Request, feed *Feed, pair price.Pair) error {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{}) // a stream outlives readTimeout
	ticker := time.NewTicker(keepAlive)
	defer ticker.Stop()

	// In this order a reader misses no event that is added once the feed is used.
	next := feed.numberAfter(r.Header.Get("Last-Event-ID"))
	feed.markUsed()

	// notice goes out before the next batch. The first one has an id, so that a reader can resume even if the
	// stream breaks before its first event.
	previous := max(next, 1) - 1
	notice := fmt.Sprintf("retry: %d\n%s\n", reconnectAfter.Milliseconds(), feed.idLine(previous))
	for {
		events, first, added := feed.read(next)
		if first > next {
			missed := newEvent("missed", "", []byte(`{"ask":"/v1/prices"}`))
			notice += feed.idLine(first-1) + missed.text
		}
		_ = control.SetWriteDeadline(time.Now().Add(batchTimeout))
		_, _ = io.WriteString(w, notice)
		for i, e := range events {
			if pair == "" || pair == e.pair {
				_, _ = io.WriteString(w, feed.idLine(first+uint64(i))+e.text)
			}
		}
		if err := control.Flush(); err != nil { // also reports errors of the writes above
			return err
		}
		notice = ""
		next = first + uint64(len(events))
		if len(events) > 0 {
			continue // the feed may have more than one batch
		}
		select {
		case <-r.Context().Done():
			return nil
		case <-s.ended:
			// The last deadline may have passed, and the end of the answer is still to be written.
			return control.SetWriteDeadline(time.Now().Add(batchTimeout))
		case <-ticker.C:
			notice = feed.idLine(next-1) + "\n"
		case <-added:
		}
	}
}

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
