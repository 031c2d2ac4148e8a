package fetch

import (
	"errors"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
)

// Halts has the pairs whose latest response was a halt, such as a closed market. The value is the last round in which the
// sources confirmed it.
type Halts map[price.Pair]consensus.Round

// Record updates the pairs that a fetch has a response for.
func (h Halts) Record(f Result) {
	for i := range f.Responses {
		switch q := &f.Responses[i]; {
		case !errors.Is(q.Err, price.ErrHalted):
			delete(h, q.Pair)
		case ConfirmsHalt(q):
			h[q.Pair] = f.Attempt.Round
		}
	}
}

// ConfirmsHalt reports whether a halted quote is news. A source that has too many pairs for one attempt repeats its last
// halt for the rest.
func ConfirmsHalt(q *price.Quote) bool {
	return !slices.ContainsFunc(q.Sources, func(s price.SourcePrice) bool {
		return errors.Is(s.Err, price.ErrHalted) && errors.Is(s.Err, price.ErrNotAsked)
	})
}
