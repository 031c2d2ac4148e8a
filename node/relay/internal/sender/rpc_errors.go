package sender

import (
	"errors"
	"net/http"
	"regexp"

	"github.com/ethereum/go-ethereum/rpc"

	"github.com/gossip-price/gossip-price/deploy/contracts"
)

// Chain nodes have no common codes for their refusals. These expressions match the words of Geth, Erigon,
// Nethermind, Besu, Reth, anvil and OpenEthereum, in any case.
const (
	alreadyKnown     = `already[ _]?(known|imported|exists|in)\b|\bknown transaction|tx with same hash`
	poolHoldsAnother = `replacement.*(underpriced|too low|not ?allowed)|could not replace|` +
		`same nonce|OwnNonceAlreadyUsed`
	nonceUsed  = `nonce (is )?too low|OldNonce`
	lacksCoins = `insufficient ?(funds|balance)|exceeds account balance`
	wrongChain = `chain ?id|invalid sender`
	tooLarge   = `out ?of ?gas|gas ?(limit|cap|required)|(fee|configured) cap|oversized|too (large|big)|size`
)

func matches(err error, words string) bool {
	return err != nil && regexp.MustCompile(`(?i)`+words).MatchString(err.Error())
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
