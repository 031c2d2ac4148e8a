package gossip

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"
)

// Limit is the most that an honest peer sends on a topic in a period. A peer may send each message twice, and
// four periods' worth in one burst.
type Limit struct {
	Messages int           // different messages
	Bytes    int64         // of their data
	Every    time.Duration // the period
}

const (
	// repeats is how often a peer may send the same message: gossipsub requests an announced message even if
	// it is already on its way.
	repeats = 2
	// burstPeriods is how many periods of a Limit may arrive at once: two adjacent ones with repeats, or the
	// backlog after a cut.
	burstPeriods = 2 * repeats
	// burstLongest is how many messages of a topic's MaxBytes may arrive at once, whatever the Limit. A node
	// that has just started does not know yet how long the messages of its network are.
	burstLongest = 8
	// overhead is the bytes of a message beside its data: frame, topic, and three announcements of its ID.
	overhead = 256

	// controlRate is how many control entries an honest peer sends a second for each topic: gossipsub makes
	// at most one each of IHAVE, IWANT, GRAFT and PRUNE.
	controlRate = 4
	// controlSize is the average length of a control entry, with 30 message IDs.
	controlSize = 1024
	// controlBurst is how many control entries may arrive when a peer connects.
	controlBurst = 64

	// excessMemory is how long it takes to forgive one whole burst beyond the budget.
	excessMemory = 10 * time.Minute
	// maxUsages bounds the peers whose usage is remembered: as many as one address may connect.
	maxUsages = maxPerAddress
	// shrink is the share of a budget that a refresh keeps at least, because messages sent under the old
	// budget may still be on their way.
	shrink = 0.995
)

// cost is how much of a peer's budget an RPC or a request uses.
type cost struct{ messages, control, bytes int }

// costOf returns the cost of an RPC, without reading the data of its messages.
func costOf(rpc *pubsub.RPC) cost {
	messages := len(rpc.GetPublish())
	c := rpc.GetControl()
	entries := len(rpc.GetSubscriptions()) +
		len(c.GetIhave()) + len(c.GetIwant()) + len(c.GetIdontwant()) +
		len(c.GetGraft()) + len(c.GetPrune())
	if messages == 0 {
		entries = max(entries, 1) // an empty RPC is work too
	}
	return cost{messages: messages, control: entries, bytes: proto.Size(&rpc.RPC)}
}

// limiter compares what each peer sends with a budget that is the same for all peers.
type limiter struct {
	topics []TopicConfig

	mu     sync.Mutex // guards the fields below; gossipsub calls score with a lock of its own held
	budget budget
	usages *simplelru.LRU[peer.ID, *usage] // at most maxUsages
}

// usage is what one peer has used. limiter.mu guards the buckets.
type usage struct {
	messages  bucket
	control   bucket
	bytes     bucket
	excess    bucket // what arrived beyond the budget, measured in bursts
	invalid   bucket // invalid messages that are not forgiven yet
	requester *requester
}

func newLimiter(topics []TopicConfig) *limiter {
	usages, _ := simplelru.NewLRU[peer.ID, *usage](maxUsages, nil) // fails only for a size below 1
	return &limiter{topics: topics, budget: newBudget(topics), usages: usages}
}

// spend deducts a cost from a peer's budget. within reports whether the budget had room, and flood whether
// the peer has exceeded it by more than a whole burst.
func (l *limiter) spend(id peer.ID, c cost, now time.Time) (within, flood bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.ensureUsage(id)
	parts := []struct {
		bucket *bucket
		limit  rateLimit
		amount float64
	}{
		{&u.messages, l.budget.messages, float64(c.messages)},
		{&u.control, l.budget.control, float64(c.control)},
		{&u.bytes, l.budget.bytes, float64(c.bytes)},
	}
	for _, part := range parts {
		fits := part.bucket.tryAdd(part.limit, part.amount, now)
		if !fits {
			tolerated := u.excess.tryAdd(excessLimit(), part.amount/part.limit.burst, now)
			return false, !tolerated
		}
	}
	return true, false
}

func excessLimit() rateLimit { return rateLimit{rate: 1 / excessMemory.Seconds(), burst: 1} }

// countInvalid counts an invalid message of a peer.
func (l *limiter) countInvalid(id peer.ID, now time.Time) (tooMany bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tolerated := l.ensureUsage(id).invalid.tryAdd(invalidLimit(), 1, now)
	return !tolerated
}

// score is the negative number of a peer's invalid messages that are not forgiven yet.
func (l *limiter) score(id peer.ID, now time.Time) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if u, ok := l.usages.Peek(id); ok {
		return -u.invalid.level(invalidLimit(), now)
	}
	return 0
}

func invalidLimit() rateLimit {
	return rateLimit{rate: 1 / invalidMemory.Seconds(), burst: maxInvalid - 1}
}

// ensureRequester returns the state of a peer's requests, and creates it if necessary.
func (l *limiter) ensureRequester(id peer.ID) *requester {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ensureUsage(id).requester
}

// ensureUsage returns the usage of a peer, and creates it if necessary. The caller holds l.mu.
func (l *limiter) ensureUsage(id peer.ID) *usage {
	u, ok := l.usages.Get(id)
	if !ok {
		u = &usage{requester: newRequester()}
		l.usages.Add(id, u)
	}
	return u
}

// refresh recomputes the budget from the topics' current limits. It grows at once, but shrinks slowly.
func (l *limiter) refresh() {
	b := newBudget(l.topics)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.budget = budget{
		messages: b.messages.shrunkFrom(l.budget.messages),
		control:  b.control,
		bytes:    b.bytes.shrunkFrom(l.budget.bytes),
	}
}

// budget is what one peer may send on all topics together.
type budget struct{ messages, control, bytes rateLimit }

func newBudget(topics []TopicConfig) budget {
	var b budget
	for _, t := range topics {
		limit := Limit{Messages: 1024, Bytes: 8 << 20, Every: time.Second}
		if t.Limit != nil {
			limit = t.Limit()
		}
		b.messages.add(float64(limit.Messages), limit.Every)
		b.bytes.add(float64(limit.Bytes)+overhead*float64(limit.Messages), limit.Every)
		b.bytes.burst += burstLongest * float64(t.MaxBytes)
		b.control.add(controlRate, time.Second)
		b.bytes.add(controlRate*controlSize, time.Second)
	}
	// DHT requests and refused requests count as the control entries of one more topic.
	b.control.add(controlRate, time.Second)
	b.control.burst += controlBurst
	return b
}

// rateLimit is the size of a bucket and the speed at which it drains.
type rateLimit struct {
	rate  float64 // a second
	burst float64
}

// add raises the limit by n in each period.
func (l *rateLimit) add(n float64, every time.Duration) {
	l.rate += repeats * n / max(every, time.Millisecond).Seconds()
	l.burst += burstPeriods * n
}

// shrunkFrom returns l, or a little less than old if that is more.
func (l rateLimit) shrunkFrom(old rateLimit) rateLimit {
	return rateLimit{
		rate:  max(l.rate, old.rate*shrink),
		burst: max(l.burst, old.burst*shrink),
	}
}

// bucket is a leaky bucket. Each call gets the limit, so that a new budget applies to all peers at once.
type bucket struct {
	used float64
	at   time.Time // when used was measured
}

// tryAdd adds n to the bucket, unless it would overflow.
func (b *bucket) tryAdd(l rateLimit, n float64, now time.Time) bool {
	used := b.level(l, now) + n
	if used > l.burst {
		return false
	}
	b.used = used
	b.at = now
	return true
}

func (b *bucket) level(l rateLimit, now time.Time) float64 {
	drained := l.rate * now.Sub(b.at).Seconds()
	return max(0, b.used-drained)
}
