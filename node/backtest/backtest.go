// Package backtest runs a network's settings over recorded prices. It may use the decisions of a node and a relay, and
// makes none of its own: it only supplies the prices and the clock. It uses no network.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
package backtest

import (
	"fmt"
	"math/big"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/config"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/global/source"
	"github.com/gossip-price/gossip-price/node"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/internal/average"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/relay"
	"github.com/gossip-price/gossip-price/node/relay/admin"
)

// maxAttempts limits a run to almost five years of 15-second rounds.
const maxAttempts = 10_000_000

// Settings are a network's settings under a name.
type Settings struct {
	Name  string
	Pair  price.Pair
	Nodes config.Config
	Relay config.Relay // from ParsePushing
}

// run is a network whose members all see the same prices, with a relay whose pushes take no time.
type run struct {
	*Result
	player
	policy   consensus.Policy
	market   *source.Market
	averages *average.Averages
	rule     relay.Rule
	assigned map[string]int

	now    time.Time
	quote  price.Quote // of the pair, or of the base of an average; empty once an exchange's price has changed
	based  consensus.Round
	signed consensus.Row
	stored contracts.Stored
	point  Point
}

// Run plays a recording, and calls progress with the percentage done about once a second.
func Run(s Settings, recorded *Recording, progress func(percent int)) (*Result, error) {
	r, err := newRun(s, recorded)
	if err != nil {
		return nil, err
	}
	start, end, _ := r.policy.Times(r.policy.AttemptAt(recorded.Start.Add(-time.Second)))
	length := recorded.End.Sub(end)
	if length < r.policy.Interval || length/end.Sub(start) > maxAttempts {
		return nil, fmt.Errorf("the recording lasts %s, and a round %s: want at least one whole round, and at most %d attempts",
			recorded.End.Sub(recorded.Start), r.policy.Interval, maxAttempts)
	}
	r.From, r.Until, r.now, r.pricedAt = end, recorded.End, end, end
	r.Result.Series = make([]Point, 0, 2*len(recorded.Series[0].Trades)) // a trade, and the round that signs it
	for step, attemptAt := 1, end; r.now.Before(r.Until); step++ {
		changed, next := r.advance(r.now.Unix())
		if changed {
			r.point.Market, r.quote = r.player.market(), price.Quote{}
		}
		if r.now.Equal(attemptAt) {
			attemptAt = r.attempt()
		}
		r.record(r.now, r.point)
		r.now = time.Unix(min(next, attemptAt.Unix()), 0).UTC()
		if step%250_000 == 0 {
			progress(int(r.now.Sub(r.From) / (length / 100)))
		}
	}
	r.finish(r.rule.Threshold, relay.PushGas(r.policy.At(time.Now()).Quorum, 1))
	return r.Result, nil
}

func newRun(s Settings, recorded *Recording) (*run, error) {
	r := &run{
		Result: &Result{Name: s.Name, Pair: s.Pair, Losses: []Loss{}},
		player: player{recorded, make([]int, len(recorded.Series)), make([]price.Price, len(recorded.Series))},
		policy: node.Policy(s.Nodes),
		market: fetch.Market(s.Nodes, time.Now, nil),
	}
	r.averages = average.New(environment.Env{Config: s.Nodes, Policy: r.policy, Now: func() time.Time { return r.now }}, nil)
	r.averages.EndLoading()
	r.rule = relay.Rule{
		Threshold: s.Relay.ThresholdOf(s.Pair), NodeThreshold: r.policy.Threshold(s.Pair), Heartbeat: s.Relay.Heartbeat,
		Round: r.policy.Interval, MaxAge: admin.DefaultMaxAge(r.policy.Interval, r.policy.LongestPause()-r.policy.Interval),
	}
	sources, err := r.market.OfflineSources(r.averages.Input(s.Pair))
	r.assigned = recorded.assign(sources)
	for _, name := range sources {
		if i, found := r.assigned[name]; !found {
			name += " (not recorded)"
		} else if exchange := recorded.Series[i].Exchange; exchange != name {
			name += " (prices of " + exchange + ")"
		}
		r.Sources = append(r.Sources, name)
	}
	return r, err
}

// attempt runs the attempt that starts now, and returns when the next one starts that has work to do.
func (r *run) attempt() time.Time {
	attempt := r.policy.AttemptAt(r.now)
	_, next, _ := r.policy.Times(attempt)
	roundEnd := attempt.Round.Start().Add(r.policy.Interval)
	q := r.observe(attempt.Round)
	if r.point.Gap = q.Price.IsZero(); !r.point.Gap {
		r.countPriced(r.now)
		next = roundEnd
		if r.policy.IsDue(attempt.Round, r.Pair, q.Price, consensus.LastPrice{Round: r.signed.Round(), Price: r.signed.Price}) {
			r.signed, r.point.Signed = r.row(attempt.Round, q), q.Price
		}
	} else if next.Equal(roundEnd) {
		r.countLost(attempt.Round.Start(), q.Err)
	}
	if !r.signed.Price.IsZero() && r.rule.IsDue(&r.signed, r.stored, r.now) {
		word := r.signed.Price.Word()
		r.stored = contracts.Stored{Price: new(big.Int).SetBytes(word[:]), Round: r.signed.RoundTime.Time}
		r.point.OnChain = r.signed.Price
		r.Pushes++
	}
	return next
}

// observe returns the pair's price. For an average, it also signs the base's first price in each round.
func (r *run) observe(round consensus.Round) price.Quote {
	if r.quote.Pair == "" {
		prices := make(map[string]price.Price, len(r.assigned))
		for name, i := range r.assigned {
			prices[name] = r.prices[i]
		}
		r.quote = r.market.QuoteOffline(r.averages.Input(r.Pair), prices, r.now)
	}
	if r.quote.Pair == r.Pair || r.quote.Price.IsZero() {
		return r.quote
	}
	if r.based != round {
		r.averages.Stored(new(r.row(round, r.quote)))
		r.based = round
	}
	return r.averages.Quotes(round, []price.Pair{r.Pair}, []price.Quote{r.quote})[0]
}

func (r *run) row(round consensus.Round, q price.Quote) consensus.Row {
	return consensus.Row{
		Pair: q.Pair, Price: q.Price, RoundTime: consensus.Time{Time: round.Start()}, ObservedTime: consensus.Time{Time: r.now},
	}
}
