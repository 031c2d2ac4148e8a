package sender

import (
	"cmp"
	"context"
	"math/big"
	"slices"
	"sync"
	"time"

	"github.com/ethereum/go-ethereum/core/types"
)

const (
	// recentBlocks is how many blocks show what other transactions pay.
	recentBlocks = 5
	// lowPercentile selects a block's low tip.
	lowPercentile = 20
	// A block that is fuller than this had competition. The relay's own batches are smaller.
	busyBlock = 0.4

	// dearFactor is the rise in fees that triggers a comparison with other providers, and the ratio at which theirs win.
	dearFactor = 3
	// opinionTime is how long a bid waits for the other providers' fees.
	opinionTime = 1500 * time.Millisecond
	// A provider whose latest block is more blocks away than this has stalled, or serves another chain.
	opinionBlocks = 16
)

// readMarket gathers what the next bid depends on. It works without any of the RPC's fee methods.
func (s *Sender) readMarket(ctx context.Context) market {
	m := s.readFees(ctx, s.account.Head)
	m.suggested = cmp.Or(m.suggested, s.suggested)
	m.now, m.quiet, m.last, m.mined = time.Now(), s.account.Quiet, s.lastBid, s.minedBid
	m.isRetry = s.lastBid != nil || slices.ContainsFunc(s.sent, func(tx offer) bool { return tx.Nonce() == s.nonce })
	if m.isRetry && !m.quiet { // the cheapest transactions may pay the builder in another way
		_, m.medianTip = s.recentTips(ctx, s.account.Head, 50)
	}
	if m.quiet { // the blocks are old, and some chains change their base fee over time
		if gasPrice, err := s.chain.SuggestGasPrice(ctx); err == nil && gasPrice.Cmp(m.maxFee) <= 0 {
			m.base, m.lowestTip = difference(gasPrice, smaller(m.suggested, gasPrice)), new(big.Int)
		}
	}
	if !s.mayBeEcho(m.suggested) {
		s.suggested = m.suggested
	} else if !m.isRetry {
		m.suggested = smaller(m.suggested, s.suggested, s.maxEcho())
	}
	return m
}

// readFees returns the fees as of a block. The suggested tip is nil if the provider has none. Other senders may call it.
func (s *Sender) readFees(ctx context.Context, head *types.Header) market {
	m := market{maxFee: s.maxFee(), base: cmp.Or(head.BaseFee, new(big.Int)), medianTip: new(big.Int)}
	var calls sync.WaitGroup
	calls.Go(func() { m.busyTip, m.lowestTip = s.recentTips(ctx, head, lowPercentile) })
	if head.BaseFee != nil {
		m.suggested, _ = s.chain.SuggestGasTipCap(ctx)
	}
	if m.suggested == nil { // some chains don't support eth_maxPriorityFeePerGas
		if gasPrice, err := s.chain.SuggestGasPrice(ctx); err == nil {
			m.suggested = difference(gasPrice, m.base)
		}
	}
	calls.Wait()
	return m
}

// temper gets a second opinion if gas has become much dearer, and returns another provider's fees if they are far
// lower. If the bid isn't mined, its replacement uses the sender's own fees, so a wrong opinion costs only two blocks.
func (s *Sender) temper(ctx context.Context, m market) market {
	price := m.goingPrice()
	if price.Cmp(times(s.vouched, dearFactor)) <= 0 {
		s.vouched, s.isOvercharging = smaller(s.vouched, price), false
		return m
	}
	if hasFailed := s.isTempered && s.lastBid != nil; !hasFailed {
		isNear := func(other market) bool { return times(other.goingPrice(), dearFactor).Cmp(price) >= 0 }
		if cheaper := slices.DeleteFunc(s.opinions(ctx), isNear); len(cheaper) > 0 {
			other := slices.MaxFunc(cheaper, func(a, b market) int { return a.goingPrice().Cmp(b.goingPrice()) })
			m.base, m.suggested = other.base, other.suggested
			m.busyTip, m.lowestTip, m.medianTip = other.busyTip, other.lowestTip, other.medianTip
			s.isTempered = true
			return m
		}
	}
	s.vouched, s.isTempered, s.isOvercharging = price, false, false
	return m
}

// opinions returns the fees of the other providers that respond in time.
func (s *Sender) opinions(ctx context.Context) []market {
	ctx, cancel := context.WithTimeout(ctx, opinionTime)
	defer cancel()
	markets := make([]market, len(s.senders))
	var calls sync.WaitGroup
	for i, other := range s.senders {
		if _, nonces := s.shared(); other == s || nonces[i] == noNonce { // it has never read the relay's chain
			continue
		}
		calls.Go(func() {
			head, err := other.chain.HeaderByNumber(ctx, nil)
			if err == nil && difference(head.Number, s.account.Head.Number).CmpAbs(big.NewInt(opinionBlocks)) <= 0 {
				markets[i] = other.readFees(ctx, head)
			}
		})
	}
	calls.Wait()
	return slices.DeleteFunc(markets, func(m market) bool { return m.suggested == nil })
}

// mayBeEcho reports whether the RPC may just be suggesting what the relay last paid, as it does if the relay is a
// chain's only user. Following an echo would make a raised tip permanent.
func (s *Sender) mayBeEcho(suggested *big.Int) bool {
	head, r := s.account.Head, s.mined
	isAlone := r != nil && r.BlockNumber != nil && r.BlockNumber.Cmp(head.Number) == 0 && r.GasUsed == head.GasUsed
	// A suggestion above the relay's last tip is probably a real rise, and following a small one costs little.
	isSmallRise := s.minedBid != nil && suggested.Cmp(s.minedBid.tip) > 0 && suggested.Cmp(s.maxEcho()) <= 0
	return isAlone && head.BaseFee != nil && !isSmallRise
}

// maxEcho limits the first tip of a chain's only user. An echo can't always be recognized, because it may be delayed
// or come from before a restart.
func (s *Sender) maxEcho() *big.Int { return divided(s.maxFee(), 256) }

// recentTips samples each recent block's tips at a percentile. It returns the latest busy block's, and the lowest.
func (s *Sender) recentTips(ctx context.Context, head *types.Header, percentile float64) (busy, lowest *big.Int) {
	busy, lowest = new(big.Int), new(big.Int)
	history, err := s.chain.FeeHistory(ctx, recentBlocks, head.Number, []float64{percentile})
	if err != nil {
		return busy, lowest
	}
	tips := slices.Concat(history.Reward...)
	if len(tips) == 0 || len(tips) != len(history.GasUsedRatio) || slices.Contains(tips, nil) {
		return busy, lowest
	}
	for i, used := range history.GasUsedRatio {
		if used > busyBlock {
			busy = tips[i]
		}
	}
	return busy, smaller(tips...)
}
