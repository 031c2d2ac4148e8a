// Package sender gets prices into a block: it sizes, prices, signs and replaces a relay's transactions, and
// reads their receipts.
//
// Each transaction has the account's next nonce at the last block. So at most one of those that wait is
// mined, and a reorganisation needs no care.
package sender

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/ethereum/go-ethereum"
	"github.com/ethereum/go-ethereum/common"
	"github.com/ethereum/go-ethereum/core/types"
	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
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

// Chain nodes have no common codes for their refusals. These expressions match the words of Geth, Erigon,
// Nethermind, Besu, Reth, anvil and OpenEthereum, in any case.
var (
	alreadyKnown     = anyCase(`already[ _]?(known|imported|exists|in)\b|\bknown transaction|tx with same hash`)
	poolHoldsAnother = anyCase(`replacement.*(underpriced|too low|not ?allowed)|could not replace|` +
		`same nonce|OwnNonceAlreadyUsed`)
	nonceUsed  = anyCase(`nonce (is )?too low|OldNonce`)
	lacksCoins = anyCase(`insufficient ?(funds|balance)|exceeds account balance`)
	wrongChain = anyCase(`chain ?id|invalid sender`)
	tooLarge   = anyCase(`out ?of ?gas|gas ?(limit|cap|required)|(fee|configured) cap|oversized|too (large|big)|size`)
)

func anyCase(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)` + pattern) }

func matches(err error, words *regexp.Regexp) bool {
	return err != nil && words.MatchString(err.Error())
}

// isAnswer reports whether an error is the answer of a chain's node, and not a fault on the way to it.
func isAnswer(err error) bool {
	_, answered := errors.AsType[rpc.Error](err)
	return answered
}

// needsSmallerBatch reports whether a smaller batch may pass.
func needsSmallerBatch(err error) bool {
	if _, own := errors.AsType[ceilingError](err); own {
		return true
	}
	if status, ok := errors.AsType[rpc.HTTPError](err); ok {
		return status.StatusCode == http.StatusRequestEntityTooLarge
	}
	if matches(err, poolHoldsAnother) { // some nodes go on to compare fee caps
		return false
	}
	return matches(err, lacksCoins) || matches(err, tooLarge)
}

// isUnknownRefusal reports whether the chain's node refuses a batch, and the words don't show why.
func isUnknownRefusal(err error) bool {
	_, byContract := errors.AsType[contracts.Refusal](err)
	byPool := matches(err, poolHoldsAnother) || matches(err, nonceUsed) || matches(err, wrongChain)
	understood := byContract || byPool
	return isAnswer(err) && !understood
}
