package simulation

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/crypto"
	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Behaviour selects whether a node is honest, and if not, how it fails.
type Behaviour int

// The behaviors that a node can have.
const (
	Honest   Behaviour = iota
	Dead               // never starts
	Silent             // publishes observations, but never proposes or co-signs
	TwoFaced           // proposes different reports to even and odd nodes, and never co-signs
	// Stalling sends each node a different report, halfway through that node's turn, and never co-signs. It
	// needs a network of four, in which it is the last node.
	Stalling
	Lying // sends only status heartbeats, every 5 s, after passing them to Node.Claims
	// Withholding follows the protocol, but sends node 0 nothing except status heartbeats. It has the same place in
	// the network as Stalling.
	Withholding
)

// faultyNode is a Byzantine member, which sends well-formed messages but violates the protocol. It has two
// hosts, one connected to the even nodes and one to the odd nodes, so that it can send them different
// messages. The honest nodes still relay those to each other. A Stalling node has one host per peer instead,
// and sends status heartbeats, so that its peers consider themselves fully connected and stop relaying.
type faultyNode struct {
	*Node
	forge  forge.Forger
	engine *consensus.Engine
	sides  []*gossip.Network
	ready  chan struct{} // capacity 1; signals that the engine has new input
}

// startFaulty runs a node as a faultyNode, and returns a function that stops it.
func (n *Network) startFaulty(member *Node) (stop func() error) {
	n.T.Helper()
	f := &faultyNode{
		Node: member, forge: forge.New(n.T, n.Settings.Network), engine: consensus.NewEngine(n.Policy(), member.key),
		sides: make([]*gossip.Network, 2), ready: make(chan struct{}, 1),
	}
	sendsHeartbeats := f.Behaviour == Stalling || f.Behaviour == Lying || f.Behaviour == Withholding
	if sendsHeartbeats {
		f.sides = make([]*gossip.Network, len(n.Nodes)-1)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	closers := make([]func() error, 0, 4)
	for side := range f.sides {
		key := member.key
		if side == 1 && !sendsHeartbeats {
			var err error
			key, err = signing.GenerateKey() // the second host's identity is not a member
			n.check(err)
		}
		peers := n.peers(func(number int) bool { return number%len(f.sides) == side })
		host := n.newHost(member.Number+side*secondHostOffset, key, func(id peer.ID) bool {
			return slices.ContainsFunc(peers, func(p peer.AddrInfo) bool { return p.ID == id })
		})
		var err error
		f.sides[side], err = gossip.New(host, gossip.Config{
			Network: n.Settings.Network, Known: peers, Static: true, Topics: []gossip.TopicConfig{
				f.topic("observations", consensus.MaxObservation, f.engine.ReceiveObservation),
				f.topic("reports", consensus.MaxReport, f.engine.ReceiveReport),
				f.topic("attestations", consensus.MaxAttestation, f.engine.ReceiveAttestation),
				f.topic("heartbeats", consensus.MaxHeartbeat, func(time.Time, []byte) error { return consensus.ErrIgnored }),
			},
		})
		n.check(err)
		running.Go(func() { _ = f.sides[side].Run(ctx) })
		closers = append(closers, f.sides[side].Close, host.Close)
	}
	if f.Behaviour != Lying {
		running.Go(func() { f.observe(ctx) })
		running.Go(func() { f.step(ctx) })
	}
	if sendsHeartbeats {
		running.Go(func() { f.sendHeartbeats(ctx) })
	}
	return func() error {
		cancel()
		running.Wait()
		var errs []error
		for _, closer := range closers {
			errs = append(errs, closer())
		}
		return errors.Join(errs...)
	}
}

func (f *faultyNode) topic(kind string, limit int, receive func(time.Time, []byte) error) gossip.TopicConfig {
	return gossip.TopicConfig{
		Name: global.Topic(f.network.Settings.Network, kind), MaxBytes: consensus.WireSize(limit),
		Validate: func(data []byte) error {
			err := receive(f.Now(), data)
			if err == nil {
				global.Notify(f.ready)
			}
			return err
		},
	}
}

func (f *faultyNode) publish(side int, kind string, data []byte) {
	_ = f.sides[side].Topic(global.Topic(f.network.Settings.Network, kind)).Publish(context.Background(), data)
}

func (f *faultyNode) publishToAll(kind string, data []byte) {
	for side := range f.sides {
		if f.Behaviour != Withholding || side > 0 || kind == "heartbeats" {
			f.publish(side, kind, data)
		}
	}
}

// observe publishes an observation in each attempt, as an honest node does.
func (f *faultyNode) observe(ctx context.Context) {
	policy := f.network.Policy()
	for ctx.Err() == nil {
		a := policy.AttemptAt(f.Now())
		_, end, _ := policy.Times(a)
		if quotes := f.quotes(ctx, f.engine.ToObserve(a)); len(quotes) > 0 {
			if data, err := f.engine.Observe(f.Now(), f.Now(), a, quotes); err == nil && data != nil {
				f.publishToAll("observations", data)
				global.Notify(f.ready)
			}
		}
		global.Wait(ctx, end.Sub(f.Now()))
	}
}

func (f *faultyNode) step(ctx context.Context) {
	for ctx.Err() == nil {
		s, err := f.engine.Step(f.Now(), f.Behaviour == Withholding)
		if err != nil {
			f.network.T.Error(err)
		}
		for _, data := range s.Reports {
			if f.Behaviour == TwoFaced {
				f.publish(0, "reports", data)
				f.publish(1, "reports", f.conflictingReport(data))
			}
			if f.Behaviour == Stalling {
				f.stall(ctx, data)
			}
			if f.Behaviour == Withholding {
				f.publishToAll("reports", data)
			}
		}
		for _, data := range s.Attestations {
			f.publishToAll("attestations", data)
		}
		wait := time.Minute
		if !s.Next.IsZero() {
			wait = s.Next.Sub(f.Now())
		}
		select {
		case <-ctx.Done():
		case <-f.ready:
		case <-time.After(wait):
		}
	}
}

// conflictingReport returns a report for the same pairs that omits another member's observation. It returns
// data unchanged if that would leave fewer observations than the quorum.
func (f *faultyNode) conflictingReport(data []byte) []byte {
	m := new(wire.Report)
	f.network.check(proto.Unmarshal(data, m))
	self := f.key.Address()
	for i, o := range m.GetObservations() {
		if signing.Address(o.GetObserver()) != self && len(m.GetObservations()) > f.network.Settings.MinimumSignerCount {
			return f.forge.Encode(f.forge.Report(m.GetPairs(), slices.Delete(m.GetObservations(), i, i+1), f.key))
		}
	}
	return data
}

// stall sends each peer a variant of the report without that peer's observation, two stages into the peer's
// turn. It does so only if this node has the first turn.
func (f *faultyNode) stall(ctx context.Context, data []byte) {
	m := new(wire.Report)
	f.network.check(proto.Unmarshal(data, m))
	began, policy := f.Now(), f.network.Policy()
	order := f.network.TurnOrder(policy.AttemptAt(began))
	if order[0] != f.Node {
		return
	}
	for turn := 1; turn < len(order); turn++ {
		global.Wait(ctx, began.Add(time.Duration(4*turn+2)*policy.Stage()).Sub(f.Now()))
		others := slices.DeleteFunc(slices.Clone(m.GetObservations()), func(o *wire.Observation) bool {
			return signing.Address(o.GetObserver()) == order[turn].key.Address()
		})
		f.publish(order[turn].Number, "reports", f.forge.Encode(f.forge.Report(m.GetPairs(), others, f.key)))
	}
}

// sendHeartbeats reports a connection to every other member.
func (f *faultyNode) sendHeartbeats(ctx context.Context) {
	settings := &f.network.Settings
	signers := strings.Trim(fmt.Sprint(settings.Signers), "[]")
	status := &wire.Status{
		Start: uint64(f.Now().UnixMilli()), Connected: []byte{0b0111},
		Settings: map[string]string{ // peers read Connected only if the member lists match
			"GP_SIGNERS":            signing.Digest(signing.StringWord(signers)).String(),
			"GP_MINIMUMSIGNERCOUNT": strconv.Itoa(settings.MinimumSignerCount),
		},
	}
	pause := 15 * time.Second
	if f.Behaviour == Lying {
		pause = 5 * time.Second
	}
	for global.Wait(ctx, pause) {
		if f.Claims != nil {
			f.Claims(status)
		}
		f.publishToAll("heartbeats", f.forge.Heartbeat(f.key, f.Now(), status))
	}
}

// TurnOrder returns the nodes sorted by their places in an attempt (rule 1.1).
func (n *Network) TurnOrder(a consensus.Attempt) []*Node {
	place := func(node *Node) []byte {
		b := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(a.Round)), a.Number)
		address := node.key.Address()
		return crypto.Keccak256(b, address[:])
	}
	return slices.SortedFunc(slices.Values(n.Nodes), func(a, b *Node) int { return bytes.Compare(place(a), place(b)) })
}
