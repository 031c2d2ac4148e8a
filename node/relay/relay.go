// Package relay pushes signed prices to the contract GossipPrice of a chain. It trusts no node: a price must
// be signed by a quorum of the signers that the contract knows. With a roster, it needs that quorum too.
//
// Four kinds of goroutines share the work:
//
//   - A follower for each node verifies prices and keeps them (follow.go, internal/held).
//   - One loop reads the chain (poll.go) and pushes what is due (push.go).
//   - One reporter compares the contract with the held prices (verdict.go), and logs the result (log.go).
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
	pace   pace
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
