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

// This file contains the errors, decoding and format checks shared by all message types.

// Every error returned by a Receive method wraps one of these errors.
var (
	// ErrRejected means that no honest node could have sent the message, whatever its settings.
	ErrRejected = errors.New("rejected")
	// ErrIgnored means that this node has no use for the message. The sender is not penalized.
	ErrIgnored = errors.New("ignored")
)

func rejected(reason string) error { return fmt.Errorf("%w: %s", ErrRejected, reason) }

func ignored(reason string) error { return fmt.Errorf("%w: %s", ErrIgnored, reason) }

// WireSize returns the maximum encoded length of a message whose known fields take size bytes. It allows an
// extra 25% plus 1 KiB for fields added by future versions. Longer messages are ignored (rule 3.2).
func WireSize(size int) int { return size + size/4 + 1<<10 }

// Decode unmarshals data into m, whose known fields may take at most limit bytes. Errors wrap ErrRejected or
// ErrIgnored.
func Decode(data []byte, m proto.Message, limit int) error {
	if !hasPlausibleLists(data, m.ProtoReflect().Descriptor()) {
		return rejected("malformed message")
	}
	options := proto.UnmarshalOptions{DiscardUnknown: true}
	if err := options.Unmarshal(data, m); err != nil {
		return rejected("malformed message")
	}
	size := proto.Size(m)
	if size > limit {
		return rejected("message is too large")
	}
	if len(data) > WireSize(size) {
		return ignored("message has too much unknown data")
	}
	return nil
}

// hasPlausibleLists reports whether every element of every repeated field is long enough to be valid. This
// prevents memory amplification: an empty element takes two bytes on the wire, but a hundred times that once
// decoded.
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
		minMessage = 64 // every repeated message type contains a signature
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

// strictlyAscending reports whether pairs are in bytewise order with no duplicates (rule 3.1).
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

// maxMillis is the largest valid Unix time in milliseconds, in the year 37648.
const maxMillis = 1 << 50

// wholeMillis converts t to UTC and truncates it to milliseconds, the precision of messages and stored rows.
func wholeMillis(t time.Time) time.Time { return t.UTC().Truncate(time.Millisecond) }
