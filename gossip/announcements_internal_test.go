package gossip

import (
	"testing"

	pb "github.com/libp2p/go-libp2p-pubsub/pb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
)

func TestOnlyWholeFramesOfAnnouncementsAreDiscarded(t *testing.T) {
	t.Parallel()
	ihave := []*pb.ControlIHave{{TopicID: new("a"), MessageIDs: []string{"1", "2"}}, {TopicID: new("b")}}
	for name, c := range map[string]struct {
		rpc  *pb.RPC
		want bool
	}{
		"announcements":  {&pb.RPC{Control: &pb.ControlMessage{Ihave: ihave}}, true},
		"with a graft":   {&pb.RPC{Control: &pb.ControlMessage{Ihave: ihave, Graft: []*pb.ControlGraft{{}}}}, false},
		"with a message": {&pb.RPC{Control: &pb.ControlMessage{Ihave: ihave}, Publish: []*pb.Message{{}}}, false},
		"a request":      {&pb.RPC{Control: &pb.ControlMessage{Iwant: []*pb.ControlIWant{{}}}}, false},
		"empty":          {&pb.RPC{}, false},
	} {
		data, err := proto.Marshal(c.rpc)
		if err != nil {
			t.Fatal(err)
		}
		frame := protowire.AppendBytes(nil, data)
		if got := onlyAnnounces(frame); got != c.want {
			t.Errorf("%s: onlyAnnounces = %t, want %t", name, got, c.want)
		}
		for length := range frame {
			if onlyAnnounces(frame[:length]) {
				t.Errorf("%s: the first %d bytes are discarded, want them sent", name, length)
			}
		}
	}
}
