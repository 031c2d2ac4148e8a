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

// board writes what the nodes report: a line for each round, and one each time that prices are saved. All
// nodes report the same prices; the first report counts. Nodes also report what an earlier run has left; that
// is not shown.
type board struct {
	out      io.Writer
	began    time.Time // of this run
	recorded bool      // the prices are not live

	mu            sync.Mutex // guards what follows
	signed, saved seen
}

// key names a price: there is one for each pair and round.
type key struct {
	round consensus.Round
	pair  price.Pair
}

// seen counts prices, each once.
type seen struct {
	recent map[key]bool // at most maxRecent
	total  int
}

// maxRecent is far more than the prices that nodes report again later.
const maxRecent = 100 * MaxPairs

// add counts a price. It returns false if the price was counted before.
func (s *seen) add(k key) bool {
	if s.recent[k] {
		return false
	}
	if s.recent == nil || len(s.recent) >= maxRecent {
		s.recent = map[key]bool{}
	}
	s.recent[k] = true
	s.total++
	return true
}

// observe prints what is new in an event. All nodes call it concurrently.
func (b *board) observe(e node.Event) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch e.Kind {
	case node.Certified:
		if !e.Certificate.ObservedAt.Before(b.began) {
			b.printCertified(e.Certificate)
		}
	case node.Stored:
		b.printStored(e.Rows)
	case node.Observed: // its report follows
	}
}

// maxNamed bounds the prices that a line names.
const maxNamed = 3

func (b *board) printCertified(c *consensus.Certificate) {
	var fresh []*consensus.Answer
	for i := range c.Answers {
		a := &c.Answers[i]
		isNew := b.signed.add(key{c.Round, a.Pair})
		if isNew {
			fresh = append(fresh, a)
		}
	}
	if len(fresh) == 0 {
		return
	}
	var names []string
	for _, a := range fresh[:min(len(fresh), maxNamed)] {
		names = append(names, fmt.Sprintf("%s %s", a.Pair, a.Price))
	}
	if len(fresh) > maxNamed {
		names = append(names, fmt.Sprintf("and %d more", len(fresh)-maxNamed))
	}
	note := ""
	if b.recorded {
		note = "  (recorded, not live)"
	}
	fmt.Fprintf(b.out, "%s  %s  seen by %d, signed by %d%s\n", input.FormatClock(c.Round.Start()),
		strings.Join(names, "  "), len(c.Observations), len(c.Attestations), note)
}

func (b *board) printStored(rows []consensus.Row) {
	before := b.saved.total
	for i := range rows {
		r := &rows[i]
		if !r.ObservedTime.Before(b.began) {
			b.saved.add(key{r.Round(), r.Pair})
		}
	}
	if saved := b.saved.total - before; saved > 0 {
		fmt.Fprintf(b.out, "%s  %s saved\n", input.FormatClock(time.Now()), global.Plural(saved, "price"))
	}
}
