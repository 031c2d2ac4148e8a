package relay

import (
	"cmp"
	"errors"
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/ethereum/go-ethereum/core/types"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/relay/internal/held"
	"github.com/gossip-price/gossip-price/node/relay/internal/sender"
)

// The network may sign nothing for GP_RELAYHEARTBEAT and this time at most, as in the alert RelayFeedOld.
const maxExtraPause = 15 * time.Minute

// verdict says whether the contract has what the settings promise. It follows from the contract's prices, the
// held ones and the time. Errors of calls only explain it.
type verdict struct {
	missing string // what the contract lacks, and why; empty if it lacks nothing
	fault   error  // of the last read or push, also if the contract lacks nothing
}

func (r *Relay) assessContract() verdict {
	s := r.snapshot()
	now := time.Now()
	v := verdict{fault: s.readErr}
	if v.fault == nil {
		v.fault = s.pushErr
	}
	_, mismatch := errors.AsType[mismatchError](s.readErr)
	switch {
	case mismatch, s.seen == nil && s.readErr != nil:
		v.missing = s.readErr.Error()
	case s.seen == nil:
		v.missing = "the relay is starting, and has not read the contract yet"
	case s.unreadFor(now) > s.deliveryTime:
		unread := toSeconds(s.unreadFor(now))
		v.missing = fmt.Sprintf("the contract could not be read for %s: %s", unread, s.whyUnread())
	default:
		v.missing = r.findMissing(&s, now)
	}
	return v
}

func (s *status) unreadFor(now time.Time) time.Duration {
	if s.unreadSince.IsZero() {
		return 0
	}
	return now.Sub(s.unreadSince)
}

func (s *status) whyUnread() string {
	if s.readErr != nil {
		return s.readErr.Error()
	}
	return "the RPC does not answer"
}

// findMissing describes the first pair that is not as promised, and counts the others.
func (r *Relay) findMissing(s *status, now time.Time) string {
	first := ""
	count := 0
	for i, pair := range r.Pairs {
		prices, heard := r.held.Of(pair)
		due := r.duePrices(prices, s.seen[i].Stored)
		if heard && r.isAsPromised(s, s.seen[i], due, now) {
			continue
		}
		count++
		if count == 1 {
			first = describe(pair, s.seen[i], prices, s.clock(now)) + ": " + r.explain(s, prices, due, now)
		}
	}
	if count > 1 {
		return fmt.Sprintf("%d of %d pairs are behind, such as %s", count, len(r.Pairs), first)
	}
	return first
}

func (r *Relay) isAsPromised(s *status, seen seenPrice, due []held.Price, now time.Time) bool {
	if seen.Price == nil {
		return false
	}
	if len(due) > 0 && now.After(due[0].Deadline) {
		return false
	}
	// The contract's maxAge is meant to be the network's longest pause and a minute.
	pause := min(s.settings.MaxAge, r.Heartbeat+maxExtraPause)
	return s.clock(now).Sub(seen.Round) <= r.Heartbeat+pause+seen.deliveryTime
}

// clock returns the time by which ages count. Readers go by the chain's clock, unless that stands or lags.
func (s *status) clock(now time.Time) time.Time {
	if s.blockTime.After(now) {
		return s.blockTime
	}
	return now
}

// describe says how old the contract's price of a pair is, and how far it is from the newest held one.
func describe(pair price.Pair, seen seenPrice, prices []held.Price, now time.Time) string {
	if seen.Price == nil {
		return fmt.Sprintf("%s has no price in the contract", pair)
	}
	text := fmt.Sprintf("%s is %s old in the contract", pair, toSeconds(now.Sub(seen.Round)))
	if len(prices) == 0 {
		return text
	}
	percent := new(big.Rat).Mul(move(&prices[len(prices)-1].Row, seen.Stored), big.NewRat(100, 1))
	return fmt.Sprintf("%s and %s %% off", text, percent.FloatString(2))
}

// explain says why a pair is behind.
func (r *Relay) explain(s *status, prices, due []held.Price, now time.Time) string {
	if len(prices) == 0 && s.nodeErr != nil {
		return "the relay gets no price of it: " + s.nodeErr.Error()
	}
	if len(prices) == 0 {
		return "no node has sent a price of it that the contract takes; is it in the nodes' GP_PAIRS?"
	}
	age := s.clock(now).Sub(prices[len(prices)-1].ObservedTime.Time)
	if len(due) == 0 {
		return fmt.Sprintf("the nodes send no new prices; their last one is %s old", toSeconds(age))
	}
	causes := s.causes(now)
	if age > s.settings.MaxAge {
		causes = append(causes, fmt.Sprintf("the nodes' last price is %s old, the contract takes %s (TooOld)",
			toSeconds(age), s.settings.MaxAge))
	}
	if len(causes) == 0 {
		return "a newer price is due, and the RPC has not taken it yet"
	}
	return strings.Join(causes, "; ")
}

// causes returns what keeps due prices from the contract.
func (s *status) causes(now time.Time) []string {
	var causes []string
	if s.readErr != nil || s.unreadFor(now) > maxReadTime {
		causes = append(causes, s.whyUnread())
	} else if age := s.readAt.Sub(s.blockTime); age > maxBlockTime {
		causes = append(causes, fmt.Sprintf("the last block, %d, is %s old: "+
			"the chain stands still, its clock lags, or the RPC is behind", s.block, toSeconds(age)))
	}
	if s.pushErr != nil {
		causes = append(causes, s.pushErr.Error())
	}
	if reason := cmp.Or(s.progress, s.waitsFor); reason != "" {
		causes = append(causes, reason)
	}
	return causes
}

func toSeconds(d time.Duration) time.Duration { return d.Round(time.Second) }

// Measurements are capped. Otherwise a slow chain or RPC would stretch the delivery time without limit, and
// the relay would stay ready.
const (
	assumedBlockTime = 12 * time.Second // until two blocks were seen
	maxBlockTime     = 15 * time.Second
	maxReadTime      = 10 * time.Second
	maxClockLag      = time.Minute

	// A poll that pushes takes as long as so many that only read.
	readsPerPoll = 3

	basePatience    = 12 * time.Second
	maxDeliveryTime = 10 * time.Minute
)

// chainTiming is the measured speed of a chain and its RPC.
type chainTiming struct {
	first, last *types.Header // that were seen
	readTime    time.Duration // of the last poll
	clockLag    time.Duration // the age of the last block when it was first seen
}

func (t *chainTiming) record(head *types.Header, began, now time.Time) {
	t.readTime = min(now.Sub(began), maxReadTime)
	if t.last == nil || head.Number.Cmp(t.last.Number) > 0 {
		t.clockLag = min(max(began.Sub(time.Unix(int64(head.Time), 0)), 0), maxClockLag)
	}
	if t.first == nil || head.Number.Cmp(t.first.Number) < 0 || head.Time < t.first.Time {
		t.first = head
	}
	t.last = head
}

// blockTime returns the average time from one block to the next.
func (t *chainTiming) blockTime() time.Duration {
	if t.first == nil || t.last.Number.Cmp(t.first.Number) == 0 {
		return assumedBlockTime
	}
	blocks := t.last.Number.Int64() - t.first.Number.Int64()
	elapsed := time.Unix(int64(t.last.Time), 0).Sub(time.Unix(int64(t.first.Time), 0))
	return min(elapsed/time.Duration(max(blocks, 1)), maxBlockTime)
}

// deliveryTime returns the delivery time of docs/relay.md: how long a due price may take to reach the
// contract. It has a step for the pending transaction, one for each other relay's turn, and one for each
// batch.
func (r *Relay) deliveryTime() time.Duration {
	step := busyInterval + blocksPerTurn*r.timing.blockTime() + readsPerPoll*r.timing.readTime
	batches := (len(r.Pairs) + sender.MaxPrices - 1) / sender.MaxPrices
	steps := 1 + len(r.otherRelays()) + batches
	return min(basePatience+r.timing.clockLag+time.Duration(steps)*step, maxDeliveryTime)
}
