package consensus

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global/price"
)

// Verdicts on received messages. Every error of a Receive method wraps one of them.
var (
	// ErrRejected says that no honest node could have sent the message under any settings.
	ErrRejected = errors.New("rejected")
	// ErrIgnored says that this node has no use for the message. That costs the sender nothing.
	ErrIgnored = errors.New("ignored")
)

func rejected(why string) error { return fmt.Errorf("%w: %s", ErrRejected, why) }

func ignored(why string) error { return fmt.Errorf("%w: %s", ErrIgnored, why) }

// WireSize returns how long a message may be whose known fields take size bytes: "A message that is longer than its
// known fields alone by more than a quarter and 1 KiB is ignored". The rest is room for fields of later versions.
func WireSize(size int) int { return size + size/4 + 1<<10 }

// Decode reads a message whose known fields take at most limit bytes. Errors wrap ErrRejected or ErrIgnored.
func Decode(data []byte, m proto.Message, limit int) error {
	if !dense(data, m.ProtoReflect().Descriptor()) ||
		(proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(data, m) != nil {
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

const (
	minListed = 64 // bytes of a message in a list: each has a signature
	minPair   = 3
)

// dense reports whether no message or text in a list is shorter than real ones. A million empty ones, of two bytes
// each, would take a hundred times as much memory.
func dense(data []byte, m protoreflect.MessageDescriptor) bool {
	for len(data) > 0 {
		number, kind, tag := protowire.ConsumeTag(data)
		length := protowire.ConsumeFieldValue(number, kind, data[max(tag, 0):])
		if tag < 0 || length < 0 {
			return false
		}
		if f := m.Fields().ByNumber(number); f != nil && f.IsList() && kind == protowire.BytesType {
			element, _ := protowire.ConsumeBytes(data[tag:])
			if f.Kind() == protoreflect.StringKind && len(element) < minPair ||
				f.Kind() == protoreflect.MessageKind && (len(element) < minListed || !dense(element, f.Message())) {
				return false
			}
		}
		data = data[tag+length:]
	}
	return true
}

// maxMillis bounds times in milliseconds: the year 37648.
const maxMillis = 1 << 50

// Observation has the prices that one node fetched in an attempt. It is never changed.
type Observation struct {
	Attempt
	Observer   signing.Address
	ObservedAt time.Time     // when its first price came, by its clock: UTC, whole milliseconds
	Pairs      []price.Pair  // ascending
	Prices     []price.Price // one for each pair

	digest  signing.Digest
	message *wire.Observation
}

// Price returns the price of a pair. seen is false if the observer had none.
func (o *Observation) Price(pair price.Pair) (p price.Price, seen bool) {
	i, seen := slices.BinarySearch(o.Pairs, pair)
	if !seen {
		return price.Price{}, false
	}
	return o.Prices[i], true
}

// newObservation signs the prices that a node fetched, of which there is at least one for each pair.
func newObservation(
	domain signing.Domain, key signing.Key, a Attempt, observedAt time.Time, quotes []price.Quote,
) (*Observation, error) {
	lines := make([]string, 0, len(quotes))
	for _, q := range quotes {
		lines = append(lines, string(q.Pair)+" "+q.Price.String()+"\n")
	}
	slices.Sort(lines) // by pair, for a space sorts before all characters of a pair
	self := key.Address()
	m := &wire.Observation{
		Observer: self[:], Round: uint64(a.Round), Attempt: a.Number, ObservedAt: uint64(observedAt.UnixMilli()),
		Prices: strings.Join(lines, ""), Signature: make([]byte, len(signing.Signature{})),
	}
	o, err := readObservation(domain, m)
	if err != nil {
		return nil, err
	}
	signature, err := key.Sign(o.digest)
	m.Signature = signature[:]
	return o, err
}

// readObservation checks the form of an observation, but not its signature.
func readObservation(domain signing.Domain, m *wire.Observation) (*Observation, error) {
	if len(m.GetObserver()) != len(signing.Address{}) || len(m.GetSignature()) != len(signing.Signature{}) ||
		m.GetObservedAt() > maxMillis || m.GetRound() > maxRound || proto.Size(m) > MaxObservation {
		return nil, rejected("form of an observation")
	}
	o := &Observation{
		Attempt:    Attempt{Round(m.GetRound()), m.GetAttempt()},
		Observer:   signing.Address(m.GetObserver()),
		ObservedAt: time.UnixMilli(int64(m.GetObservedAt())).UTC(),
		message:    m,
	}
	if err := o.readPrices(m.GetPrices()); err != nil {
		return nil, err
	}
	o.digest = domain.Digest(
		"Observation(uint64 round,uint64 attempt,uint64 observedAt,string prices)",
		signing.UintWord(m.GetRound()), signing.UintWord(m.GetAttempt()), signing.UintWord(m.GetObservedAt()),
		signing.StringWord(m.GetPrices()))
	return o, nil
}

// readPrices reads "one line for each pair, `ETH-USD 3280.25\n`, ascending by bytes, each pair once, at least one".
func (o *Observation) readPrices(text string) error {
	count := strings.Count(text, "\n")
	if count == 0 || text[len(text)-1] != '\n' {
		return rejected("prices of an observation")
	}
	o.Pairs, o.Prices = make([]price.Pair, 0, count), make([]price.Price, 0, count)
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line[:len(line)-1], " ")
		pair, err := price.ParsePair(name)
		if err != nil || (len(o.Pairs) > 0 && o.Pairs[len(o.Pairs)-1] >= pair) {
			return rejected("pairs of an observation")
		}
		p, err := price.ParseExact(value)
		if err != nil {
			return rejected("price of an observation")
		}
		o.Pairs, o.Prices = append(o.Pairs, pair), append(o.Prices, p)
	}
	return nil
}

func (o *Observation) verify() error {
	if signing.Verify(o.digest, o.Observer, signing.Signature(o.message.GetSignature())) != nil {
		return rejected("signature of an observation")
	}
	return nil
}

// Heartbeat is what a member says of itself every now and then. No heartbeat keeps a node from signing.
type Heartbeat struct {
	Signer signing.Address
	Clock  time.Time // of the signer: UTC, whole milliseconds
	Status *wire.Status

	digest    signing.Digest
	signature signing.Signature
}

func heartbeatDigest(domain signing.Domain, clock uint64, status []byte) signing.Digest {
	return domain.Digest("Heartbeat(uint64 clock,bytes status)",
		signing.UintWord(clock), signing.Word(crypto.Keccak256Hash(status)))
}

// NewHeartbeat signs a status and returns the message to publish.
func NewHeartbeat(domain signing.Domain, key signing.Key, now time.Time, status *wire.Status) ([]byte, error) {
	encoded, err := proto.MarshalOptions{Deterministic: true}.Marshal(status)
	if err != nil {
		return nil, err
	}
	clock, self := uint64(now.UnixMilli()), key.Address()
	signature, err := key.Sign(heartbeatDigest(domain, clock, encoded))
	if err != nil {
		return nil, err
	}
	return proto.Marshal(&wire.Heartbeat{Signer: self[:], Clock: clock, Status: encoded, Signature: signature[:]})
}

// ReadHeartbeat reads a message of the topic heartbeats. It does not check the signature: see Verify. Errors wrap
// ErrRejected or ErrIgnored.
func ReadHeartbeat(domain signing.Domain, data []byte) (*Heartbeat, error) {
	m, status := new(wire.Heartbeat), new(wire.Status)
	if err := Decode(data, m, MaxHeartbeat); err != nil {
		return nil, err
	}
	if len(m.GetSigner()) != len(signing.Address{}) || len(m.GetSignature()) != len(signing.Signature{}) ||
		m.GetClock() > maxMillis {
		return nil, rejected("form of a heartbeat")
	}
	if err := Decode(m.GetStatus(), status, MaxHeartbeat); err != nil {
		return nil, err
	}
	return &Heartbeat{
		Signer: signing.Address(m.GetSigner()), Clock: time.UnixMilli(int64(m.GetClock())).UTC(), Status: status,
		digest: heartbeatDigest(domain, m.GetClock(), m.GetStatus()), signature: signing.Signature(m.GetSignature()),
	}, nil
}

// Verify checks the signature. Errors wrap ErrRejected.
func (h *Heartbeat) Verify() error {
	if signing.Verify(h.digest, h.Signer, h.signature) != nil {
		return rejected("signature of a heartbeat")
	}
	return nil
}

// Want asks a peer for the certificates that the asker lacks. Of each pair and round it says whether the asker has one.
type Want struct {
	Interval    time.Duration // of the asker's rounds: "With another interval Found is empty."
	From, Until Round         // the first and the last round that it is about
	message     *wire.Want
}

// wantAge is how far back certificates are asked for, if a Want has room for it.
const wantAge = 24 * time.Hour

// WantFrom returns the first round that a Want up to a round asks for: "It goes back 24 h, or as far as a Want of 64
// KiB allows".
func (p *Policy) WantFrom(until Round) Round {
	size := 64 // everything but pairs and bits
	for _, pair := range p.Pairs {
		size += len(pair) + 2
	}
	rounds := max(1, (MaxWant-size)*8/len(p.Pairs))
	interval := Round(p.Interval / time.Second)
	rounds = min(rounds, int(wantAge/p.Interval)+1)
	return until - min(until, Round(rounds-1)*interval)
}

// NewWant returns the request for the certificates of some rounds, the last one included, that this node lacks. have
// reports whether it has a certificate for a pair and round.
func (p *Policy) NewWant(from, until Round, have func(Round, price.Pair) bool) ([]byte, error) {
	interval := Round(p.Interval / time.Second)
	m := &wire.Want{Interval: uint64(interval), From: uint64(from), Until: uint64(until)}
	for _, pair := range p.Pairs {
		m.Pairs = append(m.Pairs, string(pair))
	}
	count := int((until-from)/interval+1) * len(p.Pairs)
	m.Have = make([]byte, (count+7)/8)
	// "number (round - from) / interval x pairs + pair, the lowest bit of a byte first: 1 if the asker has a certificate"
	bit := 0
	for round := from; round <= until; round += interval {
		for _, pair := range p.Pairs {
			if have(round, pair) {
				m.Have[bit/8] |= 1 << (bit % 8)
			}
			bit++
		}
	}
	return proto.Marshal(m)
}

// ReadWant reads a peer's request. Errors wrap ErrRejected or ErrIgnored.
func ReadWant(data []byte) (*Want, error) {
	m := new(wire.Want)
	if err := Decode(data, m, MaxWant); err != nil {
		return nil, err
	}
	interval, from, until := m.GetInterval(), m.GetFrom(), m.GetUntil()
	if interval == 0 || interval > maxRound || from > until || until > maxRound || from%interval != 0 ||
		until%interval != 0 || len(m.GetPairs()) == 0 || !slices.IsSorted(m.GetPairs()) ||
		len(slices.Compact(slices.Clone(m.GetPairs()))) != len(m.GetPairs()) {
		return nil, rejected("form of a request for certificates")
	}
	// The bits bound the work of answering.
	if rounds := (until-from)/interval + 1; rounds*uint64(len(m.GetPairs())) > 8*uint64(len(m.GetHave())) {
		return nil, rejected("length of a request for certificates")
	}
	return &Want{time.Duration(interval) * time.Second, Round(from), Round(until), m}, nil
}

// Lacks reports whether the asker wants a certificate for a pair and round.
func (w *Want) Lacks(r Round, pair price.Pair) bool {
	interval := Round(w.message.GetInterval())
	i, asked := slices.BinarySearch(w.message.GetPairs(), string(pair))
	if r < w.From || r > w.Until || r%interval != 0 || !asked {
		return false
	}
	bit := int((r-w.From)/interval)*len(w.message.GetPairs()) + i
	return w.message.GetHave()[bit/8]&(1<<(bit%8)) == 0
}
