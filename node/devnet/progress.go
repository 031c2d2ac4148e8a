package devnet

import (
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
)

// progress counts the signed and stored prices for the summary. Every node reports the same prices, so only the
// first report counts. Prices left over from an earlier run are ignored.
type progress struct {
	started time.Time // start of this run

	mu             sync.Mutex // guards the fields below
	signed, stored priceCounter
}

// priceKey identifies a price. There is at most one price per pair and round.
type priceKey struct {
	round consensus.Round
	pair  price.Pair
}

// priceCounter counts distinct prices.
type priceCounter struct {
	recent map[priceKey]bool // at most maxRecent
	total  int
}

// maxRecent is far larger than the window in which nodes report duplicates.
const maxRecent = 100 * maxPairs

func (s *priceCounter) add(k priceKey) {
	if s.recent[k] {
		return
	}
	if s.recent == nil || len(s.recent) >= maxRecent {
		s.recent = map[priceKey]bool{}
	}
	s.recent[k] = true
	s.total++
}

// observe counts the prices in e. All nodes call it concurrently.
func (b *progress) observe(e node.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if c := e.Certificate; c != nil && !c.ObservedAt.Before(b.started) {
		for i := range c.Answers {
			b.signed.add(priceKey{c.Round, c.Answers[i].Pair})
		}
	}
	for i := range e.Rows {
		if r := &e.Rows[i]; !r.ObservedTime.Before(b.started) {
			b.stored.add(priceKey{r.Round(), r.Pair})
		}
	}
}
