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
		for _, pair := range c.Pairs {
			if h.newestRound[pair] == c.Round {
				h.recomputeNewestRound(pair)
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

// recomputeNewestRound sets the newest round of a pair from the attempts that are in memory.
func (h *History) recomputeNewestRound(pair price.Pair) {
	delete(h.newestRound, pair)
	for _, a := range slices.Backward(h.attempts) {
		if a.certificate(pair) != nil {
			h.newestRound[pair] = a.Round
			return
		}
	}
}
