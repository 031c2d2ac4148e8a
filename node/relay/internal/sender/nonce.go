package sender

import (
	"fmt"
	"math"
	"slices"
)

// This file chooses the account's nonce. A nonce that is too low costs nothing, because the provider rejects the
// transaction at once. If the nonce is too high, the transaction waits until the account reaches it, and the relay then
// pays for an outdated price. So a sender first tries any lower nonce that it has reason to expect.
//
// For example, nonce 7 was mined last, and the provider reports 33. The sender uses 8. If the provider rejects that,
// another program has used the account, and the sender continues with 33.

// noNonce marks an unknown nonce. It is the maximum, so that chooseNonce never picks it.
const noNonce = math.MaxUint64

// chooseNonce makes the lowest plausible nonce the next one, and reports whether that is a change.
func (s *Sender) chooseNonce() bool {
	_, nonces := s.shared()
	s.leastNonce = min(s.leastNonce, s.account.Nonce)
	isUsed := func(nonce uint64) bool { return nonce < s.leastNonce }
	next := slices.Min(slices.DeleteFunc(append(nonces, s.expected), isUsed))
	if next == s.nonce {
		return false
	}
	if next > s.nonce && s.lastBid != nil { // a lagging server may also report a lower nonce
		s.minedBid = s.lastBid
	}
	s.nonce, s.pending, s.submissions = next, nil, 0
	s.isOvercharging = s.isOvercharging || s.isTempered
	s.lastBid, s.limitRejected, s.isTempered = nil, false, false
	return true
}

// CheckClaims returns an error if the provider's fees were far too high, or if its nonce contradicts both a receipt and
// another provider. The sender works around both.
func (s *Sender) CheckClaims() error {
	if s.isOvercharging {
		return fmt.Errorf("it reports fees over %d times as high as were needed", dearFactor)
	}
	_, nonces := s.shared()
	s.mu.Lock()
	defer s.mu.Unlock()
	isWrong := s.account.Nonce < s.proven || s.account.Nonce > s.proven && s.nonce == s.proven
	if isWrong && s.account.Head.Number.Uint64() >= s.provenIn && s.provenIn > 0 && slices.Contains(nonces, s.proven) {
		return fmt.Errorf("it reports that the account's nonce is %d instead of %d", s.account.Nonce, s.proven)
	}
	return nil
}
