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
	// gossipSuffix names the only version of gossipsub that is spoken. It follows the network's prefix, so
	// nodes of two networks open no gossip stream to each other.
	gossipSuffix = "/meshsub/1.2.0"

	// maxWaiting bounds the validation queue, the outbound queue of each peer, and the validators that run at
	// once. The library's 32 are too few for the start of a round, and it drops what does not fit.
	maxWaiting = 1024
	// envelopeBytes is the room that a message may take beside its data and topic.
	envelopeBytes = 1024
	// seenFor is how long gossipsub remembers a message.
	seenFor = 120 * time.Second

	// behaviourPenalties is how many of gossipsub's penalties (P7) are free. It gives one for a graft too
	// soon after a prune, or for an announced message that never arrives. Honest peers get a few when they
	// restart or when the network is cut.
	behaviourPenalties = 10
	// penaltyMemory is how long penalties take to fade to fadedPenalty of their value.
	penaltyMemory = 5 * time.Minute
	fadedPenalty  = 0.01
	// scorePeriod is how often scores decay and are checked.
	scorePeriod = 5 * time.Second
)

// joinTopics starts gossipsub, if there are topics, and returns them by name. Gossipsub runs until ctx ends.
func (n *Network) joinTopics(ctx context.Context, cfg Config) (map[string]*Topic, error) {
	topics := make(map[string]*Topic, len(cfg.Topics))
	if len(cfg.Topics) == 0 {
		return topics, nil
	}
	ps, err := pubsub.NewGossipSub(ctx, n.host, n.gossipOptions(cfg)...)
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
	err := ps.RegisterTopicValidator(cfg.Name, validator, pubsub.WithValidatorConcurrency(maxWaiting))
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
		// All peers of the topic get a message at once, not only those in the mesh.
		pubsub.WithFloodPublish(true),
		pubsub.WithMessageIdFn(messageID),
		pubsub.WithSeenMessagesTTL(seenFor),
		// StrictNoSign alone leaves a field for the author that anybody can write.
		pubsub.WithMessageSignaturePolicy(pubsub.StrictNoSign),
		pubsub.WithNoAuthor(),
		pubsub.WithSubscriptionFilter(pubsub.NewAllowlistSubscriptionFilter(names...)),
		pubsub.WithMaxMessageSize(longest + envelopeBytes),
		pubsub.WithValidateQueueSize(maxWaiting),
		pubsub.WithValidateThrottle(maxWaiting),
		pubsub.WithPeerOutboundQueueSize(maxWaiting),
		pubsub.WithAppSpecificRpcInspector(n.admitRPC),
		pubsub.WithRawTracer(tracer{n}),
		pubsub.WithPeerScore(score, thresholds),
		pubsub.WithPeerScoreInspect(n.onScores, scorePeriod),
		pubsub.WithLogger(slog.New(errorsOnly{n.log.Handler()})),
	}
}

// meshParams returns the library's parameters, with a slower heartbeat for a network that fits into one mesh.
// The heartbeat announces messages to the peers outside the mesh. Without such peers it only adds a new peer
// to the mesh, and that peer gets the node's own messages before that too.
func meshParams(nodes int) pubsub.GossipSubParams {
	params := pubsub.DefaultGossipSubParams()
	peers := nodes - 1
	if nodes > 0 && peers <= params.Dlo {
		params.HeartbeatInterval = maxTick
		params.HistoryLength = 2 // in heartbeats: messages are cached about as long as by default
		params.HistoryGossip = 1
	}
	params.HeartbeatInitialDelay = global.UntilTick(params.HeartbeatInterval)
	return params
}

// supportsFeature allows only the mesh. With peer exchange and IDONTWANT, hostile peers could make an honest
// node send more than the rate limits of its other peers allow.
func (n *Network) supportsFeature(feature pubsub.GossipSubFeature, spoken protocol.ID) bool {
	// spoken is empty for a peer to which there is no stream.
	return feature == pubsub.GossipSubFeatureMesh && spoken == n.gossipProtocol
}

// messageID is sha256(topic, a zero byte, data): the same bytes on another topic are another message.
func messageID(m *pb.Message) string {
	sum := sha256.New()
	_, _ = io.WriteString(sum, m.GetTopic())
	_, _ = sum.Write([]byte{0})
	_, _ = sum.Write(m.GetData())
	return string(sum.Sum(nil))
}

// scoreParams has gossipsub score peers by their invalid messages, which the limiter counts, and by its own
// penalties for behaviour. Nothing adds to a score: an honest peer's is 0, and no peer can save up for an
// attack. The other parts of the score are off: rounds may be minutes apart, so no rate of deliveries can be
// expected, and a cluster may share one address.
func (n *Network) scoreParams() (*pubsub.PeerScoreParams, *pubsub.PeerScoreThresholds) {
	score := &pubsub.PeerScoreParams{
		AppSpecificScore:  func(id peer.ID) float64 { return n.limiter.score(id, time.Now()) },
		AppSpecificWeight: 1,
		// Multiplied by the square of the excess.
		BehaviourPenaltyWeight:    float64(banScore) / (behaviourPenalties * behaviourPenalties),
		BehaviourPenaltyThreshold: behaviourPenalties,
		BehaviourPenaltyDecay:     pubsub.ScoreParameterDecayWithBase(penaltyMemory, scorePeriod, fadedPenalty),
		DecayInterval:             scorePeriod,
		DecayToZero:               fadedPenalty,
		RetainScore:               banTime / 2, // a peer starts afresh after a ban
		SeenMsgTTL:                seenFor,
	}
	return score, &pubsub.PeerScoreThresholds{
		GossipThreshold:  banScore,
		PublishThreshold: banScore,
		// No graylist: admitRPC drops the messages of banned peers, and counts them.
		GraylistThreshold: -math.MaxFloat32,
		AcceptPXThreshold: 1, // no score reaches it
	}
}

// onScores is called by gossipsub every scorePeriod. The rate limits share this timer.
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
