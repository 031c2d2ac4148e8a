package relay

import (
	"flag"
	"fmt"
	"math/big"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ethereum/go-ethereum/common/hexutil"

	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
	"github.com/gossip-price/gossip-price/test/skip"
)

var firstSeed = flag.Uint64("seed", 0, "the first seed of TestOneGoodProviderIsEnough")

// trial is a relay on 2-second blocks, whose price moves with every block.
type trial struct {
	*feeMarket
	relay    withProviders
	rounds   int
	onChain  string
	landedAt time.Time
	landed   int           // prices
	gap      time.Duration // the longest between two of them
}

const trialBlockTime = 2 * time.Second

// withTrial runs a test once the first prices have landed through healthy providers.
func withTrial(t *testing.T, providers int, test func(*trial)) {
	t.Helper()
	m := newFeeMarket(t, gwei)
	synctest.Test(t, func(t *testing.T) {
		m.idle.Store(true)
		m.open(t, trialBlockTime)
		relay := m.startWithProviders(slices.Repeat([]rpcHandler{passThrough}, providers))
		tr := &trial{feeMarket: m, relay: relay, onChain: "none", landedAt: time.Now()}
		tr.run(settle)
		test(tr)
	})
}

func (tr *trial) run(length time.Duration) {
	for range length / trialBlockTime {
		tr.rounds++
		tr.relay.give(tr.row(strconv.Itoa(3000 + 40*tr.rounds)))
		tr.watch(trialBlockTime)
		tr.gap = max(tr.gap, time.Since(tr.landedAt))
	}
}

// hold keeps signing the last price.
func (tr *trial) hold(length time.Duration) {
	for range length / trialBlockTime {
		tr.relay.give(tr.row(strconv.Itoa(3000 + 40*tr.rounds)))
		tr.watch(trialBlockTime)
	}
}

func (tr *trial) watch(length time.Duration) {
	for range length / trialBlockTime {
		tr.wait(trialBlockTime)
		if price := tr.latest("ETH-USD"); price != tr.onChain {
			tr.gap = max(tr.gap, time.Since(tr.landedAt))
			tr.onChain, tr.landedAt = price, time.Now()
			tr.landed++
		}
	}
}

// In each episode, another provider may be the good one, and all the others get a new fault.
func TestOneGoodProviderIsEnough(t *testing.T) {
	t.Parallel()
	const quickSeeds, seeds, episodes = 1, 24, 6
	var allWasted atomic.Int32
	t.Cleanup(func() {
		const most = 10
		if got := allWasted.Load(); got > most {
			t.Errorf("got %d wasted pushes in all, want at most %d", got, most)
		}
	})
	for i := range uint64(seeds) {
		seed := *firstSeed + i
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			t.Parallel()
			if i >= quickSeeds {
				skip.UnlessSlow(t)
			}
			random, count := rand.New(rand.NewPCG(seed, 0)), 2+int(seed%4)
			withTrial(t, count, func(tr *trial) {
				for range episodes {
					faults := assignFaults(tr.world, tr.relay.rpcs, random)
					tr.t.Logf("from %s: %s", time.Now().Format(time.TimeOnly), faults)
					tr.run(time.Duration(20+random.IntN(30)) * time.Second)
					if tr.gap > longestGap {
						tr.t.Fatalf("a gap of %s, want at most %s:\n%s", tr.gap, longestGap, tr.relay.log)
					}
				}
				gap := tr.gap
				wasted := tr.expectLittleWaste()
				allWasted.Add(int32(wasted))
				tr.t.Logf("%d providers: %d prices, longest gap %s, %d wasted pushes", count, tr.landed, gap, wasted)
			})
		})
	}
}

// assignFaults makes all providers but one bad, and describes them. The good one is up to 250 ms away.
func assignFaults(w *world, rpcs []*fakeRPC, random *rand.Rand) string {
	good, faults := random.IntN(len(rpcs)), providerFaults()
	var names []string
	for i, rpc := range rpcs {
		fault := faults[random.IntN(len(faults))]
		if i == good {
			delay := time.Duration(random.IntN(250)) * time.Millisecond
			fault = providerFaultCase{name: "good", start: func(*world) rpcHandler { return slow(delay) }}
		}
		rpc.set(fault.start(w))
		names = append(names, fault.name)
	}
	return strings.Join(names, "; ")
}

// expectLittleWaste lets all providers recover, and returns how many transactions have stored no price. The relay must
// have paid about the market's tip, and counted about what it paid.
func (tr *trial) expectLittleWaste() (wasted int) {
	for _, rpc := range tr.relay.rpcs {
		rpc.set(passThrough)
	}
	tr.run(settle) // releases any transaction whose nonce was too high
	tr.watch(2 * settle)
	const most = 2 // a nonce that is too high can put two pushes in one block
	if wasted = tr.paid() - tr.landed; wasted > most {
		tr.t.Errorf("paid for %d transactions, but %d prices landed:\n%s", tr.paid(), tr.landed, tr.relay.log)
	}
	paid := spending.Ether(tr.paidBy(tr.relay.running))
	const gasPerPush, mostPerGas = 100_000, gwei / 4 // the base fee starts at 1 gwei, and falls by an eighth per block
	if fair := spending.Ether(big.NewInt(int64(tr.landed) * gasPerPush * mostPerGas)); paid > fair {
		tr.t.Errorf("paid %g for %d prices, want at most %g:\n%s", paid, tr.landed, fair, tr.relay.log)
	}
	if counted := tr.relay.gauge("spent"); counted < 0.95*paid || counted > 1.05*paid {
		tr.t.Errorf("counted %g, want about the %g paid:\n%s", counted, paid, tr.relay.log)
	}
	return wasted
}

// With healthy providers, 24 prices land.
func TestLastingFaultCostsFewPrices(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		provider int
		fault    rpcHandler
		least    int
	}{
		"the first provider loses pushes": {0, on(sendMethod, lose), 20},
		"a spare understates fees":        {1, on("eth_getBlockByNumber", withField("baseFeePerGas", hexutil.Uint64(1))), 22},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			withTrial(t, 2, func(tr *trial) {
				tr.relay.rpcs[test.provider].set(test.fault)
				tr.run(time.Minute)
				tr.hold(settle)
				if tr.t.Logf("%d prices landed", tr.landed); tr.landed < test.least {
					tr.t.Errorf("want at least %d:\n%s", test.least, tr.relay.log)
				}
			})
		})
	}
}

// A gas estimate reveals a push too.
func TestSpareSeesNoPushWhileTheFirstProviderWorks(t *testing.T) {
	t.Parallel()
	for _, latency := range []time.Duration{0, 250 * time.Millisecond} {
		t.Run(latency.String(), func(t *testing.T) {
			t.Parallel()
			withTrial(t, 2, func(tr *trial) {
				tr.relay.rpcs[0].set(slow(latency))
				tr.run(time.Minute)
				spare := tr.relay.rpcs[1]
				if seen := len(spare.sent()) + len(spare.received("eth_estimateGas")); seen > 0 || tr.landed < 12 {
					tr.t.Errorf("the spare saw %d of %d pushes, want none of at least 12:\n%s", seen, tr.landed, tr.relay.log)
				}
			})
		})
	}
}
