package gossip

import (
	"sync"
	"time"

	"github.com/hashicorp/golang-lru/v2/simplelru"
	pubsub "github.com/libp2p/go-libp2p-pubsub"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"
)

// Limit is the maximum traffic that an honest peer sends on a topic per period. The enforced rate is twice
// this, to allow for duplicates, with bursts of up to four periods' worth.
type Limit struct {
	Messages int           // distinct messages
	Bytes    int64         // total size of their data
	Every    time.Duration // the period
}

const (
	// repeats is how many times a peer may send the same message. Gossipsub requests an announced message
	// even if it is already in flight.
	repeats = 2
	// burstPeriods is how many periods' worth of traffic may arrive in a burst. It covers two adjacent
	// periods with duplicates, or the backlog after a partition.
	burstPeriods = 2 * repeats
	// burstLongest is how many maximum-size messages a burst may contain in addition to the Limit. A node
	// that has just started does not yet know how large its network's messages are.
	burstLongest = 8
	// overhead is the per-message cost in bytes of the frame, the topic, and three announcements of its ID.
	overhead = 256

	// controlRate is how many control entries an honest peer sends per second and topic. Gossipsub sends at
	// most one each of IHAVE, IWANT, GRAFT and PRUNE.
	controlRate = 4
	// controlSize is the average size of a control entry, assuming 30 message IDs.
	controlSize = 1024
	// controlBurst is how many control entries may arrive when a peer connects.
	controlBurst = 64

	// excessDecay is how long it takes to forgive one full burst of over-budget traffic.
	excessDecay = 10 * time.Minute
	// maxUsages limits how many peers' usage is tracked. It matches the connection limit for one IP address.
	maxUsages = maxPerAddress
	// shrink is the minimum fraction of the budget that each refresh retains, because messages sent under the
	// old budget may still be in flight.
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

// limiter tracks each peer's traffic against a per-peer budget. All peers have the same budget.
type limiter struct {
	topics []TopicConfig

	mu     sync.Mutex // guards the fields below; gossipsub calls score while holding its own lock
	budget budget
	usages *simplelru.LRU[peer.ID, *usage] // at most maxUsages
}

// usage is one peer's recent traffic. limiter.mu guards the buckets.
type usage struct {
	messages  bucket
	control   bucket
	bytes     bucket
	excess    bucket // over-budget traffic, measured in bursts
	invalid   bucket // invalid messages that have not been forgiven yet
	requester *requester
}

func newLimiter(topics []TopicConfig) *limiter {
	usages, _ := simplelru.NewLRU[peer.ID, *usage](maxUsages, nil) // fails only for a size below 1
	return &limiter{topics: topics, budget: newBudget(topics), usages: usages}
}

// spend deducts a cost from a peer's budget. within reports whether the cost fit in the budget, and flood
// whether the peer has exceeded the budget by more than a full burst.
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

func excessLimit() rateLimit { return rateLimit{rate: 1 / excessDecay.Seconds(), burst: 1} }

// countInvalid records an invalid message from a peer and reports whether the peer should be banned.
func (l *limiter) countInvalid(id peer.ID, now time.Time) (tooMany bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	tolerated := l.ensureUsage(id).invalid.tryAdd(invalidLimit(), 1, now)
	return !tolerated
}

// score returns the number of a peer's invalid messages that have not been forgiven yet, negated.
func (l *limiter) score(id peer.ID, now time.Time) float64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	if u, ok := l.usages.Peek(id); ok {
		return -u.invalid.level(invalidLimit(), now)
	}
	return 0
}

// LastHeard returns when a peer last sent anything within its gossip budget, which shows that its connection worked.
// It returns zero if there is no record.
func (n *Network) LastHeard(id peer.ID) time.Time {
	n.limiter.mu.Lock()
	defer n.limiter.mu.Unlock()
	if u, known := n.limiter.usages.Peek(id); known {
		return u.bytes.at
	}
	return time.Time{}
}

func invalidLimit() rateLimit {
	return rateLimit{rate: 1 / invalidDecay.Seconds(), burst: maxInvalid - 1}
}

// ensureRequester returns a peer's request state, creating it if necessary.
func (l *limiter) ensureRequester(id peer.ID) *requester {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ensureUsage(id).requester
}

// ensureUsage returns a peer's usage, creating it if necessary. The caller must hold l.mu.
func (l *limiter) ensureUsage(id peer.ID) *usage {
	u, ok := l.usages.Get(id)
	if !ok {
		u = &usage{requester: newRequester()}
		l.usages.Add(id, u)
	}
	return u
}

// refresh recomputes the budget from the topics' current limits. Increases apply immediately and decreases
// gradually.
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

// budget is the traffic that one peer may send across all topics.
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
	// DHT requests and rejected requests are charged as control entries, so allow one extra topic's worth.
	b.control.add(controlRate, time.Second)
	b.control.burst += controlBurst
	return b
}

// rateLimit is a bucket's capacity and drain rate.
type rateLimit struct {
	rate  float64 // per second
	burst float64
}

// add raises the limit to allow for n more units per period.
func (l *rateLimit) add(n float64, every time.Duration) {
	l.rate += repeats * n / max(every, time.Millisecond).Seconds()
	l.burst += burstPeriods * n
}

// shrunkFrom returns l, raised if necessary so that it is at least shrink times old.
func (l rateLimit) shrunkFrom(old rateLimit) rateLimit {
	return rateLimit{
		rate:  max(l.rate, old.rate*shrink),
		burst: max(l.burst, old.burst*shrink),
	}
}

// bucket is a leaky bucket. The limit is passed to each call, so a new budget applies to all peers
// immediately.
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
