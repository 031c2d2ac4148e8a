package simulation

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"google.golang.org/protobuf/proto"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/test/forge"
)

// Behaviour is how a node behaves.
type Behaviour int

// The behaviours of nodes.
const (
	Honest   Behaviour = iota
	Dead               // never starts
	Silent             // observes, and neither proposes nor co-signs
	TwoFaced           // proposes one answer to nodes with even numbers and another to the others, and co-signs none
)

// liar is a member that speaks the protocol and does not keep to it. It has two hosts: one knows the nodes with even
// numbers, the other the rest. Honest nodes pass on what they get.
type liar struct {
	*Node
	forge  forge.Forger
	engine *consensus.Engine
	faces  [2]*gossip.Network
	ready  chan struct{} // of capacity 1: the engine has received something
}

// startLiar starts a liar and returns what stops it.
func (n *Network) startLiar(by *Node) (stop func() error) {
	n.T.Helper()
	l := &liar{
		Node: by, forge: forge.New(n.T, n.Settings.Network), engine: consensus.NewEngine(n.Policy(), by.key),
		ready: make(chan struct{}, 1),
	}
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	closing := make([]func() error, 0, 4)
	for face := range l.faces {
		key := by.key
		if face == 1 {
			var err error
			key, err = signing.GenerateKey() // of a peer that is no member
			n.check(err)
		}
		some := n.peers(func(number int) bool { return number%2 == face })
		host := n.plug(by.Number+face*faces, key, func(id peer.ID) bool {
			return slices.ContainsFunc(some, func(p peer.AddrInfo) bool { return p.ID == id })
		})
		var err error
		l.faces[face], err = gossip.New(host, gossip.Config{
			Network: n.Settings.Network, Known: some, Static: true, Topics: []gossip.TopicConfig{
				l.topic("observations", consensus.MaxObservation, l.engine.ReceiveObservation),
				l.topic("reports", consensus.MaxReport, l.engine.ReceiveReport),
				l.topic("attestations", consensus.MaxAttestation, l.engine.ReceiveAttestation),
			},
		})
		n.check(err)
		running.Go(func() { _ = l.faces[face].Run(ctx) })
		closing = append(closing, l.faces[face].Close, host.Close)
	}
	running.Go(func() { l.observe(ctx) })
	running.Go(func() { l.step(ctx) })
	return func() error {
		cancel()
		running.Wait()
		var errs []error
		for _, f := range closing {
			errs = append(errs, f())
		}
		return errors.Join(errs...)
	}
}

func (l *liar) topic(kind string, limit int, receive func(time.Time, []byte) error) gossip.TopicConfig {
	return gossip.TopicConfig{
		Name: global.Topic(l.network.Settings.Network, kind), MaxBytes: consensus.WireSize(limit),
		Validate: func(data []byte) error {
			err := receive(l.Now(), data)
			if err == nil {
				global.Notify(l.ready)
			}
			return err
		},
	}
}

func (l *liar) publish(face int, kind string, data []byte) {
	_ = l.faces[face].Topic(global.Topic(l.network.Settings.Network, kind)).Publish(context.Background(), data)
}

// observe publishes an observation in each attempt, as an honest node does.
func (l *liar) observe(ctx context.Context) {
	policy := l.network.Policy()
	for ctx.Err() == nil {
		a := policy.AttemptAt(l.Now())
		_, end, _ := policy.Times(a)
		if quotes := l.quotes(ctx, l.engine.ToObserve(a)); len(quotes) > 0 {
			if data, err := l.engine.Observe(l.Now(), l.Now(), a, quotes); err == nil && data != nil {
				l.publish(0, "observations", data)
				l.publish(1, "observations", data)
				global.Notify(l.ready)
			}
		}
		global.Wait(ctx, end.Sub(l.Now()))
	}
}

func (l *liar) step(ctx context.Context) {
	for ctx.Err() == nil {
		s, err := l.engine.Step(l.Now(), false)
		if err != nil {
			l.network.T.Error(err)
		}
		for _, data := range s.Reports {
			if l.Behaviour == TwoFaced {
				l.publish(0, "reports", data)
				l.publish(1, "reports", l.other(data))
			}
		}
		wait := time.Minute
		if !s.Next.IsZero() {
			wait = s.Next.Sub(l.Now())
		}
		select {
		case <-ctx.Done():
		case <-l.ready:
		case <-time.After(wait):
		}
	}
}

// other returns a report of the same pairs that leaves out an observation, if enough are left.
func (l *liar) other(data []byte) []byte {
	m := new(wire.Report)
	l.network.check(proto.Unmarshal(data, m))
	self := l.key.Address()
	for i, o := range m.GetObservations() {
		if signing.Address(o.GetObserver()) != self && len(m.GetObservations()) > l.network.Settings.MinimumSignerCount {
			return l.forge.Encode(l.forge.Report(m.GetPairs(), slices.Delete(m.GetObservations(), i, i+1), l.key))
		}
	}
	return data
}
