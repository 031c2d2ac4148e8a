package devnet

import (
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node"
)

// progress prints a line for each round and for each database write. Every node reports the same prices, so
// only the first report is printed. Prices left over from an earlier run are ignored.
type progress struct {
	out      io.Writer
	started  time.Time // start of this run
	recorded bool      // the prices are not live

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
const maxRecent = 100 * MaxPairs

// add counts a price and reports whether it is new.
func (s *priceCounter) add(k priceKey) bool {
	if s.recent[k] {
		return false
	}
	if s.recent == nil || len(s.recent) >= maxRecent {
		s.recent = map[priceKey]bool{}
	}
	s.recent[k] = true
	s.total++
	return true
}

// observe prints the prices in e that have not been printed yet. All nodes call it concurrently.
func (b *progress) observe(e node.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e.Kind {
	case node.Certified:
		if !e.Certificate.ObservedAt.Before(b.started) {
			b.printCertified(e.Certificate)
		}
	case node.Stored:
		b.printStored(e.Rows)
	case node.Observed: // printed once it is certified
	}
}

// maxPricesPerLine limits how many prices are listed on one line.
const maxPricesPerLine = 3

func (b *progress) printCertified(c *consensus.Certificate) {
	var fresh []*consensus.Answer
	for i := range c.Answers {
		a := &c.Answers[i]
		isNew := b.signed.add(priceKey{c.Round, a.Pair})
		if isNew {
			fresh = append(fresh, a)
		}
	}
	if len(fresh) == 0 {
		return
	}
	var names []string
	for _, a := range fresh[:min(len(fresh), maxPricesPerLine)] {
		names = append(names, fmt.Sprintf("%s %s", a.Pair, a.Price))
	}
	if len(fresh) > maxPricesPerLine {
		names = append(names, fmt.Sprintf("and %d more", len(fresh)-maxPricesPerLine))
	}
	note := ""
	if b.recorded {
		note = "  (recorded, not live)"
	}
	fmt.Fprintf(b.out, "%s  %s  observed by %d, signed by %d%s\n", input.FormatClock(c.Round.Start()),
		strings.Join(names, "  "), len(c.Observations), len(c.Attestations), note)
}

func (b *progress) printStored(rows []consensus.Row) {
	before := b.stored.total
	for i := range rows {
		r := &rows[i]
		if !r.ObservedTime.Before(b.started) {
			b.stored.add(priceKey{r.Round(), r.Pair})
		}
	}
	if stored := b.stored.total - before; stored > 0 {
		fmt.Fprintf(b.out, "%s  %s stored\n", input.FormatClock(time.Now()), global.Plural(stored, "price"))
	}
}
