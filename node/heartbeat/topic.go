package heartbeat

import (
	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/membership"
)

// The size of an honest heartbeat, used to compute the rate limit.
const (
	heartbeatBytes          = 2 << 10
	heartbeatBytesPerMember = 2
)

// Topic returns the topic for status heartbeats, which carry each member's status.
func Topic(env environment.Env, heard *membership.Members) gossip.TopicConfig {
	return gossip.TopicConfig{
		Name:     link.Heartbeat.Topic(env.Policy.Network),
		MaxBytes: consensus.WireSize(consensus.MaxHeartbeat),
		Limit: func() gossip.Limit {
			senders := max(consensus.MaxSigners, len(env.Policy.Admitted(env.Now())))
			messages := 3 * senders // three per interval (rule 8.7)
			size := heartbeatBytes + heartbeatBytesPerMember*senders
			return gossip.Limit{Messages: messages, Bytes: int64(messages * size), Every: heard.Interval()}
		},
		Validate: func(data []byte) error { return receive(env, heard, data) },
	}
}

// receive records a status heartbeat, and returns nil if it should be forwarded (rules 5.3 and 8.7).
func receive(env environment.Env, heard *membership.Members, data []byte) error {
	if err := heard.Receive(env.Now(), data); err != nil {
		return link.BlameSender(err)
	}
	if _, all := heard.SaidHearsAll(); all {
		return gossip.ErrNoRelay
	}
	return nil
}
