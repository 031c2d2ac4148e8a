package gossip

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log/slog"
	"math"
	"time"

	pubsub "github.com/libp2p/go-libp2p-pubsub"
	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// gossipSuffix selects the only supported gossipsub version. It is appended to the network's prefix, so
	// nodes on different networks never open gossip streams to each other.
	gossipSuffix = "/meshsub/1.2.0"

	// queueSize limits the validation queue, each peer's outbound queue, and the number of concurrent
	// validators. The library's default queue size of 32 drops messages during the burst at the start of a
	// round.
	queueSize = 1024
	// envelopeBytes is the allowance for a message's framing, in addition to its data and topic.
	envelopeBytes = 1024
	// seenTTL is how long gossipsub remembers a message for deduplication.
	seenTTL = 120 * time.Second

	// In a network of at least largeNetwork nodes, each asks only sparseMesh peers to forward messages.
	largeNetwork = 13
	sparseMesh   = 3
	// maxMesh is the size at which a mesh is pruned. It allows for replacing all of 31 members at once.
	maxMesh = 64

	// freePenalties is how many gossipsub behavior penalties (P7) a peer can incur without affecting its
	// score. Gossipsub assigns one for a GRAFT too soon after a PRUNE, or for an announced message that never
	// arrives. Honest peers incur a few during restarts and partitions.
	freePenalties = 10
	// penaltyDecay is how long penalties take to decay to the fraction fadedPenalty.
	penaltyDecay = 5 * time.Minute
	fadedPenalty = 0.01
	// scorePeriod is how often scores decay and are checked.
	scorePeriod = 5 * time.Second
)

// joinTopics starts gossipsub if any topics are configured, and returns the topics by name. Gossipsub runs
// until ctx is canceled.
func (n *Network) joinTopics(ctx context.Context, cfg Config) (map[string]*Topic, error) {
	topics := make(map[string]*Topic, len(cfg.Topics))
	if len(cfg.Topics) == 0 {
		return topics, nil
	}
	ps, err := pubsub.NewGossipSub(ctx, gossipHost{n.host, n}, n.gossipOptions(cfg)...)
	if err != nil {
		return nil, fmt.Errorf("start gossipsub: %w", err)
	}
	for _, t := range cfg.Topics {
		topic, err := n.joinTopic(ps, t)
		if err != nil {
			return nil, err
		}
		topics[t.Name] = topic
	}
	return topics, nil
}

func (n *Network) joinTopic(ps *pubsub.PubSub, cfg TopicConfig) (*Topic, error) {
	validator := func(_ context.Context, from peer.ID, m *pubsub.Message) pubsub.ValidationResult {
		return n.validate(cfg, from, m.GetData())
	}
	err := ps.RegisterTopicValidator(cfg.Name, validator, pubsub.WithValidatorConcurrency(queueSize))
	if err != nil {
		return nil, fmt.Errorf("register validator of %s: %w", cfg.Name, err)
	}
	topic, err := ps.Join(cfg.Name)
	if err != nil {
		return nil, fmt.Errorf("join %s: %w", cfg.Name, err)
	}
	// Relay instead of Subscribe: the validator consumes each message, so nobody would read a subscription.
	if _, err := topic.Relay(); err != nil {
		return nil, fmt.Errorf("relay %s: %w", cfg.Name, err)
	}
	return &Topic{network: n, topic: topic, maxBytes: cfg.MaxBytes}, nil
}

func (n *Network) gossipOptions(cfg Config) []pubsub.Option {
	var names []string
	longest := 0
	for _, t := range cfg.Topics {
		names = append(names, t.Name)
		longest = max(longest, t.MaxBytes+len(t.Name))
	}
	score, thresholds := n.scoreParams()
	return []pubsub.Option{
		pubsub.WithGossipSubProtocols([]protocol.ID{n.gossipProtocol}, n.supportsFeature),
		pubsub.WithGossipSubParams(meshParams(cfg.Nodes)),
		pubsub.WithPeerExchange(false),
		// Send this node's own messages directly to every peer on the topic, not only to the mesh.
		pubsub.WithFloodPublish(true),
		pubsub.WithMessageIdFn(messageID),
		pubsub.WithSeenMessagesTTL(seenTTL),
		// StrictNoSign alone would still allow an author field, which anyone could forge.
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(),
		pubsub.WithSubscriptionFilter(pubsub.NewAllowlistSubscriptionFilter(names...)),
		pubsub.WithMaxMessageSize(longest + envelopeBytes),
		pubsub.WithValidateQueueSize(queueSize),
		pubsub.WithValidateThrottle(queueSize),
		pubsub.WithPeerOutboundQueueSize(queueSize),
		pubsub.WithAppSpecificRpcInspector(n.admitRPC),
		pubsub.WithRawTracer(tracer{n}),
		pubsub.WithPeerScore(score, thresholds),
		pubsub.WithPeerScoreInspect(n.onScores, scorePeriod),
		pubsub.WithLogger(slog.New(errorsOnly{n.log.Handler()})),
	}
}

// meshParams adapts gossipsub's parameters to the number of nodes. If that is unknown, anyone may be able to connect,
// so it keeps the defaults, which stop strangers from filling a mesh.
func meshParams(nodes int) pubsub.GossipSubParams {
	params := pubsub.DefaultGossipSubParams()
	peers := nodes - 1
	if nodes > 0 && peers <= params.Dlo {
		// The heartbeat's main job is to announce messages to peers outside the mesh. If all nodes fit in one mesh,
		// it only grafts newcomers, and flood publishing reaches those in the meantime.
		params.HeartbeatInterval = maxTick
		params.HistoryLength = 2 // in heartbeats; keeps messages cached about as long as the default
		params.HistoryGossip = 1
	}
	if nodes >= largeNetwork {
		// Flood publishing delivers most messages, so a few copies are enough. Announcements make up for a mesh that
		// fails, so they keep their defaults.
		params.D, params.Dlo = sparseMesh, sparseMesh
		params.Dout = 0 // gossipsub requires less than D/2, rounded down
	}
	if nodes > 0 {
		// Members behind NAT hear each other only through the reachable ones, which must not prune them. This applies
		// to a small network too, because its roster can grow without a restart.
		params.Dhi = maxMesh
	}
	params.HeartbeatInitialDelay = global.UntilTick(params.HeartbeatInterval)
	return params
}

// supportsFeature enables only the mesh. With peer exchange or IDONTWANT, malicious peers could make an
// honest node exceed the rate limits of its other peers.
func (n *Network) supportsFeature(feature pubsub.GossipSubFeature, spoken protocol.ID) bool {
	// spoken is empty if there is no stream to the peer.
	return feature == pubsub.GossipSubFeatureMesh && spoken == n.gossipProtocol
}

// messageID returns sha256(topic, a zero byte, data), so identical data on different topics has different
// IDs.
func messageID(m *pb.Message) string {
	sum := sha256.New()
	_, _ = io.WriteString(sum, m.GetTopic())
	_, _ = sum.Write([]byte{0})
	_, _ = sum.Write(m.GetData())
	return string(sum.Sum(nil))
}

// scoreParams configures gossipsub to score peers by their invalid messages, which the limiter counts, and by
// its own behavior penalties. Scores are never positive: an honest peer scores 0, and an attacker cannot
// build up credit. The other score components are disabled. Rounds may be minutes apart, so there is no
// expected delivery rate, and a cluster may share one IP address.
func (n *Network) scoreParams() (*pubsub.PeerScoreParams, *pubsub.PeerScoreThresholds) {
	score := &pubsub.PeerScoreParams{
		AppSpecificScore:  func(id peer.ID) float64 { return n.limiter.score(id, time.Now()) },
		AppSpecificWeight: 1,
		// Gossipsub multiplies this weight by the square of the penalties above the threshold.
		BehaviourPenaltyWeight:    float64(banScore) / (freePenalties * freePenalties),
		BehaviourPenaltyThreshold: freePenalties,
		BehaviourPenaltyDecay:     pubsub.ScoreParameterDecayWithBase(penaltyDecay, scorePeriod, fadedPenalty),
		DecayInterval:             scorePeriod,
		DecayToZero:               fadedPenalty,
		RetainScore:               banTime / 2, // the score has expired by the time a ban ends
		SeenMsgTTL:                seenTTL,
	}
	return score, &pubsub.PeerScoreThresholds{
		GossipThreshold:  banScore,
		PublishThreshold: banScore,
		// Disable the graylist, because admitRPC already drops and counts messages from banned peers.
		GraylistThreshold: -math.MaxFloat32,
		AcceptPXThreshold: 1, // unreachable, since scores are never positive
	}
}

// onScores is called by gossipsub every scorePeriod. It also refreshes the rate limits, which saves a timer.
func (n *Network) onScores(scores map[peer.ID]float64) {
	n.limiter.refresh()
	lowest := 0.0
	for id, score := range scores {
		lowest = min(lowest, score)
		if score <= banScore {
			n.ban(id, "broken gossip promises or early grafts")
		}
	}
	n.stats.setLowestScore(lowest)
}
