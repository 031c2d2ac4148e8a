// Package sender gets prices into a block: it sizes, prices, signs and replaces a relay's transactions, and
// reads their receipts.
//
// Each transaction has the account's next nonce at the last block. So at most one of those that wait is
// mined, and a reorganisation needs no care.
package sender

import (
	"context"
	"fmt"
	"log/slog"
	"math/big"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/consensus/signing"
)

// blocksToMine is how many blocks a transaction gets before it is replaced.
const blocksToMine = 2

// Chain has the calls that a Sender makes. It must be safe for concurrent use.
type Chain interface {
	ethereum.ContractCaller
	ethereum.GasEstimator
	ethereum.GasPricer
	ethereum.GasPricer1559
	ethereum.TransactionSender
	TransactionByHash(ctx context.Context, hash common.Hash) (tx *types.Transaction, pending bool, err error)
	TransactionReceipt(ctx context.Context, hash common.Hash) (*types.Receipt, error)
}

// Options are the settings of a Sender. All are needed.
type Options struct {
	Chain    Chain
	RPC      string // the chain's URL, to keep it out of errors
	ChainID  *big.Int
	Contract common.Address
	Key      signing.Key
	MaxFee   uint64   // wei for a unit of gas
	MaxSpend *big.Int // wei a day
	Log      *slog.Logger
}

// Account is the state of the key that pays, at one block.
type Account struct {
	Head    *types.Header
	Nonce   uint64
	Balance *big.Int // in wei
	Spent   *big.Int // today, in wei
}

// Sender sends the transactions of one key. It is not safe for concurrent use.
type Sender struct {
	Options
	account Account

	waiting  *waitingTx // nil unless a transaction was taken and is not mined
	toOutbid *offer     // of the transaction that the pool holds; nil: none
	sent     []sentTx   // whose receipts are still to be read; at most maxSent

	gasRoom     uint64 // percent above the estimate
	probeSize   int    // of the next smaller batch after a refusal in unknown words; 0: half
	lastRevert  string // empty after a success
	revertPause time.Duration
	pausedUntil time.Time

	idTaken   bool // the chain has taken a transaction for ChainID
	idRefused bool // it has refused one because of ChainID
}

// waitingTx is the last transaction that the chain's node took.
type waitingTx struct {
	hash  common.Hash
	block uint64 // the last one when it was sent
	known bool   // the node has said that its pool holds it
}

// New returns a sender. Call SetAccount before the other methods.
func New(o Options) *Sender { return &Sender{Options: o, gasRoom: firstGasRoom} }

// SetAccount takes the account at the last block, and reads the receipts of what was mined.
func (s *Sender) SetAccount(ctx context.Context, account Account, now time.Time) {
	if account.Nonce != s.account.Nonce {
		s.waiting = nil
		s.toOutbid = nil
	}
	s.account = account
	if s.waiting != nil {
		s.waiting.block = min(s.waiting.block, s.block()) // a reorganisation may shorten the chain
	}
	s.readReceipts(ctx, now)
}

// CorrectChainID signs for another id from here on, if the chain has only ever refused the present one. It
// reports whether it does.
func (s *Sender) CorrectChainID(id *big.Int) bool {
	if s.idTaken || !s.idRefused {
		return false
	}
	s.ChainID = id
	s.idRefused = false
	return true
}

// IsBusy reports whether the next transaction has to wait: for the last one to be mined, or after reverts.
func (s *Sender) IsBusy(now time.Time) bool {
	return now.Before(s.pausedUntil) || s.waiting != nil && s.block() < s.waiting.block+blocksToMine
}

// Progress says what became of the last transaction. It is empty if that was a success.
func (s *Sender) Progress() string {
	if s.lastRevert != "" {
		return "the last transaction was mined and reverted: " + s.lastRevert
	}
	if s.waiting != nil {
		return fmt.Sprintf("the RPC took transaction %s, but it is not mined", s.waiting.hash)
	}
	return ""
}

func (s *Sender) block() uint64 { return s.account.Head.Number.Uint64() }

func (s *Sender) payer() common.Address { return common.Address(s.Key.Address()) }
