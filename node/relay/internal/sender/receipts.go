package sender

import (
	"context"
	"errors"
	"math/big"
	"slices"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

const (
	// maxSent bounds the transactions whose receipts are looked for. The oldest one goes first.
	maxSent = 16
	// maxAsks is how often a receipt is asked for: a node may have the block before the receipt.
	maxAsks = 3

	// Each revert costs coins, so the pause after one doubles until a transaction succeeds.
	firstRevertPause = 3 * time.Second
	maxRevertPause   = 5 * time.Minute
)

// sentTx is a transaction that may have reached the pool.
type sentTx struct {
	*types.Transaction
	asks int
}

func (s *Sender) awaitReceipt(tx *types.Transaction) {
	s.sent = slices.DeleteFunc(s.sent, func(sent sentTx) bool { return sent.Hash() == tx.Hash() })
	s.sent = append(s.sent, sentTx{Transaction: tx})
	s.sent = s.sent[max(len(s.sent)-maxSent, 0):]
}

// readReceipts finds out which transaction of each used nonce was mined, and how it ended.
func (s *Sender) readReceipts(ctx context.Context, now time.Time) {
	receipts := make([]*types.Receipt, len(s.sent))
	var calls sync.WaitGroup
	for i, tx := range s.sent {
		if tx.Nonce() < s.account.Nonce {
			s.sent[i].asks++
			calls.Go(func() { receipts[i] = askReceipt(ctx, s.Chain, tx.Hash()) })
		}
	}
	calls.Wait()
	settled := map[uint64]bool{} // by nonce
	for i, tx := range s.sent {
		if receipts[i] != nil {
			settled[tx.Nonce()] = true
			s.recordReceipt(ctx, tx.Transaction, receipts[i], now)
		}
	}
	s.sent = slices.DeleteFunc(s.sent, func(tx sentTx) bool { return settled[tx.Nonce()] || tx.asks >= maxAsks })
}

// askReceipt returns nil after an error: the contract shows whether the prices arrived.
func askReceipt(ctx context.Context, chain Chain, hash common.Hash) *types.Receipt {
	receipt, err := chain.TransactionReceipt(ctx, hash)
	if err != nil { // the client also returns a receipt that it could not read
		return nil
	}
	return receipt
}

func (s *Sender) recordReceipt(ctx context.Context, tx *types.Transaction, r *types.Receipt, now time.Time) {
	if r.Status == types.ReceiptStatusSuccessful {
		s.lastRevert = ""
		s.revertPause = 0
		return
	}
	reason := s.explainRevert(ctx, tx, r)
	s.Log.Warn("a transaction was mined and reverted", "tx", tx.Hash(), "block", r.BlockNumber,
		"reason", reason.Error(), "gas", r.GasUsed, "coins", spending.Format(costOf(tx, r)))
	if errors.Is(reason, contracts.Refusal("NothingNew")) { // another relay was faster
		return
	}
	if errors.Is(reason, errOutOfGas) {
		s.gasRoom = min(2*s.gasRoom, maxGasRoom)
	}
	s.lastRevert = reason.Error()
	s.pausedUntil = now.Add(s.revertPause)
	s.revertPause = min(max(2*s.revertPause, firstRevertPause), maxRevertPause)
}

var errOutOfGas = errors.New("it ran out of gas")

// explainRevert repeats the call at the transaction's block, because a receipt has no reason.
func (s *Sender) explainRevert(ctx context.Context, tx *types.Transaction, r *types.Receipt) error {
	// A call inside the contract that runs out of gas leaves a 64th (EIP-150).
	if r.GasUsed >= tx.Gas()-tx.Gas()/64 {
		return errOutOfGas
	}
	call := ethereum.CallMsg{From: s.payer(), To: tx.To(), Data: tx.Data()}
	_, err := s.Chain.CallContract(ctx, call, r.BlockNumber)
	if refusal, refused := errors.AsType[contracts.Refusal](contracts.PlainError(err, s.RPC)); refused {
		return contracts.PlainError(refusal, s.RPC)
	}
	return errors.New("the RPC does not say why")
}

// costOf returns what the gas of a transaction cost, in wei. A rollup may charge for the data besides.
func costOf(tx *types.Transaction, r *types.Receipt) *big.Int {
	gasPrice := r.EffectiveGasPrice
	if gasPrice == nil {
		gasPrice = tx.GasFeeCap()
	}
	return new(big.Int).Mul(gasPrice, new(big.Int).SetUint64(r.GasUsed))
}
