package consensus_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
)

// releasedStatus describes Status as of release 4d813ca, which has fields 1 to 14.
func releasedStatus(t *testing.T) protoreflect.MessageDescriptor {
	t.Helper()
	file := protodesc.ToFileDescriptorProto(wire.File_consensus_wire_wire_proto)
	for _, m := range file.GetMessageType() {
		if m.GetName() == "Status" {
			m.Field = slices.DeleteFunc(m.GetField(), func(f *descriptorpb.FieldDescriptorProto) bool { return f.GetNumber() > 14 })
		}
	}
	released, err := protodesc.NewFile(file, nil)
	if err != nil {
		t.Fatal(err)
	}
	return released.Messages().ByName("Status")
}

// Released nodes accept unknown fields of up to a quarter of the size of the known ones, plus 1 KiB. The largest
// heartbeat sets every field, so that a new one can't be left out of the test.
func TestReleasedNodesAcceptCurrentHeartbeats(t *testing.T) {
	t.Parallel()
	descriptor := releasedStatus(t)
	protocols := []uint32{2, 3, 4, 5, 6, 7, 8, 9} // far more versions than any release supports
	digest := make([]byte, 32)
	largest := &wire.Status{
		Start: 1 << 50, Version: strings.Repeat("v", 64), Settings: map[string]string{}, Waiting: 1 << 30, WaitingSince: 1 << 50,
		Connected: make([]byte, 128), Rounds: 16, Received: slices.Repeat([]uint32{16}, 1024), Store: strings.Repeat("s", 64),
		Stored: 1 << 36, Protocols: protocols, BlockedBy: strings.Repeat("b", 32), HearsAll: true,
		Roster: &wire.RosterSummary{
			Running: digest, Next: digest, NextRound: 1 << 36, NextQuorum: 1024, Last: digest, LastRound: 1 << 36,
		},
	}
	for i := range 16 {
		largest.Settings[fmt.Sprintf("GP_ABOUTASLONGASALONGONE%d", i)] = strings.Repeat("f", 66)
	}
	set := 0
	for range largest.ProtoReflect().Range {
		set++
	}
	if all := largest.ProtoReflect().Descriptor().Fields().Len(); set != all {
		t.Errorf("the largest heartbeat sets %d fields, want all %d", set, all)
	}
	for name, status := range map[string]*wire.Status{"smallest": {Protocols: protocols}, "largest": largest} {
		data, err := proto.Marshal(status)
		if err != nil {
			t.Fatal(err)
		}
		seen := dynamicpb.NewMessage(descriptor)
		if err := consensus.Decode(data, seen, consensus.MaxHeartbeat); err != nil {
			t.Errorf("a released node rejects the %s heartbeat: %v", name, err)
		}
		if newer := len(data) - proto.Size(seen); newer != 0 {
			t.Errorf("%s: %d bytes are unknown to a released node, want 0", name, newer)
		}
		if 2*len(data) > consensus.MaxHeartbeat {
			t.Errorf("the %s heartbeat has %d bytes, want at most %d", name, len(data), consensus.MaxHeartbeat/2)
		}
	}
}
