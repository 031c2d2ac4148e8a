package price

import (
	"errors"
	"time"
)

// Quote is this node's observed price for one pair.
type Quote struct {
	Pair  Pair
	Price Price // zero if the sources gave no usable price; Sources has the reasons
	// Uncapped is zero unless Price is the pair's cap. It is then the price that the cap replaced.
	Uncapped Price
	// At is when the source's response was received, in UTC. If it is zero, the node publishes no observation.
	At time.Time
	// Recorded is true if the source reports that it is replaying recorded prices.
	Recorded bool
	// MadeUp is true if the source has no recording of this pair and returned a synthetic price.
	MadeUp bool
	// Thin is true if the pair has a tolerance, but so many of its sources have failed or don't list it that the
	// tolerance wouldn't survive the loss of another.
	Thin bool
	// Sources lists each source's result for the pair, in the order of GP_SOURCES or the pair's entry in
	// GP_FEEDS.
	Sources []SourcePrice
	// Average is set if the pair is an average, which has no Sources.
	Average *Coverage
	// Err says why there is no price although some sources returned one, such as a disagreement. It wraps ErrHalted
	// if a halt explains the missing price.
	Err error
}

// ErrNotAsked is a SourcePrice's error when the source's request budget went to other pairs. It does not
// indicate a failure of the source.
var ErrNotAsked = errors.New("not queried: too many pairs for one attempt")

// ErrNoSuchPair is a SourcePrice's error when the source does not list the pair. It is wrapped if the source is
// never queried for the pair, such as for a quote currency that is neither a usual one nor named.
var ErrNoSuchPair = errors.New("pair not listed")

// ErrHalted is wrapped by a SourcePrice's error when the source reports a halt, such as a closed market. It does
// not indicate a failure of the source.
var ErrHalted = errors.New("halted")

// SourcePrice is one source's result for a pair.
type SourcePrice struct {
	Source string        // such as "kraken"
	Price  Price         // zero if Err is set
	Took   time.Duration // time from the start of the fetch to the response
	Err    error         // why there is no price
	// Conversion is set if the source quotes in another currency. Price is then the converted price.
	Conversion *Conversion
	// Uncapped is zero unless the source's cap applies. It is then the price that the cap replaced, before any conversion.
	Uncapped Price
	// Steady is true if the price may stay the same for hours, like a fund's NAV or a staking rate.
	Steady bool
	// Reused is true if the result is from an earlier fetch, because the source has a refresh.
	Reused bool
}

// Conversion holds the two parts of a converted price.
type Conversion struct {
	Pair  Pair  // the market at the source, such as BNB-USDT
	Price Price // the source's price for Pair; zero if it returned none
	// Leg is this node's quote for the pair to convert with, such as USDT-USD. Price is divided by it if both
	// pairs have the same quote currency, and otherwise multiplied. Conversions in one fetch share their legs.
	Leg *Quote
}
