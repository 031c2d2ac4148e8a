package sign

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/fetch"
	"github.com/gossip-price/gossip-price/node/internal/environment"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/link"
)

// Observer fetches the node's prices once per attempt and gossips them as an observation. Each peer passes
// the observation to Engine.ReceiveObservation and wakes its signer.
type Observer struct {
	*Parts
	loadControl *loadControl

	// firstRound is the round in which the node started.
	firstRound consensus.Round
	// renewing lists the pairs to observe in the current attempt even if they are quiet (rule 7.7).
	renewing []price.Pair
	halts    fetch.Halts
	// untested lists the pairs for which the sources have given no usable response since the node started.
	// Readiness depends on them, so they are tested even if they are signed, until a new round fetches all pairs.
	untested []price.Pair
	// isTested is set once untested is empty. Other goroutines read it.
	isTested atomic.Bool
}

const (
	// startPoll is how often a starting node checks its peer count.
	startPoll = 100 * time.Millisecond
	// testPatience is how long a starting node waits for a fetch that it needs anyway, before it tests its sources with
	// an extra one. An extra request can use up a tight quota.
	testPatience = 5 * time.Second
	// loadPatience is how long a starting node delays its first fetch, so that its averages can be part of it.
	loadPatience = 2 * time.Second
	// retrySigning is how long a node keeps trying to sign an observation. Peers may ignore older ones (rule 4.2).
	retrySigning = 5 * time.Second
)

// HasTestedSources reports whether each pair has had a usable response since the node started, or a new round has
// fetched them all.
func (o *Observer) HasTestedSources() bool { return o.isTested.Load() }

// Run makes an observation in each attempt until ctx is canceled.
func (o *Observer) Run(ctx context.Context) {
	o.firstRound = o.currentAttempt().Round
	o.waitForAverages(ctx)
	o.waitForPeers(ctx)
	justStarted := true
	for ctx.Err() == nil {
		attempt := o.currentAttempt()
		deadline := o.fetchDeadline(attempt)
		o.renewing = o.toRenew(attempt)
		if attempt.Number > 0 || justStarted {
			o.requestCertificates(ctx, attempt)
		}
		o.loadControl.beginAttempt()
		result := o.observe(ctx, attempt, deadline, justStarted)
		o.waitForEnd(ctx, attempt)
		o.loadControl.endAttempt(attempt, result)
		justStarted = false
	}
}

func (o *Observer) waitForAverages(ctx context.Context) {
	select {
	case <-o.Averages.Loaded():
	case <-time.After(loadPatience):
	case <-ctx.Done():
	}
}

// waitForPeers blocks until quorum - 1 peers are on the topic, or until the next attempt begins.
func (o *Observer) waitForPeers(ctx context.Context) {
	first, began, hasTested := o.currentAttempt(), time.Now(), false
	for len(o.Link.TopicPeers()) < o.Policy.In(first.Round).Quorum-1 && o.currentAttempt() == first {
		if !hasTested && time.Since(began) >= testPatience {
			o.testSources(ctx, first)
			hasTested = true
		}
		if !global.Wait(ctx, startPoll) {
			return
		}
	}
}

func (o *Observer) currentAttempt() consensus.Attempt { return o.Policy.AttemptAt(o.Now()) }

// fetchDeadline leaves a quarter of the attempt's remaining time for signing (rule 4.1). The deadline uses
// the monotonic clock, because the wall clock may be adjusted.
func (o *Observer) fetchDeadline(attempt consensus.Attempt) time.Time {
	_, end, _ := o.Policy.Times(attempt)
	left := end.Sub(o.Now())
	return time.Now().Add(left * 3 / 4)
}

// requestCertificates avoids repeating work that other nodes have finished. At the start of a later attempt, a
// node with open pairs first requests the round's certificates from two peers, and waits at most a tenth of
// the attempt (rule 4.1).
func (o *Observer) requestCertificates(ctx context.Context, attempt consensus.Attempt) {
	if len(o.toObserve(attempt)) == 0 {
		return
	}
	start, end, _ := o.Policy.Times(attempt)
	ctx, cancel := context.WithTimeout(ctx, end.Sub(start)/10)
	defer cancel()
	o.Syncer.FetchRound(ctx, attempt.Round)
}

// toObserve returns the open pairs that may be due or are being renewed, except those that were found to be halted in
// this round (rule 4.1).
func (o *Observer) toObserve(attempt consensus.Attempt) []price.Pair {
	open := append(o.Engine.ToObserve(attempt), o.renewing...)
	slices.Sort(open)
	return slices.DeleteFunc(slices.Compact(open), func(pair price.Pair) bool { return o.halts[pair] == attempt.Round })
}

// observe fetches the open pairs and publishes their prices. It returns nil if there was nothing to fetch, or
// if shutdown or a late start cut the fetch short.
func (o *Observer) observe(
	ctx context.Context, attempt consensus.Attempt, deadline time.Time, justStarted bool,
) *fetch.Result {
	began := time.Now()
	// Rule 4.1: a member whose clock is slightly behind finds every round already signed. It observes anyway,
	// because otherwise the others can't tell that it works.
	open := o.Policy.Pairs
	if attempt.Number > 0 || justStarted || o.Gauge.Reading().Load != (consensus.Load{}) {
		open = o.toObserve(attempt)
	}
	if len(open) == 0 || !o.needsPrices(attempt) {
		o.testSources(ctx, attempt)
		return nil
	}
	order := fetch.NewOrder(attempt, open, fetch.Without(o.untested, open))
	order.IsFirstRound = attempt.Round == o.firstRound // after a restart, quiet and halted pairs look open too
	o.Gauge.AddSince(began)

	result := fetch.Prices(ctx, o.Source, o.Averages, order, deadline)
	if ctx.Err() != nil && len(result.Quotes) == 0 { // shutting down, so don't blame the source
		return nil
	}
	// A node that starts just before an attempt ends can run out of time through no fault of the source. The next
	// attempt is about to begin, so any prices that did arrive are dropped too.
	if justStarted && result.Err != nil && deadline.Sub(began) < time.Second && !time.Now().Before(deadline) {
		return nil
	}
	fetched := time.Now()
	if attempt.Number == 0 && !justStarted {
		o.untested = nil
	}
	o.recordFetch(result)
	o.Gauge.AddSince(fetched)
	if err := o.publish(ctx, result); err != nil {
		o.Log.Error("failed to sign observation", "round_time", logattr.RoundTime(attempt.Round), "err", err)
		for err != nil && time.Since(fetched) < retrySigning && global.Wait(ctx, o.Policy.Stage()) {
			err = o.publish(ctx, result)
		}
	}
	return &result
}

// testSources fetches the untested pairs, without publishing an observation.
func (o *Observer) testSources(ctx context.Context, attempt consensus.Attempt) {
	if len(o.untested) == 0 || !o.Policy.Admits(o.Address(), o.Now()) {
		return
	}
	if _, end, _ := o.Policy.Times(attempt); end.Sub(o.Now()) < testPatience {
		return
	}
	result := fetch.Prices(ctx, o.Source, o.Averages, fetch.NewOrder(attempt, nil, o.untested), o.fetchDeadline(attempt))
	result.Old = fetch.Without(result.Old, o.toObserve(attempt)) // an open pair needs a fresh price
	if ctx.Err() == nil {
		o.recordFetch(result)
	}
}

// recordFetch announces a fetch, notes its halts, and crosses off the pairs that it has tested.
func (o *Observer) recordFetch(result fetch.Result) {
	o.Fetched(result)
	o.halts.Record(result)
	passed := fetch.Without(o.untested, result.Missing())
	o.untested = fetch.Without(o.untested, passed)
	o.isTested.Store(len(o.untested) == 0)
}

// publish signs the fetched prices and gossips the observation.
func (o *Observer) publish(ctx context.Context, result fetch.Result) error {
	defer o.beginWork()()
	quotes := result.ToPublish()
	log := o.Log.With("round_time", logattr.RoundTime(result.Attempt.Round))
	signed, err := o.Engine.Observe(o.Now(), firstArrival(quotes), result.Attempt, quotes)
	if signed == nil { // also without prices, after the attempt, or if this node isn't a member yet
		return err
	}
	global.Notify(o.Changed)
	o.Link.Publish(ctx, link.Observation, signed)
	if len(quotes) == 1 {
		log.Info("price observed", "pair", quotes[0].Pair, "price", quotes[0].Price)
	} else {
		log.Info("prices observed", "prices", len(quotes), "missing", len(result.Pairs)-len(result.Tested)-len(quotes))
	}
	return nil
}

// needsPrices reports whether this node is an observer in the attempt or a future member. A future member
// signs nothing, but fetching lets its health checks verify its sources before it joins. A former member
// keeps fetching during a halt, because only a fetch can end it.
func (o *Observer) needsPrices(attempt consensus.Attempt) bool {
	isObserver := o.Policy.Open() || slices.Contains(o.Policy.Observers(attempt), o.Address())
	return isObserver || o.Policy.JoinRound(o.Address(), o.Now()) != 0 || len(o.halts) > 0
}

// firstArrival returns the observation's timestamp, which is when the first price arrived (rule 4.1).
func firstArrival(quotes []price.Quote) (first time.Time) {
	for i := range quotes {
		if i == 0 || quotes[i].At.Before(first) {
			first = quotes[i].At
		}
	}
	return first
}

// waitForEnd blocks until the current attempt changes. That can be an earlier attempt if the clock is set
// back.
func (o *Observer) waitForEnd(ctx context.Context, attempt consensus.Attempt) {
	_, end, _ := o.Policy.Times(attempt)
	for o.currentAttempt() == attempt {
		left := end.Sub(o.Now())
		pause := min(left, environment.LongestWait)
		due := time.Now().Add(max(0, pause))
		if !global.Wait(ctx, pause) {
			return
		}
		o.Gauge.AddSince(due) // count scheduling delay as load
	}
}
