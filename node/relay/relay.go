// Package relay pushes signed prices to the contract GossipPrice of a chain. It trusts no node: a price must
// be signed by a quorum of the signers that the contract knows. With a roster, it must hold by that too.
//
// Three kinds of goroutines share the work:
//
//   - A follower for each node verifies prices and holds them (follow.go).
//   - One loop looks at the chain (look.go) and pushes what is due (push.go).
//   - One reporter compares the contract with the held prices (verdict.go), and logs the result (report.go).
//     It never waits for the chain, so it also speaks while a look hangs.
package relay

import (
	"context"
	"fmt"
	"log/slog"
	"math/big"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/accounts/abi/bind/v2"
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
	// idle is the time between two looks while nothing is due, and the longest one after faults.
	idle = time.Minute
	// soon is the time between two looks while something is due. A new price waits as long for the others of
	// its round.
	soon = 3 * time.Second
	// lookTimeout bounds one look at the chain.
	lookTimeout = time.Minute
)

// Chain is what a relay asks of a chain, as ethclient.Client has it. It must be safe for concurrent use.
//
// If it also has that client's TransactionReceipt, the relay logs transactions that revert.
type Chain interface {
	bind.ContractBackend
	ethereum.ChainIDReader
	ethereum.ChainStateReader
}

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
	gauges  gauges
	held    *held.Prices
	streams atomic.Int32  // that are open
	news    chan struct{} // capacity 1: a price or a roster came

	// Set by begin.
	chainID  atomic.Pointer[big.Int] // a look may correct it
	contract *contracts.Deployed

	// changingRules lets one goroutine at a time read and apply rules, so old ones never replace new ones.
	changingRules *semaphore.Weighted

	mu     sync.Mutex // guards status
	status status

	// Only the loop uses what follows.
	sender *sender.Sender
	pace   pace
	turns  map[price.Pair]turn // of the pairs that are due
	nonce  uint64              // at the last look

	reported reported // only the reporter uses it
}

// New returns a relay. Run it once.
func New(o Options) *Relay {
	r := &Relay{
		Options:       o,
		news:          make(chan struct{}, 1),
		changingRules: semaphore.NewWeighted(1),
	}
	r.status.patience = r.patience()
	r.held = held.New(o.Pairs, r.status.patience)
	r.gauges = r.registerGauges()
	return r
}

// Run pushes prices until ctx ends. While contract, key and nodes don't belong together it pushes nothing,
// and says so.
func (r *Relay) Run(ctx context.Context) {
	var workers sync.WaitGroup
	defer workers.Wait()
	workers.Go(func() { r.keepReporting(ctx) })
	for failures := 1; r.recordRead(ctx, r.begin) != nil; failures++ {
		if !global.Wait(ctx, backoff(failures)) {
			return
		}
	}
	workers.Go(func() { r.watchRoster(ctx) })
	for _, node := range r.Nodes {
		workers.Go(func() { r.follow(ctx, api.NewClient(node)) })
	}
	r.keepLooking(ctx)
}

// begin reads the roster, asks the chain for what never changes, and the contract for its settings.
func (r *Relay) begin(ctx context.Context) error {
	if err := r.openRoster(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	chainID, err := r.Chain.ChainID(ctx)
	if err != nil {
		return fmt.Errorf("ask the chain for its id: %w", err)
	}
	r.chainID.Store(chainID)
	if r.contract, err = contracts.Open(ctx, r.Chain, common.Address(r.Contract)); err != nil {
		return r.explainNoContract(err)
	}
	r.sender = sender.New(sender.Options{
		Chain: r.Chain, RPC: r.RPC, ChainID: chainID, Contract: common.Address(r.Contract),
		Key: r.Key, MaxFee: r.MaxFee, MaxSpend: r.MaxSpend, Log: r.Log,
	})
	return r.readSettings(ctx)
}

func (r *Relay) keepLooking(ctx context.Context) {
	failures := 0
	for ctx.Err() == nil {
		wait := idle
		busy, err := r.look(ctx)
		if busy {
			wait = soon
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
		case <-r.news:
			global.Wait(ctx, soon)
		}
	}
}

// waitAfter returns the time to the next look after faults in a row. It stays short while the contract keeps
// its promise: another relay may deliver, and this one must see that in time.
func (r *Relay) waitAfter(failures int) time.Duration {
	if r.judge().missing == "" {
		return min(backoff(failures), 2*soon)
	}
	return backoff(failures)
}

// backoff doubles with each fault, because the chain's node may count requests.
func backoff(failures int) time.Duration {
	const mostDoublings = 5
	return min(soon<<min(failures-1, mostDoublings), idle)
}
