package sender

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/evmrpc"
)

// This file decides what to do after the RPC has rejected a transaction. The error's wording only selects what to try
// first. It may be unknown or misread, so no rejection rules out the market's bid or a smaller batch for long.

// ErrNonceUsed is returned if the transaction being replaced has just been mined.
var ErrNonceUsed = errors.New("the RPC reports that the transaction's nonce has been used")

func (s *Sender) handleRejection(err error, tx offer) error {
	switch {
	case matches(err, nonceInMempool) && s.pending != nil && !tx.bid.replaces(s.pending.bid):
		s.pending.othersPrice = tx.othersPrice
		s.setPending(s.pending.offer) // tx was only sent in case the mempool had dropped the pending one
		return nil
	case isUnderbid(err):
		s.lastBid = s.bidToExceed(tx)
		s.limitRejected = s.limitRejected || s.lastBid == nil
		s.pending = nil
		return fmt.Errorf("send transaction: %w: %w%s", ErrFeeTooLow, err, s.limitOf(tx))
	case matches(err, nonceUsed) && s.pending != nil:
		s.pending = nil
		return ErrNonceUsed
	case matches(err, insufficientFunds):
		return fmt.Errorf("send transaction: %w; fund the relay account %s", err, s.Key)
	case matches(err, wrongChain):
		s.idRejected = true
		return fmt.Errorf("send transaction for chain %s (the ID that the RPC reports): %w", s.account.ChainID, err)
	}
	return fmt.Errorf("send transaction: %w", err)
}

// bidToExceed returns the bid that the next one must exceed, after tx was rejected for its fees. It returns nil if tx
// offered the limit: raising didn't help, so the search starts from the market again.
func (s *Sender) bidToExceed(tx offer) *bid {
	if limit, _ := s.feeLimit(tx.Gas()); tx.GasFeeCap().Cmp(limit) >= 0 {
		return nil
	}
	tx.bid.tooLow = true
	return &tx.bid
}

// retreat offers the market's bid after a raise of the pending transaction was rejected, because that transaction may
// be lost, and some chains cap or fix the price. It reports whether the RPC now has a pending transaction.
func (s *Sender) retreat(ctx context.Context, rows []consensus.Row, m market, raised offer, rejection error) bool {
	m.last = nil
	tx, err := s.buildTransaction(ctx, rows, m)
	if err != nil {
		return false
	}
	err = s.submit(ctx, tx)
	wasNotLost := matches(err, alreadyKnown) || matches(err, nonceInMempool)
	switch {
	case err == nil:
		reached := s.lastBid
		s.recordSent(tx)
		s.lastBid = reached // a sporadic error must not restart a long search for a hidden minimum tip
		return true
	case wasNotLost && isUnderbid(rejection):
		s.setPending(s.pending.offer)
		s.lastBid = s.bidToExceed(raised) // the mempool may just want a larger raise
		return true
	}
	return false
}

// Ethereum clients have no standard error codes for rejected transactions. These case-insensitive patterns
// match the messages of Geth, Erigon, Nethermind, Besu, Reth, anvil, OpenEthereum and Rootstock.
var (
	alreadyKnown   = anyCase(`already[ _]?(known|imported|exists|in)\b|\bknown transaction|txn? with same hash`)
	nonceInMempool = anyCase(`replacement.*(underpriced|too low|not ?allowed)|could not replace|` +
		`same nonce|OwnNonceAlreadyUsed|not enough to bump`)
	aboutFees         = anyCase(`price|fee([^dl]|$)|tip\b`)
	aboveLimit        = anyCase(`exceed|too ?(high|large|big)`)
	nonceUsed         = anyCase(`nonce (is )?too low|OldNonce|invalid nonce`)
	insufficientFunds = anyCase(`insufficient ?(funds|balance)|exceeds account balance`)
	wrongChain        = anyCase(`chain ?id|invalid sender`)
)

// batchTooLargeText matches the rejections that a transaction with fewer prices might avoid: too much gas, too many
// bytes, or too high a total fee. The pattern is wide, because a mistake only leads to attempts with smaller batches.
//
// evmrpc.TooLarge decides whether to stop repeating a read. It is narrower, and leaves out the fee caps.
var batchTooLargeText = anyCase(`out ?of ?gas|gas ?(limit|cap|required)|(fee|configured) cap|` +
	`oversized|too (large|big)|size`)

func anyCase(pattern string) *regexp.Regexp { return regexp.MustCompile(`(?i)` + pattern) }

// matches ignores a signer's errors, which may contain the same words as the RPC's.
func matches(err error, pattern *regexp.Regexp) bool {
	return err != nil && !errors.Is(err, errSign) && pattern.MatchString(err.Error())
}

// isRPCError reports whether err is a JSON-RPC error response, as opposed to a transport failure.
func isRPCError(err error) bool { return evmrpc.ErrorOf(err) != nil }

// wasNotDelivered reports whether err proves that the RPC didn't accept a transaction. A 5xx status or a timeout
// doesn't, even as a JSON-RPC error, because a gateway may already have forwarded the transaction.
func wasNotDelivered(err error) bool {
	response := evmrpc.ErrorOf(err)
	return response != nil && response.Status < http.StatusInternalServerError &&
		evmrpc.KindOf(err) != evmrpc.TimedOut && !matches(err, alreadyKnown)
}

// isGatewayError reports whether err has a status above 500. Some servers use 500 itself for any rejection.
func isGatewayError(err error) bool {
	status, isHTTP := errors.AsType[rpc.HTTPError](err)
	return isHTTP && status.StatusCode > http.StatusInternalServerError
}

// isUnderbid reports whether a higher fee might avoid err. Chains word their minimum fees in many ways, so any
// rejection that mentions fees counts, unless it says that they are too high.
func isUnderbid(err error) bool {
	if matches(err, nonceInMempool) {
		return true
	}
	exceedsCap := matches(err, batchTooLargeText) && matches(err, aboveLimit)
	tooHigh := matches(err, insufficientFunds) || exceedsCap
	return isRPCError(err) && matches(err, aboutFees) && !tooHigh
}

// mayForbidRaise reports whether err is a rejection that a lower fee might avoid. That is assumed of any rejection
// with no other known cause.
func mayForbidRaise(err error) bool {
	_, isHTTP := errors.AsType[rpc.HTTPError](err)
	isRejection := (isRPCError(err) || isHTTP) && !isGatewayError(err)
	_, isTemporary := errors.AsType[evmrpc.TemporaryError](err)
	isAboutNonce := matches(err, alreadyKnown) || matches(err, nonceInMempool) || matches(err, nonceUsed)
	return isRejection && !isTemporary && !isAboutNonce && !needsSmallerBatch(err)
}

// needsSmallerBatch reports whether a smaller batch might avoid err.
func needsSmallerBatch(err error) bool {
	if _, own := errors.AsType[LimitError](err); own {
		return true
	}
	status, isHTTP := errors.AsType[rpc.HTTPError](err)
	if status.StatusCode == http.StatusRequestEntityTooLarge {
		return true
	}
	if isHTTP && !isRPCError(err) {
		return false
	}
	if isUnderbid(err) { // some clients mention fee caps here, which would match batchTooLargeText
		return false
	}
	refusal, reverted := errors.AsType[contracts.Refusal](err)
	return reverted && !refusal.IsNamed() || matches(err, insufficientFunds) || matches(err, batchTooLargeText)
}

// isUnknownRejection reports whether the RPC rejected a batch with an unrecognized message.
func isUnknownRejection(err error) bool {
	_, byContract := errors.AsType[contracts.Refusal](err)
	byPool := isUnderbid(err) || matches(err, nonceUsed) || matches(err, wrongChain)
	_, isTemporary := errors.AsType[evmrpc.TemporaryError](err)
	understood := byContract || byPool || isTemporary || isGatewayError(err)
	return isRPCError(err) && !understood
}
