package history

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
)

// Halt is a pair for which this node's sources report a halt, such as a closed market. Members don't exchange
// halts, so none of them can silence another's alerts.
type Halt struct {
	Pair      price.Pair
	Round     consensus.Round // of the latest report
	Overruled bool            // a quorum has settled the pair in that round or since
	Filling   error           // set if the pair is an average that waits for its window to fill
}

// Halts returns the current halts, sorted by pair.
func (h *History) Halts() (halts []Halt) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for i := range h.newest {
		if newest := &h.newest[i]; newest.inHalt {
			halts = append(halts, Halt{
				Pair: h.policy.Pairs[i], Round: newest.halted, Overruled: !newest.isHalted(), Filling: newest.filling,
			})
		}
	}
	return halts
}

// isHalted reports whether a halt is the reason why the pair has no newer price.
func (n *newestRounds) isHalted() bool { return n.inHalt && n.halted > max(n.certified, n.quiet) }

func (h *History) recordHalts(a *attempt, quotes []price.Quote) {
	own := cursor{pairs: h.policy.Pairs}
	for i := range quotes {
		q := &quotes[i]
		position, found := own.find(q.Pair)
		if !found {
			continue
		}
		newest := &h.newest[position]
		if newest.inHalt = errors.Is(q.Err, price.ErrHalted); !newest.inHalt {
			continue
		}
		if newest.filling = nil; errors.Is(q.Err, price.ErrFilling) {
			newest.filling = q.Err
		}
		a.halted = append(a.halted, q.Pair)
		if fetch.ConfirmsHalt(q) {
			newest.halted = a.Round
		}
	}
}

// haltedIn returns the sorted pairs that were halted in any of a round's attempts.
func haltedIn(attempts []*attempt) (pairs []price.Pair) {
	for _, a := range attempts {
		pairs = append(pairs, a.halted...)
	}
	slices.Sort(pairs)
	return slices.Compact(pairs)
}

// whyHalted explains a halt in a round's attempts.
func whyHalted(attempts []*attempt, pair price.Pair) string {
	for _, a := range attempts {
		if err := a.fetched.whyNoAverage(pair); errors.Is(err, price.ErrHalted) {
			return err.Error()
		}
	}
	return "this node's sources report a halt, such as a closed market"
}
