package sender

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
)

// MaxPrices bounds the prices of a transaction. As the first prices of their pairs they need 8 million gas.
const MaxPrices = 100

// Send sends one transaction with as many of the rows as the ceilings allow. The rows are of one certificate,
// the most urgent first. The error wraps a contracts.Refusal if the contract does not take them, which costs
// nothing.
func (s *Sender) Send(ctx context.Context, rows []consensus.Row) error {
	fees, err := s.chooseOffer(ctx)
	if err != nil {
		return err
	}
	size := min(len(rows), MaxPrices)
	err = s.sendBatch(ctx, rows[:size], fees)
	for size > 1 && needsSmallerBatch(err) {
		size /= 2
		err = s.sendBatch(ctx, rows[:size], fees)
	}
	switch {
	case err == nil:
		s.probeSize = 0
	case needsSmallerBatch(err):
		s.toOutbid = nil // the chain's own price may fit, and the pool may have lost what it took
	case size > 1 && isUnknownRefusal(err):
		return s.probe(ctx, rows[:size], fees)
	}
	return err
}

// probe tries one smaller batch, because a node may word a ceiling in a way of its own. The refusal may as
// well be a limit of requests, so the next smaller size waits for the next call.
func (s *Sender) probe(ctx context.Context, rows []consensus.Row, fees offer) error {
	size := len(rows) / 2
	if s.probeSize > 0 {
		size = min(size, s.probeSize)
	}
	err := s.sendBatch(ctx, rows[:size], fees)
	s.probeSize = size
	if err != nil {
		s.probeSize = size / 2
	}
	return err
}

func (s *Sender) sendBatch(ctx context.Context, rows []consensus.Row, fees offer) error {
	rows = slices.Clone(rows)
	slices.SortFunc(rows, func(a, b consensus.Row) int { return cmp.Compare(a.Pair, b.Pair) })
	tx, err := s.makeTransaction(ctx, rows, fees)
	if err != nil {
		return err
	}
	err = contracts.PlainError(s.Chain.SendTransaction(ctx, tx), s.RPC)
	if !isAnswer(err) || matches(err, alreadyKnown) { // without an answer it may have arrived too
		s.awaitReceipt(tx)
	}
	if err != nil && !matches(err, alreadyKnown) {
		return s.handleRefusal(err, tx)
	}
	s.waiting = &waitingTx{hash: tx.Hash(), block: s.block(), known: err != nil}
	s.toOutbid = &fees
	s.idTaken = true
	first := &rows[0]
	s.Log.Info("sent", "pair", first.Pair, "price", first.Price, "prices", len(rows), "round", first.RoundTime,
		"network", first.Network, "round_time", first.RoundTime, "tx", tx.Hash(), "nonce", tx.Nonce())
	return nil
}

// ErrNonceUsed is returned if the transaction that was to be replaced has just been mined.
var ErrNonceUsed = errors.New("the RPC says that the transaction's nonce is used")

func (s *Sender) handleRefusal(err error, tx *types.Transaction) error {
	switch {
	case matches(err, poolHoldsAnother): // such as one of an earlier process
		s.toOutbid = &offer{tip: tx.GasTipCap(), feeCap: tx.GasFeeCap()}
		s.waiting = nil
	case matches(err, nonceUsed) && s.waiting != nil:
		s.waiting = nil
		return ErrNonceUsed
	case matches(err, lacksCoins):
		return fmt.Errorf("send coins to %s: the RPC refuses the transaction: %w", s.Key, err)
	case matches(err, wrongChain):
		s.idRefused = true
		return fmt.Errorf("send transaction for chain %s, which the RPC names as its own: %w", s.ChainID, err)
	}
	return fmt.Errorf("send transaction: %w", err)
}
