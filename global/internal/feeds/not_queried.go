package feeds

import (
	"fmt"

	"github.com/gossip-price/gossip-price/global/price"
)

// notQueriedError says why a source is never queried for a pair. The source has no vote, like one that doesn't list the
// pair, so the error matches price.ErrNoSuchPair.
type notQueriedError struct{ reason, remedy string }

func (e *notQueriedError) Error() string { return e.reason }

func (e *notQueriedError) Unwrap() error { return price.ErrNoSuchPair }

// Remedy returns what an operator can do besides choosing other sources, or "".
func (e *notQueriedError) Remedy() string { return e.remedy }

// NotQueried returns the error of a source that is never queried for a pair.
func NotQueried(reason, remedy string) error { return &notQueriedError{reason, remedy} }

// WhyNotQueried returns nil if ref needs a request to its source in order to price pair, given the source's usual quote
// currencies.
func (f *File) WhyNotQueried(ref Ref, pair price.Pair, usual []string) error {
	market, custom := ref.Market(pair), f.Source(ref.Name)
	switch {
	case ref.Via == pair.Base():
		return &notQueriedError{reason: fmt.Sprintf("not queried: it would price %s in itself", ref.Via)}
	case custom != nil && custom.Pair != "" && custom.Pair != market:
		return &notQueriedError{reason: fmt.Sprintf("not queried: it returns only %s", custom.Pair)}
	case !ref.allows(market, usual):
		return &notQueriedError{
			reason: fmt.Sprintf("not queried for %s markets", market.Quote()),
			remedy: fmt.Sprintf("In the pair's GP_FEEDS entry, write %s.", waysToQuery(ref.Name, market, usual)),
		}
	}
	return nil
}

// waysToQuery says what to write instead of an exchange's name, for a market outside its usual quote currencies.
func waysToQuery(exchange string, market price.Pair, usual []string) string {
	direct := fmt.Sprintf("%s:%s if it lists %s", exchange, market.Quote(), market)
	if usual[0] == market.Base() { // a currency can't be priced in itself
		return direct
	}
	return fmt.Sprintf("%s:%s to convert its price, or %s", exchange, usual[0], direct)
}
