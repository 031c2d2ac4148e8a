// Package relay pushes signed prices to the contract GossipPrice of a chain. It trusts no node: a price must
// be signed by a quorum of the signers that the contract knows. With a roster, it needs that quorum too.
//
// Four kinds of goroutines share the work:
//
//   - A follower for each node verifies prices and keeps them (follow.go, internal/held).
//   - One loop reads the chain (poll.go) and pushes what is due (push.go).
//   - One reporter compares the contract with the held prices (verdict.go), and logs the result (report.go).
//     It never waits for the chain, so it keeps logging while the RPC hangs.
//   - One watcher reloads the roster file, if there is one (roster.go).
package relay

import (
	"context"
	"fmt"
	"log/slog"
	"math/big"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/sync/semaphore"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
	"github.com/gossip-price/gossip-price/node/relay/internal/held"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

const (
	// idleInterval is the time between two polls while nothing is due, and the longest one after faults.
	idleInterval = time.Minute
	// busyInterval is the time between two polls while something is due. A new price waits as long for the
	// others of its round.
	busyInterval = 3 * time.Second
	// pollTimeout bounds one poll of the chain.
	pollTimeout = time.Minute
)

// Options are the settings of a relay. All are needed.
type Options struct {
	config.Relay
	Key     signing.Key // pays
	Chain   Chain
	Log     *slog.Logger
	Metrics prometheus.Registerer
}

// Relay pushes prices.
type Relay struct {
	Options
	chain   *sharedChain // all calls go through it, none to Options.Chain
	gauges  gauges
	held    *held.Prices
	streams atomic.Int32  // that are open
	wake    chan struct{} // capacity 1: a price or a roster came

	// Set by connect.
	chainID  atomic.Pointer[big.Int] // a poll may correct it
	contract *contracts.Deployed

	// changingRules lets one goroutine at a time read and apply rules, so old ones never replace new ones.
	changingRules *semaphore.Weighted

	mu     sync.Mutex // guards status
	status status

	// Only the loop uses what follows.
	sender *sender.Sender
	timing chainTiming
	turns  map[price.Pair]turn // of the pairs that are due
	nonce  uint64              // at the last poll

	reported reported // only the reporter uses it
}

// New returns a relay. Run it once.
func New(o Options) *Relay {
	r := &Relay{
		Options:       o,
		chain:         newSharedChain(o.Chain),
		wake:          make(chan struct{}, 1),
		changingRules: semaphore.NewWeighted(1),
		reported:      reported{warnings: newThrottle()},
	}
	r.status.deliveryTime = r.deliveryTime()
	r.held = held.New(o.Pairs, r.status.deliveryTime)
	r.gauges = r.registerGauges()
	return r
}

// Run pushes prices until ctx ends. While contract, key and nodes don't belong together it pushes nothing,
// and says so.
func (r *Relay) Run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { r.keepReporting(ctx) })
	for failures := 1; r.recordRead(ctx, r.connect) != nil; failures++ {
		if !global.Wait(ctx, backoff(failures)) {
			return
		}
	}
	workers.Go(func() { r.watchRoster(ctx) })
	for _, node := range r.Nodes {
		workers.Go(func() { r.follow(ctx, api.NewClient(node)) })
	}
	r.keepPolling(ctx)
}

// connect reads the roster, asks the chain for what never changes, and the contract for its settings.
func (r *Relay) connect(ctx context.Context) error {
	if err := r.openRoster(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	chainID, err := r.chain.ChainID(ctx)
	if err != nil {
		return fmt.Errorf("ask the chain for its id: %w", err)
	}
	r.chainID.Store(chainID)
	if r.contract, err = contracts.Open(ctx, r.chain, common.Address(r.Contract)); err != nil {
		return r.explainNoContract(err)
	}
	r.sender = sender.New(sender.Options{
		Chain: r.chain, RPC: r.RPC, ChainID: chainID, Contract: common.Address(r.Contract),
		Key: r.Key, MaxFee: r.MaxFee, MaxSpend: r.MaxSpend, Log: r.Log,
	})
	return r.readSettings(ctx)
}

func (r *Relay) keepPolling(ctx context.Context) {
	failures := 0
	for ctx.Err() == nil {
		wait := idleInterval
		busy, err := r.poll(ctx)
		if busy {
			wait = busyInterval
		}
		if err == nil {
			failures = 0
		} else {
			failures++
			wait = r.waitAfter(failures)
		}
		select {
		case <-ctx.Done():
		case <-time.After(wait):
		case <-r.wake:
			global.Wait(ctx, busyInterval)
		}
	}
}

// waitAfter returns the time to the next poll after faults in a row. It stays short while the contract is up
// to date: another relay may deliver, and this relay must see that within the delivery time.
func (r *Relay) waitAfter(failures int) time.Duration {
	if r.assessContract().missing == "" {
		return min(backoff(failures), 2*busyInterval)
	}
	return backoff(failures)
}

// backoff doubles with each fault, because the chain's node may count requests.
func backoff(failures int) time.Duration {
	const mostDoublings = 5
	return min(busyInterval<<min(failures-1, mostDoublings), idleInterval)
}

// status is what the goroutines of a relay tell each other. Its slices are replaced, never changed.
type status struct {
	roster       *roster.File // nil without GP_SIGNERS
	settings     contracts.Settings
	firstRelease bool

	// Of the last poll that could read the contract.
	seen         []seenPrice // in the order of Pairs; nil before the first poll
	block        uint64
	blockTime    time.Time
	readAt       time.Time
	deliveryTime time.Duration

	unreadSince time.Time // when the first read began that has not succeeded; zero: none
	readErr     error     // of the last read
	pushErr     error     // of the last push, until one is taken
	progress    string    // what became of the last transaction, unless that was a success
	waitsFor    string    // why the last poll sent nothing, if that is no fault
	nodeErr     error     // why a stream ended last, until one opens
}

// seenPrice is a price that readers of the contract get.
type seenPrice struct {
	contracts.Stored
	deliveryTime time.Duration // the delivery time when the price was first seen; fixed, so its age limit is too
}

func (r *Relay) snapshot() status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.status
}

func (r *Relay) update(change func(*status)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.status)
}

// recordRead runs a read of the chain, and records since when the relay is without an answer.
func (r *Relay) recordRead(ctx context.Context, read func(context.Context) error) error {
	r.update(func(s *status) {
		if s.unreadSince.IsZero() {
			s.unreadSince = time.Now()
		}
	})
	err := contracts.PlainError(read(ctx), r.RPC)
	r.update(func(s *status) {
		s.readErr = err
		if err == nil {
			s.unreadSince = time.Time{}
		}
	})
	return err
}
