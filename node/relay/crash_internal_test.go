//go:build !race

// This test is slow, and gives the race detector no coverage that the other tests don't.

package relay

import (
	"log/slog"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ethereum/go-ethereum/params"

	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/relay/internal/spending"
	"github.com/gossip-price/gossip-price/node/watch"
	"github.com/gossip-price/gossip-price/test/crises"
	"github.com/gossip-price/gossip-price/test/forge"
	"github.com/gossip-price/gossip-price/test/simulation"
	"github.com/gossip-price/gossip-price/test/skip"
)

const (
	crashLength = 30 * time.Minute
	calmBaseFee = 5 * gwei
)

// quote is a price and the time at which it was observed.
type quote struct {
	at  time.Time
	usd float64
}

func (q quote) isFarFrom(old quote) bool { return math.Abs(q.usd/old.usd-1) >= 0.005 }

// moment is the state of a crash in one second.
type moment struct {
	market, signed, readable quote
	ready                    bool // some running relay reports that it is ready
}

// Four nodes with the onchain preset read seven scattered exchanges. Two relays with the guide's limits push their
// prices while the base fee rises twentyfold, and one relay is killed at the bottom of the crash. Two watchers must
// stay quiet, although one of them can't reach Binance and OKX.
func TestCrashReachesConsumersInTime(t *testing.T) { //nolint:paralleltest // simulation.Run changes GOMAXPROCS
	skip.UnlessSlow(t)
	t.Log("\n| Block time | Moves | On time | Median delay | 95th percentile | Longest | Transactions | Reverted | Cost |" +
		"\n|---|---|---|---|---|---|---|---|---|")
	for _, blockTime := range []time.Duration{ethereumBlock, 2 * time.Second} {
		m := newFeeMarket(t, calmBaseFee)
		simulation.Run(t, 4, func(n *simulation.Network) {
			m.openFor(n, blockTime)
			limits := func(o *Options) {
				o.Others, o.MaxFee, o.MaxSpend = forge.Addresses(m.payers[:2]), 300*gwei, big.NewInt(5*params.Ether)
			}
			one, two := m.start(limits), m.start(limits, m.secondPayer)
			moments := m.runCrash(n, []*running{one, two})

			target := n.Settings.FetchPriceInterval + 4*blockTime
			delays := delaysOf(moments)
			inTime, _ := slices.BinarySearch(delays, target+1)
			if len(delays) < 100 || 100*inTime < 95*len(delays) {
				n.T.Errorf("%d of %d moves were readable within %s, want 95%% of at least 100", inTime, len(delays), target)
			}
			if got, most := longestUnreported(moments), one.snapshot().deliveryTime+blockTime; got > most {
				n.T.Errorf("a relay was ready although the contract had been behind for %s, want at most %s", got, most)
			}
			n.T.Logf("\n| %.0f s | %d | %.1f%% | %.0f s | %.0f s | %.0f s | %d | %d | %.2f ETH |", blockTime.Seconds(),
				len(delays), 100*float64(inTime)/float64(len(delays)),
				delays[len(delays)/2].Seconds(), delays[len(delays)*95/100].Seconds(), slices.Max(delays).Seconds(),
				m.paid(), one.log.count("transaction reverted")+two.log.count("transaction reverted"),
				spending.Ether(m.paidBy(one))+spending.Ether(m.paidBy(two)))
		})
	}
}

// openFor gives a network the preset, and a contract.
func (m *feeMarket) openFor(n *simulation.Network, blockTime time.Duration) {
	n.Settings.Network, n.Log = "test", slog.LevelError+1
	n.UsePreset()
	m.open(n.T, blockTime)
	maxAge := uint32((n.Settings.FetchPriceInterval + time.Minute).Seconds())
	_, err := m.contract.Transact(m.owner, "configure", n.Settings.Signers, uint8(3), maxAge)
	m.check(err)
	m.wait(blockTime)
}

// runCrash plays a crash. Sockets would stop virtual time, so it hands each relay its node's prices once a second.
func (m *feeMarket) runCrash(n *simulation.Network, relays []*running) (moments []moment) {
	crash, start := crises.Crash(1, crashLength), time.Now().Add(2*time.Minute)
	sample := func() crises.Sample {
		return crash.Samples[min(max(0, int(time.Since(start)/crash.Step)), len(crash.Samples)-1)]
	}
	n.Exchanges = &crises.Exchanges{
		Coins:   []string{"ETH"},
		Latency: func(string) time.Duration { return time.Duration(50+450*n.Links.Random()) * time.Millisecond },
		Book: func(exchange string) crises.Book {
			isExchange := func(source string) bool { return strings.Split(source, ":")[0] == exchange }
			return crises.Book{Price: sample()[slices.IndexFunc(n.Settings.Sources, isExchange)]}
		},
	}
	n.StartAll()
	var now moment
	var peak int64
	var watchers []*watch.Watcher
	for ; time.Since(start) < crashLength+2*time.Minute; m.wait(time.Second) {
		elapsed := time.Since(start)
		if elapsed == crashLength/2 {
			relays[1].stop()
			relays = relays[:1]
		}
		head := m.head()
		peak = max(peak, head.BaseFee.Int64())
		m.minTip.Store(head.BaseFee.Int64() / 10)
		m.baseFee.Store(calmBaseFee)
		if elapsed > crashLength/4 && elapsed < crashLength*3/4 {
			m.baseFee.Store(20 * calmBaseFee)
		}
		now.ready = false
		for i, r := range relays {
			if events := n.Nodes[i].Events(node.Certified); len(events) > 0 {
				row := events[len(events)-1].Certificate.Row("test", "ETH-USD")
				r.give(row)
				now.signed.at = row.ObservedTime.Time
				now.signed.usd, _ = strconv.ParseFloat(row.Price.String(), 64)
			}
			now.ready = now.ready || len(r.Ready()) == 0
		}
		if elapsed >= 0 {
			if elapsed == 0 {
				relays[0].expectReady("before the crash")
				blocked := n.Settings
				blocked.Sources = blocked.Sources[:5]
				watchers = append(watchers, m.watch(n.Settings, n.Exchanges, m.newRPC()), m.watch(blocked, n.Exchanges, m.newRPC()))
			}
			for i, w := range watchers {
				if found := complaints(w); found != "" && elapsed > time.Second {
					m.t.Fatalf("%s into the crash, watcher %d says %s, want nothing", elapsed, i+1, found)
				}
			}
			_, median, _ := sample().Range()
			now.market, now.readable = quote{time.Now(), median}, m.readable()
			moments = append(moments, now)
		}
	}
	if rise := math.Round(float64(peak) / calmBaseFee); rise != 20 {
		m.t.Errorf("the base fee rose %v times, want 20", rise)
	}
	return moments
}

// readable returns the price that a consumer got in the latest block.
func (m *feeMarket) readable() quote {
	var latest struct{ Price, Round, ObservedAt *big.Int }
	if err := m.contract.Call(nil, &[]any{&latest}, "latest", "ETH-USD"); err != nil {
		m.t.Fatal(err)
	}
	return quote{time.UnixMilli(latest.ObservedAt.Int64()), spending.Ether(latest.Price)}
}

// reflects reports whether consumers read a price observed since the given time, or are within the threshold of one.
func (m moment) reflects(since time.Time) bool {
	return !m.readable.at.Before(since) || !m.signed.at.Before(since) && !m.signed.isFarFrom(m.readable)
}

// delaysOf returns, in ascending order, how long consumers waited for each move of the exchanges' median.
func delaysOf(moments []moment) (delays []time.Duration) {
	last := moments[0].market
	for i, m := range moments {
		if !m.market.isFarFrom(last) {
			continue
		}
		last = m.market
		seconds := slices.IndexFunc(moments[i:], func(later moment) bool { return later.reflects(last.at) })
		if seconds < 0 {
			seconds = len(moments)
		}
		delays = append(delays, time.Duration(seconds)*time.Second)
	}
	slices.Sort(delays)
	return delays
}

// longestUnreported returns the longest time that a signed move had been waiting while a relay was ready.
func longestUnreported(moments []moment) (longest time.Duration) {
	for i, m := range moments {
		for _, later := range moments[i:] {
			if later.reflects(m.signed.at) {
				break
			}
			if later.ready {
				longest = max(longest, later.market.at.Sub(m.market.at))
			}
		}
	}
	return longest
}
