package sender

import (
	"math"
	"math/big"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
)

func gwei(amount float64) *big.Int { return big.NewInt(int64(math.Round(amount * params.GWei))) }

// newMarket returns a market with a limit of 64 gwei. Its arguments are in gwei.
func newMarket(base, suggested, busyTip, lowestTip float64) market {
	return market{
		now: time.Unix(0, 0), maxFee: gwei(64),
		base: gwei(base), suggested: gwei(suggested), busyTip: gwei(busyTip), lowestTip: gwei(lowestTip),
		medianTip: gwei(lowestTip),
	}
}

// push bids every four seconds, for at most a day, until a bid is mined. It returns how long that took.
func (m *market) push(isMined func(b bid, waited time.Duration) bool) (waited time.Duration) {
	start := m.now
	for ; waited < 24*time.Hour; waited += 4 * time.Second {
		m.now = start.Add(waited)
		m.last, m.isRetry = new(m.nextBid(m.maxFee)), true
		if isMined(*m.last, waited) {
			break
		}
	}
	m.mined, m.last, m.isRetry = m.last, nil, false
	return waited
}

func withTip(least float64) func(bid, time.Duration) bool {
	return func(b bid, _ time.Duration) bool { return b.tip.Cmp(gwei(least)) >= 0 }
}

func after(outage time.Duration) func(bid, time.Duration) bool {
	return func(_ bid, waited time.Duration) bool { return waited >= outage }
}

func TestNextBidChoosesTheTip(t *testing.T) {
	t.Parallel()
	// Each last bid has been raised three times, so its pause is nine seconds.
	last := func(tip float64, secondsAgo int64) *bid {
		return &bid{tip: gwei(tip), feeCap: gwei(2 + tip), raises: 3, raisedAt: time.Unix(-secondsAgo, 0)}
	}
	busy, idle := newMarket(1, 0.1, 0.4, 0.2), newMarket(1, 0.1, 0, 0)
	withMedian := func(tip float64) market {
		m := busy
		m.medianTip = gwei(tip)
		return m
	}
	for name, test := range map[string]struct {
		market market
		last   *bid
		want   float64
	}{
		"suggestion":                {idle, nil, 0.1},
		"busy block":                {busy, nil, 0.5},
		"absurd suggestion":         {newMarket(1, 1000, 0.4, 0.2), nil, 0.5},
		"neighbour on a first bid":  {newMarket(1, 0.1, 0, 3), nil, 0.1},
		"neighbour on a retry":      {newMarket(1, 0.1, 0, 3), last(0.1, 0), 3},
		"unaffordable neighbour":    {newMarket(1, 0.1, 0, 70), last(0.1, 0), 0.1},
		"unaffordable busy block":   {newMarket(1, 0.1, 400, 0.1), nil, 0.1},
		"busy block near the limit": {newMarket(1, 0.1, 52, 0.1), nil, 52},
		"median on a first bid":     {withMedian(2), nil, 0.5},
		"median on a retry":         {withMedian(2), last(0.5, 0), 2},
		"unaffordable median":       {withMedian(70), last(0.5, 0), 0.5},
		"during the pause":          {busy, last(0.8, 8), 0.8},
		"after the pause":           {busy, last(0.8, 9), 0.900000001},
		"overtaken by tips":         {busy, last(0.3, 0), 0.5},
		"overtaken by base fee":     {newMarket(3, 0.1, 0.4, 0.2), last(0.8, 0), 0.900000001},
		"smallest guess":            {newMarket(1, 0, 0, 0), last(0, 9), 0.125},
		"doubled guess":             {idle, last(0.8, 9), 1.6},
		"largest guess":             {idle, last(1.6, 9), 2},
		"beyond the largest guess":  {idle, last(2, 9), 2.250000001},
		"rejected":                  {busy, &bid{tip: gwei(1), feeCap: gwei(3), tooLow: true}, 4},
		"last replacement":          {busy, last(50, 9), 64},
	} {
		m := test.market
		m.last, m.isRetry = test.last, test.last != nil
		if got := m.nextBid(m.maxFee).tip; got.Cmp(gwei(test.want)) != 0 {
			t.Errorf("%s: tip = %s gwei, want %v", name, inGwei(got), test.want)
		}
	}
}

func TestOnlyBusyBlocksMakeABidHopeless(t *testing.T) {
	t.Parallel()
	for want, m := range map[string]market{
		"1":  newMarket(1, 100, 0, 70),
		"3":  newMarket(1, 0, 80, 2),
		"71": newMarket(1, 0, 80, 70),
	} {
		if got := inGwei(m.minimumPrice()); got != want {
			t.Errorf("busy tip %s, lowest tip %s: minimum = %s gwei, want %s", m.busyTip, m.lowestTip, got, want)
		}
	}
}

func TestSilentMinimumDelaysOnlyTheFirstPush(t *testing.T) {
	t.Parallel()
	m := newMarket(0.01, 0.001, 0, 0)
	for _, minimum := range []float64{1, 20, 0.1} {
		m.push(withTip(minimum))
		for range 20 {
			if waited := m.push(withTip(minimum)); waited > 8*time.Second {
				t.Fatalf("minimum of %v gwei: a later push took %s, want at most two raises", minimum, waited)
			}
		}
		if m.mined.tip.Cmp(gwei(2*minimum)) > 0 {
			t.Errorf("minimum of %v gwei: the tip settled at %s, want at most twice that", minimum, inGwei(m.mined.tip))
		}
	}
}

func TestOutageMakesOnlyOnePushCostly(t *testing.T) {
	t.Parallel()
	m := newMarket(0.01, 0.001, 0, 0)
	for _, step := range []struct {
		outage time.Duration
		most   float64
	}{{time.Hour, 8}, {0, 0.001}, {time.Second, 0.002}} {
		if m.push(after(step.outage)); m.mined.tip.Cmp(gwei(step.most)) > 0 {
			t.Errorf("tip after an outage of %s = %s gwei, want at most %v", step.outage, inGwei(m.mined.tip), step.most)
		}
	}
}

func TestSlowChainDoesNotDriveTipsEverHigher(t *testing.T) {
	t.Parallel()
	m := newMarket(0.01, 0.001, 0, 0)
	for range 100 {
		m.push(after(20 * time.Second))
	}
	if m.mined.tip.Cmp(gwei(0.02)) > 0 {
		t.Errorf("tip after 100 pushes of 20 s = %s gwei, want at most 0.02", inGwei(m.mined.tip))
	}
}

func TestEveryBidRepeatsOrReplacesTheLastWithinTheLimit(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		fee := func() float64 { return float64(random.IntN(2)) * 60 * math.Pow(1e-9, random.Float64()) }
		var last, mined *bid
		for step := range int64(100) {
			m := newMarket(fee(), fee(), fee(), fee())
			m.now, m.last, m.mined, m.isRetry = time.Unix(10*step, 0), last, mined, last != nil
			next := m.nextBid(m.maxFee)
			if next.tip.Sign() < 0 || next.tip.Cmp(next.feeCap) > 0 || next.feeCap.Cmp(m.maxFee) > 0 {
				t.Fatalf("seed %d: tip %s and fee cap %s, want 0 <= tip <= fee cap <= limit", seed, next.tip, next.feeCap)
			}
			if last != nil && !next.replaces(*last) && (next.tip.Cmp(last.tip) != 0 || next.feeCap.Cmp(last.feeCap) != 0) {
				t.Fatalf("seed %d: tip %s and fee cap %s follow %s and %s, want a repetition or a replacement",
					seed, next.tip, next.feeCap, last.tip, last.feeCap)
			}
			next.tooLow, last = random.IntN(10) == 0, &next
			if random.IntN(15) == 0 {
				mined, last = last, nil
			}
		}
	}
}

func TestResumedSearchLeavesRoomForReplacements(t *testing.T) {
	t.Parallel()
	m := newMarket(5, 0.1, 0, 0)
	m.push(withTip(64))
	if m.push(after(time.Minute)); m.mined.tip.Cmp(gwei(40)) > 0 {
		t.Errorf("tip a minute after a push at the limit = %s gwei, want at most 40", inGwei(m.mined.tip))
	}
}

func TestLaggingServerDoesNotEraseTheMinedBid(t *testing.T) {
	t.Parallel()
	path := filepath.Join(t.TempDir(), "spent")
	s := (&Wallet{Ledger: spending.New(func() string { return path })}).NewSender(nil, "", nil)
	for _, step := range []struct {
		last  *bid
		nonce uint64
	}{{&bid{tip: gwei(1)}, 1}, {&bid{tip: gwei(0.001)}, 0}, {nil, 1}} {
		s.lastBid = step.last
		if _, err := s.SetAccount(t.Context(), Account{Nonce: step.nonce}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	if got := inGwei(s.minedBid.tip); got != "1" {
		t.Errorf("mined tip = %s gwei, want 1", got)
	}
}

// After a restart, the relay outbids its own pending transaction.
func TestSearchResumesFromATipThatRejectionsFound(t *testing.T) {
	t.Parallel()
	m := newMarket(0.01, 0.001, 0, 0)
	m.last = &bid{tip: gwei(0.25), feeCap: gwei(0.3), tooLow: true}
	m.push(withTip(1))
	if waited := m.push(withTip(1)); waited > 8*time.Second {
		t.Errorf("the next push took %s, want at most two raises", waited)
	}
}
