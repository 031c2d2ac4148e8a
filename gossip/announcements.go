package gossip

import (
	"context"
	"time"

	"github.com/libp2p/go-libp2p/core/network"
	"github.com/libp2p/go-libp2p/core/peer"
	"github.com/libp2p/go-libp2p/core/protocol"
	"google.golang.org/protobuf/encoding/protowire"
)

// Gossipsub announces each recent message up to 18 times, including the node's own, which it has already sent to
// every peer. Each announcement wakes its receiver. The library has no option against that, so this file filters them
// out of its streams.

// cacheTime is the longest that gossipsub keeps a message for the peers that it announces it to; see meshParams.
const cacheTime = 2 * maxTick

// gossipHost is the host that gossipsub opens its streams with.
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

type gossipStream struct {
	network.Stream
	network *Network
	opened  time.Time
}

// Write skips announcements if this stream has carried every message that they can refer to. That is so if the node
// has forwarded none lately, and the stream isn't new. The library writes one frame per call.
func (s gossipStream) Write(frame []byte) (int, error) {
	sinceForward := time.Since(time.Unix(0, s.network.lastForward.Load()))
	if min(sinceForward, time.Since(s.opened)) > cacheTime && onlyAnnounces(frame) {
		return len(frame), nil
	}
	return s.Stream.Write(frame)
}

// onlyAnnounces reports whether a frame is a whole RPC that contains nothing but IHAVE entries.
func onlyAnnounces(frame []byte) bool {
	const rpcControl, controlIHave = 3, 1 // field numbers
	rpc, length := protowire.ConsumeBytes(frame)
	if length != len(frame) {
		return false
	}
	control, rest, ok := cutField(rpc, rpcControl)
	for ok && len(control) > 0 {
		_, control, ok = cutField(control, controlIHave)
	}
	return ok && len(rest) == 0
}

// cutField returns the value of a message's first field and the fields after it, if the first has the given number.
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
