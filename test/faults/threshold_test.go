//go:build slow

package faults_test

import (
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/test/simulation"
)

// The test replays recorded prices with a threshold of 0.5%. The newest row must stay within that threshold of the
// market, plus an allowance for the 0.02% spread between the nodes. At most one round in eight may produce a row.
func TestThresholdTracksVolatileMarketWithFewRows(t *testing.T) { //nolint:paralleltest // see simulation.Run
	for _, interval := range volatileIntervals() { //nolint:paralleltest // as above
		t.Run(interval.String(), func(t *testing.T) {
			simulation.Run(t, 4, func(n *simulation.Network) { replayMarket(n, interval) })
		})
	}
}

func replayMarket(n *simulation.Network, interval time.Duration) {
	const threshold, spread = 5_000, 200 // ppm
	n.Log = slog.LevelError
	n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = interval, threshold
	recorded, err := source.NewReplay(source.Recorded(), n.Settings.Pairs, time.Minute, time.Now)
	if err != nil {
		n.T.Fatal(err)
	}
	market := func(round consensus.Round) price.Price { return recorded.Price("ETH-USD", round.Start()) }
	n.Feed = func(node int, round consensus.Round, _ price.Pair) string {
		return market(round).Times(uint64(1e6-spread/2+node*spread/3), 1e6).String()
	}
	n.StartAll()
	n.CountMessages()
	first := n.NextRound()
	n.Messages.Store(0)
	simulation.Pass(time.Duration(volatileRounds())*interval - interval/2)
	messages, policy := int(n.Messages.Load()), n.Policy()
	last := policy.RoundAt(time.Now())
	simulation.Pass(3 * time.Minute) // let the nodes store the last rows
	rows := n.Rows()
	slices.Reverse(rows)
	rounds, signed, newest := 0, 0, consensus.Row{}
	for round := first; round <= last; round += consensus.Round(interval / time.Second) {
		rounds++
		for len(rows) > 0 && rows[0].Round() <= round {
			if rows[0].Round() >= first {
				signed++
			}
			newest, rows = rows[0], rows[1:]
		}
		if !market(round).Within(newest.Price, threshold+2*spread) {
			n.T.Errorf("%s: the market is at %s and the last row is %s from %s, want them within 0.54%%",
				round.Start().Format(time.TimeOnly), market(round),
				newest.Price, newest.RoundTime.Format(time.TimeOnly))
		}
	}
	fmt.Fprintf(n.T.Output(), "rounds of %s: %d, rows: %d, messages: %d\n", interval, rounds, signed, messages)
	if signed > rounds/8 {
		n.T.Errorf("got %d rows in %d rounds, want at most %d", signed, rounds, rounds/8)
	}
	// Each node sends one observation per round. A row also takes a report and two attestations.
	if limit := 4*rounds + 3*signed; messages > limit {
		n.T.Errorf("%d messages, want at most %d", messages, limit)
	}
}

// After all nodes restart, they must know each pair's last price, however many certificates followed it. Otherwise
// they would sign an unchanged price again.
func TestRestartRemembersLastPriceOfEveryPair(t *testing.T) { //nolint:paralleltest // see simulation.Run
	simulation.Run(t, 4, func(n *simulation.Network) {
		const pairs = 36 // more than one page of certificates from the journal
		n.Log = slog.LevelError
		n.SetPairs(pairs)
		n.Settings.FetchPriceInterval, n.Settings.DeviationThreshold = 10*time.Second, 5_000
		first := n.NextRound()
		n.Feed = func(_ int, round consensus.Round, pair price.Pair) string { // the pairs move one at a time
			if i := slices.Index(n.Settings.Pairs, pair); round < first+consensus.Round(10*(i+2)) {
				return "3000"
			}
			return "3030"
		}
		n.StartAll()
		simulation.Pass((pairs + 4) * 10 * time.Second)
		n.StopAll()
		n.StartAll()
		simulation.Pass(3 * time.Minute)
		if rows := len(n.Rows()); rows != 2*pairs {
			t.Errorf("%d rows, want two for each of %d pairs", rows, pairs)
		}
	})
}
