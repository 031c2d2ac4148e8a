package gossip

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protowire"
)

// This file stops a node from announcing its own messages to peers that it has already sent them to.
//
// An announcement, which gossipsub calls IHAVE, lists the IDs of recent messages, so that a peer outside the mesh can
// request any that it has missed. That is useful for a forwarded message, which goes only to the mesh. But a node sends
// its own messages to every peer, and gossipsub still announces each of them, typically to six peers at each of three
// gossipsub heartbeats. Those 18 announcements are small, but each one wakes the process that receives it. In a healthy
// network of 16 nodes, where nothing is forwarded, they would take about a quarter of the CPU time.
//
// The library has no option to leave out a node's own messages, and turning announcements off would lose the useful
// ones too. So the node gives gossipsub streams that discard the useless announcements. A stream sees only encoded
// bytes, which is why this file inspects raw frames.
//
// For example, a node that has forwarded nothing for a minute publishes an observation. Its established peers get the
// observation and no announcement. A peer that connects a second later has missed the observation, and its stream is
// new, so announcements to it pass. Once the node forwards any message, all announcements pass for the next 6 s.

// announceWindow is an upper bound on how long gossipsub keeps announcing a message. It keeps messages for two
// heartbeats of maxTick in a small network, and for less time in any other; see meshParams.
const announceWindow = 2 * maxTick

// gossipHost is the host that gossipsub opens its streams with. It wraps each of them in a gossipStream.
type gossipHost struct {
	*Host
	network *Network
}

func (h gossipHost) NewStream(ctx context.Context, id peer.ID, protocols ...protocol.ID) (network.Stream, error) {
	s, err := h.Host.NewStream(ctx, id, protocols...)
	if err != nil {
		return nil, err
	}
	return gossipStream{Stream: s, network: h.network, opened: time.Now()}, nil
}

// gossipStream is an outgoing gossipsub stream to one peer.
type gossipStream struct {
	network.Stream
	network *Network
	opened  time.Time
}

// Write discards a frame that contains only redundant announcements, and reports it as written. The library writes one
// frame per call. A frame with any other content is sent unchanged, including its announcements.
func (s gossipStream) Write(frame []byte) (int, error) {
	if s.carriedAllRecentMessages() && onlyAnnounces(frame) {
		return len(frame), nil
	}
	return s.Stream.Write(frame)
}

// carriedAllRecentMessages reports whether the peer has been sent every message that gossipsub could announce now. If
// the node has forwarded nothing within announceWindow, those messages are all its own. If the stream has also been
// open for that long, they all went out on it.
func (s gossipStream) carriedAllRecentMessages() bool {
	lastForward := time.Unix(0, s.network.lastForward.Load())
	return time.Since(lastForward) > announceWindow && time.Since(s.opened) > announceWindow
}

// Field numbers in gossipsub's rpc.proto.
const (
	controlField = 3 // RPC.control
	ihaveField   = 1 // ControlMessage.ihave, which is repeated
)

// onlyAnnounces reports whether a frame contains nothing but announcements. A frame is a length followed by an RPC in
// Protocol Buffers encoding. The RPC's only field must be its control message, and that must have only IHAVE entries.
//
// It reads just the tags and lengths, because decoding would copy every message that the node sends.
func onlyAnnounces(frame []byte) bool {
	rpc, length := protowire.ConsumeBytes(frame)
	if length != len(frame) { // not exactly one whole frame
		return false
	}
	control, otherFields, ok := cutField(rpc, controlField)
	if !ok || len(otherFields) > 0 {
		return false
	}
	for len(control) > 0 {
		if _, control, ok = cutField(control, ihaveField); !ok {
			return false
		}
	}
	return true
}

// cutField splits an encoded message into the value of its first field and the remaining fields. ok is false unless the
// first field is complete, is length-delimited and has the wanted number.
func cutField(message []byte, want protowire.Number) (value, rest []byte, ok bool) {
	number, kind, tagLength := protowire.ConsumeTag(message)
	if number != want || kind != protowire.BytesType {
		return nil, nil, false
	}
	value, length := protowire.ConsumeBytes(message[tagLength:])
	if length < 0 {
		return nil, nil, false
	}
	return value, message[tagLength+length:], true
}
