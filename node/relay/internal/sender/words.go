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

func says(err error, words string) bool {
	return err != nil && regexp.MustCompile(`(?i)`+words).MatchString(err.Error())
}

// isAnswer reports whether an error is the answer of a chain's node, and not a fault on the way to it.
func isAnswer(err error) bool {
	_, answered := errors.AsType[rpc.Error](err)
	return answered
}

// isCeiling reports whether a smaller batch may pass.
func isCeiling(err error) bool {
	if _, own := errors.AsType[ceilingError](err); own {
		return true
	}
	if status, ok := errors.AsType[rpc.HTTPError](err); ok {
		return status.StatusCode == http.StatusRequestEntityTooLarge
	}
	if says(err, poolHoldsAnother) { // some nodes go on to compare fee caps
		return false
	}
	return says(err, lacksCoins) || says(err, tooLarge)
}

// isUnknownRefusal reports whether the chain's node refuses a batch, and the words don't show why.
func isUnknownRefusal(err error) bool {
	_, byContract := errors.AsType[contracts.Refusal](err)
	understood := byContract || says(err, poolHoldsAnother) || says(err, nonceUsed) || says(err, wrongChain)
	return isAnswer(err) && !understood
}
