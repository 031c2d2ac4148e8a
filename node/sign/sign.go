// Package sign takes a node through each round: the observer gossips its prices, and the signer collects a quorum for
// them. It may use the engine, the link, fetching, the keeper, repair and the members' heartbeats, but nothing that
// monitors the node. The signer never waits for a disk or a database.
package sign

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/heartbeat"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/forwarding"
	"github.com/gossip-price/gossip-price/node/internal/load"
	"github.com/gossip-price/gossip-price/node/keep"
	nodekey "github.com/gossip-price/gossip-price/node/key"
	"github.com/gossip-price/gossip-price/node/link"
	"github.com/gossip-price/gossip-price/node/membership"
	"github.com/gossip-price/gossip-price/node/repair/catchup"
)

// Core is the engine, with what its incoming messages touch. It exists before the node joins the network.
type Core struct {
	Engine  *consensus.Engine
	Gauge   *load.Gauge
	Changed chan struct{} // capacity 1; wakes the signer
	gate    *forwarding.Gate
}

// NewCore returns a Core with a new engine.
func NewCore(env environment.Env) *Core {
	changed := make(chan struct{}, 1)
	return &Core{
		Engine:  consensus.NewEngine(env.Policy, env.Key),
		Gauge:   new(load.Gauge),
		Changed: changed,
		gate:    forwarding.NewGate(env.Policy.Stage(), changed),
	}
}

// Parts holds the dependencies of the observer and the signer.
type Parts struct {
	environment.Env
	*Core
	Source     fetch.Source
	Averages   *average.Averages
	Members    *membership.Members
	Link       *link.Link
	Keeper     *keep.Keeper
	Syncer     *catchup.Syncer
	Heartbeats *heartbeat.Sender

	// Fetched is called after each fetch.
	Fetched func(fetch.Result)
	// Ended is called with the attempts that have ended.
	Ended func([]consensus.AttemptState)
}

// New returns a node's observer and signer. Run each in its own goroutine.
func New(parts Parts) (*Observer, *Signer) {
	control := &loadControl{Parts: &parts}
	observer := &Observer{Parts: &parts, loadControl: control, untested: parts.Policy.Pairs, halts: fetch.Halts{}}
	return observer, &Signer{Parts: &parts, loadControl: control}
}

// beginWork returns a function that records the time since this call as load. Waiting for a remote signer
// doesn't count (rule 6.1).
func (p *Parts) beginWork() (end func()) {
	began, before := time.Now(), nodekey.StateOf(p.Key).Waited
	return func() {
		waited := nodekey.StateOf(p.Key).Waited - before
		p.Gauge.AddSince(began.Add(min(waited, time.Since(began))))
	}
}
