package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/price"
)

// Verdict is a watcher's judgment of a feed or a check.
type Verdict string

// The verdicts. Only a feed can be Halted, and only a check Changed.
const (
	Healthy Verdict = "ok"
	Halted  Verdict = "halted" // the market is closed, so the price may be old
	Changed Verdict = "changed"
	Unknown Verdict = "unknown"
	Failing Verdict = "failing"
)

// Feed is the state of a Chainlink-compatible feed after a poll. A field is zero if it is unknown.
type Feed struct {
	Pair      price.Pair      `json:"pair"`
	Address   signing.Address `json:"feed,omitzero"`
	Price     price.Price     `json:"price,omitzero"`
	UpdatedAt time.Time       `json:"updated_at,omitzero"`
	Market    price.Price     `json:"market,omitzero"` // zero for an average
	Verdict   Verdict         `json:"state"`
	Detail    string          `json:"detail,omitempty"`

	IsPending bool `json:"-"` // the verdict is Unknown, but further polls will settle it
}

// sample is a feed's price and the market's range in one poll.
type sample struct {
	at               time.Time
	price, low, high price.Price
}

// feed follows a Feed from poll to poll.
type feed struct {
	Feed
	isOwn   bool          // the contract supplies the address
	average price.Average // zero unless the pair is one
	unit    *big.Int      // the answer that means 1; read once, as consumers do

	samples          []sample // from the last Limits.Lag before the newest one
	comparedSince    time.Time
	openAt, haltedAt time.Time // when the sources last had a price, and last reported a halt
}

// input returns the pair to fetch from the sources.
func (f *feed) input() price.Pair { return cmp.Or(f.average.Of, f.Pair) }

// reset forgets the last poll's result.
func (f *feed) reset(v Verdict, detail string) {
	f.Feed = Feed{Pair: f.Pair, Address: f.Address, Verdict: v, Detail: detail}
}

// read gets the price as a consumer does, or else sets the verdict. stored is the contract's state for the pair.
func (f *feed) read(ctx context.Context, chain *evmrpc.Client, stored contracts.Stored, rpc string) {
	if f.isOwn {
		f.Address = stored.Feed
	}
	answer, updatedAt, err := contracts.FeedAnswer(ctx, chain, f.Address)
	if err == nil && f.unit == nil {
		var decimals int
		if decimals, err = contracts.FeedDecimals(ctx, chain, f.Address); err == nil {
			f.unit = new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(decimals)), nil)
		}
	}
	switch _, reverted := errors.AsType[contracts.Refusal](err); {
	case f.Address == signing.Address{}:
		f.reset(Failing, "no price: the contract has no feed for this pair")
	case reverted && stored.Paused && f.Address == stored.Feed:
		f.reset(Failing, "paused")
	case reverted:
		f.reset(Failing, "no price: the feed reverts")
	case errors.Is(err, contracts.ErrNoContract):
		f.reset(Failing, "no price: this chain has no feed at that address")
	case err != nil:
		f.reset(Unknown, contracts.PlainError(err, rpc).Error())
	default:
		f.reset(Failing, fmt.Sprintf("no valid price: the feed answers %s as of %s", answer, global.RFC3339(updatedAt)))
		p, err := price.Parse(new(big.Rat).SetFrac(answer, f.unit).FloatString(price.Decimals))
		if err == nil && time.Until(updatedAt) < time.Minute {
			f.Price, f.UpdatedAt, f.Verdict, f.Detail = p, updatedAt, Healthy, ""
		}
	}
}

// judge compares the price with the market's quote, which for an average is that of its base. During a halt, the market
// and the price's age are as they were when it began.
func (f *feed) judge(q price.Quote, limits Limits, now time.Time) {
	isAverage, isHalted := f.average.Of != "", errors.Is(q.Err, price.ErrHalted)
	if !q.Price.IsZero() {
		f.openAt = now
	} else if min(now.Sub(f.openAt), now.Sub(f.haltedAt)) > limits.Lag { // the market may have moved unseen
		f.openAt = time.Time{}
	}
	if !q.Price.IsZero() && !isAverage {
		f.Market = q.Price
		f.record(q, now, limits.Lag)
	}
	isOld := now.Sub(f.UpdatedAt) > limits.Age && now.Sub(f.haltedAt) > limits.Lag+f.average.Window
	if isHalted {
		isOld, f.haltedAt = f.openAt.Sub(f.UpdatedAt) > limits.Age, now
	}
	canUseLastRange := !f.openAt.IsZero() && (isHalted || isSkipped(q))
	switch {
	case f.Price.IsZero():
	case isOld:
		f.Verdict, f.Detail = Failing, fmt.Sprintf("too old: the limit is %s", limits.Age)
	case isHalted && f.openAt.IsZero():
		f.Verdict, f.Detail = Unknown, "the market is halted, and its last price is unknown"
	case q.Price.IsZero() && !isAverage && !canUseLastRange:
		f.Verdict, f.Detail, f.IsPending = Unknown, "no market price: "+whyNoPrice(q), isSkipped(q)
	case isAverage || f.followsMarket(limits.Gap, now):
		if isHalted {
			f.Verdict = Halted
		}
	case now.Sub(f.comparedSince) < limits.Lag:
		f.Verdict, f.IsPending = Unknown, true
		f.Detail = fmt.Sprintf("over %s from the market so far, but it may lag by %s", global.Percent(limits.Gap, -1), limits.Lag)
	default:
		f.Verdict = Failing
		f.Detail = fmt.Sprintf("too far: over %s from every market price of the last %s", global.Percent(limits.Gap, -1), limits.Lag)
	}
}

// isSkipped reports whether a pair has no price because a source's limit on requests went to other pairs.
func isSkipped(q price.Quote) bool {
	return q.Price.IsZero() && slices.ContainsFunc(q.Sources, func(s price.SourcePrice) bool { return errors.Is(s.Err, price.ErrNotAsked) })
}

func whyNoPrice(q price.Quote) string {
	for _, s := range q.Sources {
		if q.Err == nil && s.Err != nil {
			return s.Source + ": " + s.Err.Error()
		}
	}
	return fmt.Sprint(q.Err)
}

// record adds a poll's sample, and drops those that are older than lag.
func (f *feed) record(q price.Quote, now time.Time, lag time.Duration) {
	f.samples = slices.DeleteFunc(f.samples, func(s sample) bool { return now.Sub(s.at) > lag })
	if len(f.samples) == 0 {
		f.comparedSince = now
	}
	// In a crash, exchanges scatter, and nodes that reach other ones get another median. So the market is the middle
	// third of the sources, which is narrow on a calm day, and which a third of them can't widen.
	var prices []price.Price
	for _, s := range q.Sources {
		if !s.Price.IsZero() {
			prices = append(prices, s.Price)
		}
	}
	slices.SortFunc(prices, price.Price.Compare)
	third := len(prices) / 3
	low, high := price.Min(q.Price, prices[third]), price.Max(q.Price, prices[len(prices)-1-third])
	if !q.Uncapped.IsZero() {
		high = q.Price
	}
	f.samples = append(f.samples, sample{now, f.Price, low, high})
}

// followsMarket reports whether one of the feed's latest prices is near the range that the market has covered. Comparing
// with the current market alone would fail any feed in a crash, because its price is always a little late.
func (f *feed) followsMarket(gap uint64, now time.Time) bool {
	low, high := f.samples[0].low, f.samples[0].high
	for _, s := range f.samples {
		low, high = price.Min(low, s.low), price.Max(high, s.high)
	}
	isNear := func(p price.Price) bool { return p.Within(price.Min(price.Max(p, low), high), gap) }
	return isNear(f.Price) || slices.ContainsFunc(f.samples, func(s sample) bool { return now.Sub(s.at) < excursion && isNear(s.price) })
}

// describe names a feed, with its prices and what is wrong with it.
func (f Feed) describe() string {
	text := fmt.Sprintf("%s (feed %s)", f.Pair, f.Address.Short())
	if !f.Price.IsZero() && !f.Market.IsZero() {
		text += fmt.Sprintf(" at %s against %s", f.Price, f.Market)
	}
	return text + ": " + cmp.Or(f.Detail, string(f.Verdict))
}
