package history

import (
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// Forget undoes Certified for certificates that lack their quorum by a new roster. The latest price of a pair
// falls back to the newest certificate that remains.
func (h *History) Forget(list []*consensus.Certificate) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range list {
		h.removeCertificate(c)
		for pair, newest := range h.newestOfAll(c.Pairs) {
			if newest.certified == c.Round {
				newest.certified = h.lastCertified(pair)
			}
		}
	}
}

func (h *History) removeCertificate(c *consensus.Certificate) {
	i, found := slices.BinarySearchFunc(h.attempts, c.Attempt, compareAttempt)
	if !found {
		return
	}
	a := h.attempts[i]
	sameRoot := func(other *consensus.Certificate) bool { return other.Root == c.Root }
	a.certificates = slices.DeleteFunc(slices.Clone(a.certificates), sameRoot)
	for _, pair := range c.Pairs {
		delete(a.stored, pair)
	}
	h.trimMemory(a)
}

// lastCertified returns the newest round in memory that has a certificate for a pair, or 0.
func (h *History) lastCertified(pair price.Pair) consensus.Round {
	for _, a := range slices.Backward(h.attempts) {
		if a.certificate(pair) != nil {
			return a.Round
		}
	}
	return 0
}
