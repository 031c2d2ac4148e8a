package relay

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/api"
)

// haltInterval is the pause between requests for the nodes' halts. It is less than any delivery time.
const haltInterval = 10 * time.Second

// watchHalts records the nodes' halts and their view of the late pairs while any price is overdue, until ctx is
// canceled.
func (r *Relay) watchHalts(ctx context.Context, nodes []*api.Client) {
	for global.Wait(ctx, reportEvery) {
		s := r.snapshot()
		if len(r.pairsWhere(r.isOverdue)) == 0 && len(r.lateRounds(&s)) == 0 {
			continue
		}
		asked := time.Now()
		halted, filling := api.HaltedPairs(ctx, nodes)
		haltedAt, fillingAt := map[price.Pair]time.Time{}, map[price.Pair]time.Time{}
		for _, pair := range r.Pairs {
			if haltedAt[pair] = s.haltedAt[pair]; halted[pair] {
				haltedAt[pair] = asked
			}
			if fillingAt[pair] = s.fillingAt[pair]; filling[pair] {
				fillingAt[pair] = asked
			}
		}
		r.update(func(s *nodeStatus) { s.haltedAt, s.fillingAt = haltedAt, fillingAt })
		pause, cancel := context.WithTimeout(ctx, haltInterval) // a slow node must not delay the next request for halts
		r.queryLatePairs(pause, nodes)
		<-pause.Done()
		cancel()
	}
}

func (r *Relay) isOverdue(s *status, i int, now time.Time) bool {
	return i < len(s.seen) && s.clock(now).Sub(s.seen[i].Round) > r.Heartbeat
}

// isHalted reports whether a halt explains why the on-chain price of r.Pairs[i] is overdue. That lasts beyond the
// halt, for as long as the first price may take to be signed, and then until that price's deadline. A
// halt never excuses a wrong price, and a missing one only while an average is filling.
func (r *Relay) isHalted(s *status, i int, now time.Time) bool {
	if !r.isOverdue(s, i, now) || s.seen[i].Price == nil {
		return r.isFilling(s, i, now)
	}
	haltedAt := s.haltedAt[r.Pairs[i]]
	isUnexcused := func(p duePrice) bool { return p.corrects || p.Received.After(haltedAt) }
	return now.Sub(haltedAt) <= r.longestPause(s)+s.deliveryTime &&
		!slices.ContainsFunc(r.latePrices(s, i, now), isUnexcused)
}

// isFilling reports whether r.Pairs[i] is an average that has no price yet because its window is filling. That lasts
// until its first price has had the delivery time.
func (r *Relay) isFilling(s *status, i int, now time.Time) bool {
	if i >= len(s.seen) || s.seen[i].Price != nil {
		return false
	}
	prices, _ := s.lane.cache.Of(r.Pairs[i])
	isLate := len(prices) > 0 && now.Sub(prices[0].Received) > s.deliveryTime
	return !isLate && now.Sub(s.fillingAt[r.Pairs[i]]) <= 2*haltInterval+s.deliveryTime
}
