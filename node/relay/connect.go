package relay

import (
	"cmp"
	"context"
	"fmt"
	"math/big"
	"os"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/deploy/contracts"
)

// mismatchError indicates that the settings, the key and the chain don't match. Retrying can't fix that, so
// the relay becomes unready immediately instead of waiting out the delivery time.
type mismatchError string

func (e mismatchError) Error() string { return string(e) }

// connect checks the provider's chain, and reads the contract's settings.
func (l *lane) connect(ctx context.Context) (err error) {
	if l.chainID, err = l.provider.ChainID(ctx); err != nil {
		return fmt.Errorf("get chain ID: %w", err)
	}
	l.chooseChain()
	if err := l.checkChainID(); err != nil {
		return err
	}
	if l.snapshot().contract == nil {
		contract, err := contracts.Open(ctx, l.provider, common.Address(l.Contract))
		if err != nil {
			return err
		}
		l.note(func(s *laneStatus) { s.contract = contract })
	}
	return l.readSettings(ctx)
}

// chooseChain settles the relay's chain, which is the first of these that is known:
//
//  1. The chain of the first provider, unless the chain itself rejects that ID.
//  2. The chain on which the relay last sent a transaction.
//  3. The chain of the first spare that responds. The first provider overrules this as soon as it responds.
func (l *lane) chooseChain() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l == l.lanes[0] && (!l.isChainSettled || l.sender.IsChainRejected()) {
		l.chain.Store(l.chainID)
		l.isChainSettled = true
	} else if l.chain.Load() == nil {
		previous := l.previousChain()
		l.chain.Store(cmp.Or(previous, l.chainID))
		l.isChainSettled = previous != nil
	}
}

// checkChainID fails if the provider serves another chain than the relay's.
func (l *lane) checkChainID() error {
	if chain := l.chain.Load(); l.chainID.Cmp(chain) != 0 {
		return mismatchError(fmt.Sprintf("the RPC serves chain %s instead of %s; to change chains, restart the relay", l.chainID, chain))
	}
	return nil
}

// previousChain returns the chain on which the relay last sent a transaction, or nil. The relay keeps a spending file
// for each chain, with the chain's ID in its name.
func (r *Relay) previousChain() (chainID *big.Int) {
	files, _ := os.ReadDir(r.DataDir)
	var latest time.Time
	for _, file := range files {
		id := new(big.Int)
		if _, err := fmt.Sscanf(file.Name(), "relay-%d-", id); err != nil || file.Name() != r.spendingFile(id) {
			continue
		}
		if info, err := file.Info(); err == nil && info.ModTime().After(latest) {
			chainID, latest = id, info.ModTime()
		}
	}
	return chainID
}

func (r *Relay) spendingFile(chainID *big.Int) string {
	return fmt.Sprintf("relay-%s-%s.spent", chainID, r.Key.Address())
}
