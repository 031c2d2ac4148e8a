package gossip

import (
	"errors"
	"maps"
	"sync"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
)

// Counts contains cumulative counters for the messages and requests received from peers. Each message ends up
// in exactly one of the counters from Limited to Accepted. A message that is still being validated appears
// only in Received.
type Counts struct {
	Received uint64 // all messages, including duplicates

	Limited   uint64 // dropped unread: the peer exceeded its rate limit
	Refused   uint64 // dropped unread: the peer is banned
	Foreign   uint64 // for a topic that this node has not joined
	Duplicate uint64 // identical to a message seen in the last 120 s
	Authored  uint64 // had an author, signature or sequence number; penalizes the sender
	QueueFull uint64 // dropped: the validation queue was full
	Throttled uint64 // dropped: too many validators were running
	Oversize  uint64 // larger than the topic's MaxBytes; penalizes the sender
	Ignored   uint64 // by the Validator
	Rejected  uint64 // by the Validator; penalizes the sender
	Accepted  uint64 // by the Validator

	Outbound uint64 // outgoing RPCs dropped because a peer's queue was full
	Banned   uint64 // bans issued

	RequestsAnswered, RequestsRefused uint64 // incoming requests
}

// Causes returns the number of received messages for each outcome, keyed by the outcome's name.
func (c Counts) Causes() map[string]uint64 {
	return map[string]uint64{
		"limited":    c.Limited,
		"refused":    c.Refused,
		"foreign":    c.Foreign,
		"duplicate":  c.Duplicate,
		"authored":   c.Authored,
		"queue_full": c.QueueFull,
		"throttled":  c.Throttled,
		"oversize":   c.Oversize,
		"ignored":    c.Ignored,
		"rejected":   c.Rejected,
		"accepted":   c.Accepted,
	}
}

// Counts returns a snapshot of the message and request counters.
func (n *Network) Counts() Counts {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	return n.stats.counts
}

// Meshes returns the size of each topic's mesh, keyed by topic name. The mesh is the set of peers to which
// the node eagerly forwards messages.
func (n *Network) Meshes() map[string]int {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	sizes := make(map[string]int, len(n.topics))
	for topic := range n.topics {
		sizes[topic] = 0
	}
	for p := range n.stats.mesh {
		sizes[p.topic]++
	}
	return sizes
}

// LowestScore returns the lowest score of any peer, including recently disconnected ones. It is at most a few
// seconds old. An honest peer's score is 0; a peer with -5 or less is banned.
func (n *Network) LowestScore() float64 {
	n.stats.mu.Lock()
	defer n.stats.mu.Unlock()
	return n.stats.lowestScore
}

// stats collects values for metrics. Nothing else depends on them.
type stats struct {
	topics map[string]bool // the names of the joined topics; never changes

	mu          sync.Mutex // guards the fields below; gossipsub calls in while holding its own locks
	counts      Counts
	mesh        map[meshPeer]struct{} // at most one entry per connected peer and topic
	lowestScore float64
}

// meshPeer is a peer in the mesh of a topic.
type meshPeer struct {
	topic string
	id    peer.ID
}

func newStats(topics []TopicConfig) *stats {
	names := make(map[string]bool)
	for _, t := range topics {
		names[t.Name] = true
	}
	return &stats{topics: names, mesh: make(map[meshPeer]struct{})}
}

// count calls increment with the lock held.
func (s *stats) count(increment func(*Counts)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	increment(&s.counts)
}

// countArrived counts the messages in an RPC. A non-nil err is the reason they are being dropped unread.
func (s *stats) countArrived(messages []*pb.Message, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.Received += uint64(len(messages))
	switch {
	case errors.Is(err, errBanned):
		s.counts.Refused += uint64(len(messages))
	case err != nil:
		s.counts.Limited += uint64(len(messages))
	default:
		for _, m := range messages {
			if !s.topics[m.GetTopic()] {
				s.counts.Foreign++ // gossipsub drops it without calling the tracer
			}
		}
	}
}

func (s *stats) setLowestScore(score float64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lowestScore = score
}

// tracer counts the events that only gossipsub sees.
type tracer struct{ *Network }

// RejectMessage is called for each message that gossipsub rejects or ignores.
func (t tracer) RejectMessage(m *pubsub.Message, reason string) {
	switch reason {
	case pubsub.RejectValidationFailed, pubsub.RejectValidationIgnored: // already counted by validate
	case pubsub.RejectValidationQueueFull:
		t.stats.count(func(c *Counts) { c.QueueFull++ })
	case pubsub.RejectValidationThrottled:
		t.stats.count(func(c *Counts) { c.Throttled++ })
	default: // it has an author, a signature or a sequence number
		t.stats.count(func(c *Counts) { c.Authored++ })
		t.Penalize(m.ReceivedFrom)
	}
}

func (t tracer) DuplicateMessage(*pubsub.Message) { t.stats.count(func(c *Counts) { c.Duplicate++ }) }

// DropRPC is called if a peer's outbound queue is full, but also if a new peer has subscribed before it has a queue.
// That peer gets announcements once its stream is open.
func (t tracer) DropRPC(_ *pubsub.RPC, id peer.ID) {
	if t.hasStream(id) {
		t.stats.count(func(c *Counts) { c.Outbound++ })
	}
}

func (t tracer) Graft(id peer.ID, topic string) {
	t.stats.mu.Lock()
	defer t.stats.mu.Unlock()
	t.stats.mesh[meshPeer{topic, id}] = struct{}{}
}

func (t tracer) Prune(id peer.ID, topic string) {
	t.stats.mu.Lock()
	defer t.stats.mu.Unlock()
	delete(t.stats.mesh, meshPeer{topic, id})
}

// OnClosedOutboundStream is called when a peer disconnects. Gossipsub does not call Prune in that case.
func (t tracer) OnClosedOutboundStream(id peer.ID) {
	t.stats.mu.Lock()
	defer t.stats.mu.Unlock()
	maps.DeleteFunc(t.stats.mesh, func(p meshPeer, _ struct{}) bool { return p.id == id })
}

func (tracer) OnNewOutboundStream(peer.ID, protocol.ID)             {}
func (tracer) Join(string)                                          {}
func (tracer) Leave(string)                                         {}
func (tracer) ValidateMessage(*pubsub.Message)                      {}
func (tracer) DeliverMessage(*pubsub.Message)                       {}
func (tracer) ThrottlePeer(peer.ID)                                 {}
func (tracer) RecvRPC(*pubsub.RPC)                                  {}
func (tracer) SendRPC(*pubsub.RPC, peer.ID)                         {}
func (tracer) SendRPCCompleted(*pubsub.RPC, peer.ID, time.Duration) {}
func (tracer) UndeliverableMessage(*pubsub.Message)                 {}
