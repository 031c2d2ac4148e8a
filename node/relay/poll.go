package relay

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"path/filepath"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum/common"
	"golang.org/x/sync/errgroup"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/relay/internal/held"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

// view is the chain's state at one block. Each call for it names that block: behind a load balancer some
// servers lag, and the relay would pay again for a price that is already stored.
type view struct {
	sender.Account
	stored   []contracts.Stored // in the order of Pairs
	readable []contracts.Stored // stored, but without first prices that count only from the next block on
}

func (v *view) block() uint64 { return v.Head.Number.Uint64() }

func (v *view) time() time.Time { return time.Unix(int64(v.Head.Time), 0) }

// hidesPrice reports whether the contract has a pair's first price, and readers don't get it yet.
func (v *view) hidesPrice() bool {
	sameRound := func(a, b contracts.Stored) bool { return a.Round.Equal(b.Round) }
	return !slices.EqualFunc(v.stored, v.readable, sameRound)
}

// poll reads the chain once, and sends a transaction if a price is due and it is this relay's turn. It
// reports whether the next poll has to come soon.
func (r *Relay) poll(ctx context.Context) (busy bool, err error) {
	timeout := pollTimeout
	if r.contract.FirstRelease && !r.chain.concurrent { // one call for each pair, one after the other
		timeout += time.Duration(len(r.Pairs)) * time.Second
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	v := new(view)
	if err := r.recordRead(ctx, func(ctx context.Context) error { return r.read(ctx, v) }); err != nil {
		return false, err
	}
	if err := r.countSpending(v); err != nil {
		r.update(func(s *status) { s.pushErr = err })
		return false, err
	}
	r.sender.SetAccount(ctx, v.Account, time.Now())
	r.publishProgress()
	busy, err = r.push(ctx, v)
	return busy || v.hidesPrice(), err
}

// read fills a view, and publishes it. Calls that don't depend on each other run at once.
func (r *Relay) read(ctx context.Context, v *view) error {
	began := time.Now()
	var calls errgroup.Group
	calls.Go(func() error { return r.readSettings(ctx) })
	calls.Go(func() error { return r.readBlock(ctx, v) })
	idErr := r.checkChainID(ctx)
	err := calls.Wait()
	if idErr != nil { // another chain explains all other errors
		return idErr
	}
	if err != nil {
		return err
	}
	r.timing.record(v.Head, began, time.Now())
	r.publish(v)
	return nil
}

// checkChainID keeps the relay on the chain of its start, unless the chain itself has refused that id.
func (r *Relay) checkChainID(ctx context.Context) error {
	id, err := r.chain.ChainID(ctx)
	if err != nil {
		return fmt.Errorf("ask the chain for its id: %w", err)
	}
	known := r.chainID.Load()
	if id.Cmp(known) == 0 {
		return nil
	}
	if !r.sender.CorrectChainID(id) {
		return mismatchError(fmt.Sprintf("GP_RELAYRPC has chain id %s, and had %s when the relay started: "+
			"mend the RPC, or restart the relay", id, known))
	}
	r.chainID.Store(id)
	return nil
}

func (r *Relay) readBlock(ctx context.Context, v *view) error {
	head, err := r.chain.HeaderByNumber(ctx, nil)
	if err != nil {
		return fmt.Errorf("ask the chain for its last block: %w", err)
	}
	v.Head = head
	payer := common.Address(r.Key.Address())
	var calls errgroup.Group
	calls.Go(func() (err error) {
		if v.Nonce, err = r.chain.NonceAt(ctx, payer, head.Number); err != nil {
			return fmt.Errorf("ask the chain for the relay's nonce: %w", err)
		}
		return nil
	})
	calls.Go(func() (err error) {
		if v.Balance, err = r.chain.BalanceAt(ctx, payer, head.Number); err != nil {
			return fmt.Errorf("ask the chain for the relay's balance: %w", err)
		}
		return nil
	})
	calls.Go(func() (err error) {
		if v.stored, err = r.contract.Newest(ctx, head.Number, r.Pairs); err != nil {
			return r.explainNoContract(err)
		}
		v.readable = r.withoutHidden(ctx, v)
		return nil
	})
	return calls.Wait()
}

// withoutHidden returns the stored prices, but clears a pair's first price if the last block stored it:
// readers still get NoPrice. It reads the previous block only when a pair has just got its first price.
func (r *Relay) withoutHidden(ctx context.Context, v *view) []contracts.Stored {
	seen := r.snapshot().seen
	gotFirst := false
	for i, stored := range v.stored {
		hadNone := len(seen) == 0 || seen[i].Price == nil
		gotFirst = gotFirst || hadNone && stored.Price != nil
	}
	if !gotFirst || r.contract.FirstRelease {
		return v.stored
	}
	before, err := r.contract.Newest(ctx, new(big.Int).Sub(v.Head.Number, big.NewInt(1)), r.Pairs)
	if err != nil { // the node may keep no older state, and the next block shows the price anyway
		return v.stored
	}
	readable := slices.Clone(v.stored)
	for i := range readable {
		if before[i].Price == nil {
			readable[i] = contracts.Stored{}
		}
	}
	return readable
}

// publish hands a view to the reporter and the metrics.
func (r *Relay) publish(v *view) {
	before := r.snapshot().seen
	deliveryTime := r.deliveryTime()
	seen := make([]seenPrice, len(r.Pairs))
	for i, stored := range v.readable {
		seen[i] = seenPrice{Stored: stored, deliveryTime: deliveryTime}
		if len(before) > 0 && before[i].Round.Equal(stored.Round) {
			seen[i].deliveryTime = before[i].deliveryTime
		}
		r.gauges.setRound(r.Pairs[i], stored)
	}
	r.gauges.balance.Set(spending.Coins(v.Balance))
	r.update(func(s *status) {
		s.seen = seen
		s.block = v.block()
		s.blockTime = v.time()
		s.readAt = time.Now()
		s.deliveryTime = deliveryTime
	})
	r.held.SetTiming(time.Now(), v.time(), deliveryTime)
}

func (r *Relay) countSpending(v *view) error {
	path := filepath.Join(r.DataDir, fmt.Sprintf("relay-%s-%s.spent", r.chainID.Load(), r.Key.Address()))
	spent, err := spending.Count(path, v.Head.Time, v.Nonce, v.Balance, r.Log)
	if err != nil {
		return fmt.Errorf("count what is spent: %w", err)
	}
	v.Spent = spent
	r.gauges.spent.Set(spending.Coins(spent))
	return nil
}

// mismatchError says that settings, key and chain don't belong together. A retry can't fix that, so the relay
// stops being ready immediately, without waiting for the delivery time.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }

func (r *Relay) explainNoContract(err error) error {
	if errors.Is(err, contracts.ErrNoContract) {
		return fmt.Errorf("chain %s has no contract at GP_RELAYCONTRACT, %s", r.chainID.Load(), r.Contract)
	}
	return err
}

// readSettings asks whose prices the contract takes: its owner may change that.
func (r *Relay) readSettings(ctx context.Context) error {
	if err := r.changingRules.Acquire(ctx, 1); err != nil {
		return fmt.Errorf("ask the contract for settings: %w", err)
	}
	defer r.changingRules.Release(1)
	settings, err := r.contract.Settings(ctx, nil)
	if err != nil {
		return r.explainNoContract(err)
	}
	before := r.snapshot().settings
	r.update(func(s *status) {
		s.settings = settings
		s.firstRelease = r.contract.FirstRelease
	})
	if !slices.EqualFunc(before.Terms, settings.Terms, isSameTerm) {
		r.logTerms(settings.Terms)
		r.applyRules()
	}
	for _, term := range settings.Terms {
		if term.Has(r.Key.Address()) {
			return mismatchError(fmt.Sprintf("the key in %s signs prices: a relay needs one of its own", r.KeyPath()))
		}
	}
	return nil
}

func isSameTerm(a, b contracts.Term) bool { return a.From.Equal(b.From) && a.Equal(b.Term) }

func (r *Relay) logTerms(terms []contracts.Term) {
	for _, term := range terms {
		log := r.Log
		if !term.From.IsZero() {
			log = log.With("from", term.From)
		}
		log.Info("the contract takes prices of these signers", "chain", r.chainID.Load(), "contract", r.Contract,
			"network", r.contract.Network, "signers", term.Members, "quorum", term.Quorum, "pays", r.Key)
		if slices.ContainsFunc(term.Members, health.DevelopmentKey) {
			log.Warn("anybody can forge prices of this contract: " +
				"it takes signatures of development keys that everybody knows")
		}
	}
}

// applyRules verifies the held prices by the present settings and roster. The caller holds changingRules.
func (r *Relay) applyRules() {
	s := r.snapshot()
	rules := held.Rules{Network: r.contract.Network, Contract: s.settings, RosterPath: r.SignersFile}
	if s.roster != nil {
		rules.Roster = s.roster.Current()
	}
	dropped := r.held.SetRules(rules)
	if len(dropped) == 0 {
		return
	}
	row := &dropped[0].Row
	r.Log.Warn("a price is dropped", "pair", row.Pair, "round", row.RoundTime, "network", row.Network,
		"round_time", row.RoundTime, "reason", dropped[0].Reason, "prices", len(dropped))
}
