package source

import (
	"fmt"

	"github.com/gossip-price/gossip-price/global/internal/feeds"
	"github.com/gossip-price/gossip-price/global/price"
)

// notQueriedError says why a source is never queried for a pair. The source has no vote, like one that doesn't list the
// pair, so the error matches price.ErrNoSuchPair.
type notQueriedError struct{ reason, remedy string }

func (e *notQueriedError) Error() string { return e.reason }

func (e *notQueriedError) Unwrap() error { return price.ErrNoSuchPair }

// Remedy returns what an operator can do besides choosing other sources, or "".
func (e *notQueriedError) Remedy() string { return e.remedy }

// whyNotQueried returns nil if ref needs a request to the source in order to price pair.
func (s *source) whyNotQueried(ref feeds.Ref, pair price.Pair) error {
	market := ref.Market(pair)
	switch {
	case ref.Via == pair.Base():
		return &notQueriedError{reason: fmt.Sprintf("not queried: it would price %s in itself", ref.Via)}
	case s.custom != nil && s.custom.Pair != "" && s.custom.Pair != market:
		return &notQueriedError{reason: fmt.Sprintf("not queried: it returns only %s", s.custom.Pair)}
	case !ref.Allows(market, s.quotes()):
		return &notQueriedError{
			reason: fmt.Sprintf("not queried for %s markets", market.Quote()),
			remedy: fmt.Sprintf("Write %s:%s to convert its price, or %[1]s:%[3]s if it lists %[4]s.",
				s.Name, s.quotes()[0], market.Quote(), market),
		}
	}
	return nil
}
