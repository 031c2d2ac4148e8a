package node

import (
	"context"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/load"
)

// observer fetches the node's own prices once an attempt, and gossips them as an observation. Each peer
// gives that to its Engine.ReceiveObservation, and wakes its signer.
type observer struct {
	identity
	source        Source // a source.Market, unless Parts has another
	engine        *consensus.Engine
	engineChanged chan struct{} // wakes the signer
	gauge         *load.Gauge
	tuner         *tuner
	link          *link
	syncer        *syncer
	announcer     *announcer
}

// startPoll is how often a node that has just started counts its peers.
const startPoll = 100 * time.Millisecond

func newObserver(self identity, m memory, l *link, source Source, s *syncer, a *announcer) *observer {
	return &observer{
		identity:      self,
		source:        source,
		engine:        m.engine,
		engineChanged: m.engineChanged,
		gauge:         m.gauge,
		tuner:         newTuner(self, m, l, s),
		link:          l,
		syncer:        s,
		announcer:     a,
	}
}

// Run observes in each attempt until ctx ends.
func (o *observer) Run(ctx context.Context) {
	o.waitForPeers(ctx)
	justStarted := true
	for ctx.Err() == nil {
		attempt := o.runningAttempt()
		deadline := o.fetchDeadline(attempt)
		if attempt.Number > 0 || justStarted {
			o.askForCertificates(ctx, attempt)
		}
		o.tuner.beginAttempt()
		fetch := o.observe(ctx, attempt, deadline)
		o.waitForEnd(ctx, attempt)
		o.tuner.endAttempt(attempt, fetch)
		justStarted = false
	}
}

// waitForPeers lets a node begin as soon as quorum - 1 peers are on the topic, or when the next attempt
// begins (rule 4.1).
func (o *observer) waitForPeers(ctx context.Context) {
	first := o.runningAttempt()
	for len(o.link.topicPeers()) < o.policy.In(first.Round).Quorum-1 && o.runningAttempt() == first {
		if !global.Wait(ctx, startPoll) {
			return
		}
	}
}

func (o *observer) runningAttempt() consensus.Attempt { return o.policy.AttemptAt(o.now()) }

// fetchDeadline ends a fetch at the latest when a quarter of the attempt is left (rule 4.1). It is a time of
// the process's own clock, because the wall clock may be set.
func (o *observer) fetchDeadline(attempt consensus.Attempt) time.Time {
	_, end, _ := o.policy.Times(attempt)
	left := end.Sub(o.now())
	return time.Now().Add(left * 3 / 4)
}

// askForCertificates saves work that others have done: at the start of a later attempt each node with open
// pairs first asks two peers for certificates, for a tenth of the attempt at most (rule 4.1).
func (o *observer) askForCertificates(ctx context.Context, attempt consensus.Attempt) {
	if len(o.engine.ToObserve(attempt)) == 0 {
		return
	}
	start, end, _ := o.policy.Times(attempt)
	ctx, cancel := context.WithTimeout(ctx, end.Sub(start)/10)
	defer cancel()
	o.syncer.fetchRound(ctx, attempt.Round, askAtOnce)
}

// observe fetches the open pairs, and publishes their prices. It returns nil if it asked for none.
func (o *observer) observe(ctx context.Context, attempt consensus.Attempt, deadline time.Time) *fetchResult {
	began := time.Now()
	open := o.engine.ToObserve(attempt)
	if len(open) == 0 || !o.needsPrices(attempt) {
		return nil
	}
	order := newFetchOrder(attempt, open)
	o.gauge.AddSince(began)

	fetch := fetchPrices(ctx, o.source, order, deadline)
	if ctx.Err() != nil && len(fetch.quotes) == 0 { // the node stops: the source is not at fault
		return nil
	}
	defer o.gauge.AddSince(time.Now())
	o.announcer.announceObserved(fetch)
	o.publish(ctx, fetch)
	return &fetch
}

// publish signs the prices of a fetch, and gossips them.
func (o *observer) publish(ctx context.Context, fetch fetchResult) {
	quotes := fetch.quotes
	log := o.log.With("round_time", roundTime(fetch.attempt.Round))
	signed, err := o.engine.Observe(o.now(), firstArrival(quotes), fetch.attempt, quotes)
	if err != nil {
		log.Error("sign observation", "err", err)
	}
	if signed == nil { // there is no price, the attempt is over, or this node is no member yet
		return
	}
	global.Notify(o.engineChanged)
	o.link.publish(ctx, observationMessage, signed)
	if len(quotes) == 1 {
		log.Info("price observed", "pair", quotes[0].Pair, "price", quotes[0].Price)
	} else {
		log.Info("prices observed", "prices", len(quotes), "missing", len(fetch.pairs)-len(quotes))
	}
}

// needsPrices reports whether this node is an observer, or a coming member. A coming member signs nothing,
// but its checks show in time whether its sources work.
func (o *observer) needsPrices(attempt consensus.Attempt) bool {
	isObserver := o.policy.Open() || slices.Contains(o.policy.Observers(attempt), o.Address())
	return isObserver || o.policy.JoinRound(o.Address(), o.now()) != 0
}

// firstArrival dates an observation: observedAt is when the first price came (rule 4.1).
func firstArrival(quotes []price.Quote) (first time.Time) {
	for i := range quotes {
		if i == 0 || quotes[i].At.Before(first) {
			first = quotes[i].At
		}
	}
	return first
}

// waitForEnd waits until the clock shows another attempt: the next one, or an earlier one if it is set back.
func (o *observer) waitForEnd(ctx context.Context, attempt consensus.Attempt) {
	_, end, _ := o.policy.Times(attempt)
	for o.runningAttempt() == attempt {
		left := end.Sub(o.now())
		pause := min(left, longestWait)
		due := time.Now().Add(max(0, pause))
		if !global.Wait(ctx, pause) {
			return
		}
		o.gauge.AddSince(due) // the wait for a CPU
	}
}

// fetchResult is what one call of Source.Fetch brought.
type fetchResult struct {
	attempt consensus.Attempt
	pairs   []price.Pair  // that were asked for, ascending
	answers []price.Quote // with or without a price; usually ascending
	quotes  []price.Quote // the answers with a price
	took    time.Duration
	err     error
}

// fetchPrices returns what the source gives until the deadline.
func fetchPrices(ctx context.Context, source Source, order fetchOrder, deadline time.Time) fetchResult {
	fetching, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	asked := order.asked()
	answers := make([]price.Quote, 0, len(asked))
	began := time.Now()
	err := source.Fetch(fetching, asked, func(answer price.Quote) { answers = append(answers, answer) })
	took := time.Since(began)
	order.restoreAscending(answers)
	return fetchResult{
		attempt: order.attempt,
		pairs:   order.pairs,
		answers: answers,
		quotes:  withPrices(answers),
		took:    took,
		err:     err,
	}
}

// withPrices returns the answers that have a price.
func withPrices(answers []price.Quote) []price.Quote {
	noPrice := func(answer price.Quote) bool { return answer.Price.IsZero() }
	if !slices.ContainsFunc(answers, noPrice) {
		return answers
	}
	return slices.DeleteFunc(slices.Clone(answers), noPrice)
}

// fetchOrder is the order in which an attempt asks for its pairs, so that no pair is always the last
// (rule 4.1).
type fetchOrder struct {
	attempt consensus.Attempt
	pairs   []price.Pair // ascending
	indexes []int        // into pairs, in the order of asking
}

func newFetchOrder(attempt consensus.Attempt, pairs []price.Pair) fetchOrder {
	return fetchOrder{attempt: attempt, pairs: pairs, indexes: attempt.FetchOrder(pairs)}
}

func (o fetchOrder) asked() []price.Pair {
	asked := make([]price.Pair, len(o.pairs))
	for place, i := range o.indexes {
		asked[place] = o.pairs[i]
	}
	return asked
}

// restoreAscending moves answer k to the index of the pair that was asked k-th, if each pair has an answer.
// Answers that came in another order stay unsorted. That is harmless, because later steps take any order:
// ascending answers only save 5 % of the CPU time of a round with 1,000 pairs.
func (o fetchOrder) restoreAscending(answers []price.Quote) {
	if len(answers) != len(o.indexes) {
		return
	}
	goal := slices.Clone(o.indexes)
	for i := range answers {
		for goal[i] != i { // each swap puts an answer at its goal
			k := goal[i]
			answers[i], answers[k] = answers[k], answers[i]
			goal[i], goal[k] = goal[k], goal[i]
		}
	}
}
