package consensus

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
)

// This file has what all messages share: verdicts, decoding, and checks of form.

// Verdicts on received messages. Every error of a Receive method wraps one of them.
var (
	// ErrRejected says that no honest node could have sent the message under any settings.
	ErrRejected = errors.New("rejected")
	// ErrIgnored says that this node has no use for the message. That costs the sender nothing.
	ErrIgnored = errors.New("ignored")
)

func rejected(why string) error { return fmt.Errorf("%w: %s", ErrRejected, why) }

func ignored(why string) error { return fmt.Errorf("%w: %s", ErrIgnored, why) }

// WireSize returns how long a message may be whose known fields take size bytes: a message that is longer
// than its known fields alone by more than a quarter and 1 KiB is ignored (rule 3.2). The rest is room for
// fields of later versions.
func WireSize(size int) int { return size + size/4 + 1<<10 }

// Decode reads a message whose known fields take at most limit bytes. Errors wrap ErrRejected or ErrIgnored.
func Decode(data []byte, m proto.Message, limit int) error {
	if !hasPlausibleLists(data, m.ProtoReflect().Descriptor()) {
		return rejected("form of the message")
	}
	options := proto.UnmarshalOptions{DiscardUnknown: true}
	if err := options.Unmarshal(data, m); err != nil {
		return rejected("form of the message")
	}
	size := proto.Size(m)
	if size > limit {
		return rejected("length of the message")
	}
	if len(data) > WireSize(size) {
		return ignored("padding")
	}
	return nil
}

// hasPlausibleLists reports whether each element of each list is long enough to be real. An empty element
// takes two bytes on the wire, but a hundred times as much memory once it is decoded.
func hasPlausibleLists(data []byte, m protoreflect.MessageDescriptor) bool {
	for len(data) > 0 {
		number, kind, tagLength := protowire.ConsumeTag(data)
		if tagLength < 0 {
			return false
		}
		data = data[tagLength:]
		valueLength := protowire.ConsumeFieldValue(number, kind, data)
		if valueLength < 0 {
			return false
		}
		field := m.Fields().ByNumber(number)
		if field != nil && field.IsList() && kind == protowire.BytesType {
			element, _ := protowire.ConsumeBytes(data)
			if !isPlausibleElement(element, field) {
				return false
			}
		}
		data = data[valueLength:]
	}
	return true
}

func isPlausibleElement(element []byte, list protoreflect.FieldDescriptor) bool {
	const (
		minPair    = len("A-B")
		minMessage = 64 // each message in a list has a signature
	)
	switch list.Kind() {
	case protoreflect.StringKind:
		return len(element) >= minPair
	case protoreflect.MessageKind:
		return len(element) >= minMessage && hasPlausibleLists(element, list.Message())
	default:
		return true
	}
}

func isAddress(b []byte) bool { return len(b) == len(signing.Address{}) }

func isSignature(b []byte) bool { return len(b) == len(signing.Signature{}) }

func isDigest(b []byte) bool { return len(b) == len(signing.Digest{}) }

// strictlyAscending checks that pairs ascend by bytes; each once (rule 3.1).
func strictlyAscending(pairs []string) bool {
	for i := 1; i < len(pairs); i++ {
		if pairs[i-1] >= pairs[i] {
			return false
		}
	}
	return true
}

func pairNames(pairs []price.Pair) []string {
	names := make([]string, len(pairs))
	for i, pair := range pairs {
		names[i] = string(pair)
	}
	return names
}

// maxMillis bounds times in milliseconds: the year 37648.
const maxMillis = 1 << 50

// wholeMillis returns a time as messages and stores keep it: in UTC, cut to milliseconds.
func wholeMillis(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }
