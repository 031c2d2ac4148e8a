// Package pool owns the time-weighted average price of a Uniswap v3 pool, or of any pool with the same observe
// function. It may use go-ethereum's ABI encoding, but no I/O: package source passes in a function that calls the chain.
//
// One trade can move a pool's spot price to any value, but it moves the average only for as long as nobody trades
// back. So the average is worth something only while the pool has liquidity, and Read gives no price otherwise.
//
// For example, a pool keeps a running sum of its tick, the logarithm of its price to the base 1.0001. If that sum has
// grown by 12,477,600 in 1,800 seconds, the mean tick is 6,932, and the average price is 1.0001^6932, or about 2.
//
// tokens.go checks the pool's tokens against the feeds file, average.go has the arithmetic, and advice.go and
// capacity.go say what an operator should do.
package pool

import (
	"cmp"
	"math/big"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ethereum/go-ethereum/common"

	"github.com/gossip-price/gossip-price/global/price"
)

// Pool is a pool's definition in the feeds file, and what has been read from it. It is safe for concurrent use.
type Pool struct {
	Address     common.Address
	Pair        price.Pair
	Base, Quote common.Address // the tokens of Pair
	Window      time.Duration  // whole seconds
	// MinDepth is how much of the quote token sellers must get before the price falls by 2%.
	MinDepth price.Price
	// IsDepthInBase measures that amount in the base token instead. A falling price then raises the depth, so it can't
	// stop the source.
	IsDepthInBase bool

	known     sync.Map // the result of each view in tokens.go
	latest    atomic.Pointer[state]
	blockTime atomic.Int64 // a time.Duration; 0 if it is unknown
}

// state is the result of reading a pool whose tokens are the right ones.
type state struct {
	tokens
	// The averages over Window and over the last second. Both are nil if the pool's history is shorter than Window.
	mean, present *average
}

// Read returns the average price over Window. It makes two calls, and the first time seven more. Its error is either
// one from call, or a *RefusalError.
func (p *Pool) Read(call Caller) (price.Price, error) {
	s, err := p.readState(call)
	if err != nil {
		p.forgetReverts()
		return price.Price{}, err
	}
	p.latest.Store(s)
	if refusal := p.judge(s); refusal != nil {
		return price.Price{}, refusal
	}
	return s.mean.price, nil
}

const observe = "observe(uint32[])"

// readState sends all calls at once, so that a pool takes no more round trips than any other contract.
func (p *Pool) readState(call Caller) (*state, error) {
	var (
		s                              state
		sums, balance                  result
		tokensErr, sumsErr, balanceErr error
		calls                          sync.WaitGroup
	)
	seconds := int64(p.Window / time.Second)
	secondsAgo, _ := poolABI.Methods["observe"].Inputs.Pack([]uint32{uint32(seconds), 1, 0}) // never fails
	owner := common.LeftPadBytes(p.Address[:], wordSize)
	calls.Go(func() { s.tokens, tokensErr = p.readTokens(call) })
	calls.Go(func() { sums, sumsErr = call.do(p.Address, observe, secondsAgo...) })
	calls.Go(func() { balance, balanceErr = call.do(p.Quote, "balanceOf(address)", owner...) })
	calls.Wait()
	if err := cmp.Or(tokensErr, sumsErr, balanceErr); err != nil {
		return nil, err
	}
	if len(balance.words) == 0 {
		return nil, notAToken(p.Pair.Quote(), "balanceOf(address)")
	}
	if sums.reverted {
		return &s, nil
	}
	if observations, ok := decodeObservations(sums.output); ok {
		start, secondAgo, now := observations[0], observations[1], observations[2]
		s.mean = s.average(start, now, seconds, balance.words[0])
		s.present = s.average(secondAgo, now, 1, balance.words[0])
	}
	if s.mean == nil || s.present == nil {
		return nil, invalidResult(observe)
	}
	return &s, nil
}

// judge returns why a pool's state gives no price, or nil. It is the mean depth that must reach MinDepth, so that one
// large sale doesn't stop the price, unless it leaves the pool without liquidity or without the balance to pay.
func (p *Pool) judge(s *state) *RefusalError {
	switch {
	case s.mean == nil:
		return p.tooNew(s)
	case s.present.isEmpty:
		return abandoned()
	case !p.isDeep(s.mean) && p.isDeep(s.present):
		return p.recentlyThin(s)
	case !p.isDeep(s.mean):
		return p.tooThin(s)
	case s.mean.price.IsZero():
		return outOfRange()
	}
	return nil
}

func (p *Pool) isDeep(a *average) bool { return p.depth(a).Cmp(toFloat(p.MinDepth)) >= 0 }

// depth returns an average's depth in the unit of MinDepth.
func (p *Pool) depth(a *average) *big.Float {
	if p.IsDepthInBase && !a.price.IsZero() {
		return newFloat().Quo(a.depth, toFloat(a.price))
	}
	return a.depth
}
