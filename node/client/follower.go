package client

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	// Turns are short, so that neither kind starves the other, and an expired price is reported promptly.
	fetchTurn  = 2 * time.Second
	listenTurn = 250 * time.Millisecond

	quickFailure = 300 * time.Millisecond // a request that fails this fast is retried after as long again
	startTime    = 3 * time.Second        // how long the first price may take, plus pollPerPair for each pair
)

// follower is the loop of a stream. It has one rule: each pair has a deadline, by which the caller gets either a new
// price or an ErrStale. A price moves the deadline to its expiry, and an ErrStale moves it on by the maximum age.
//
// A follower runs on the caller's goroutine, and verifies each price just before it emits it, so that a price can't
// expire in between.
type follower struct {
	client       *Client
	subscription *subscription
	emit         emitFunc
	watches      []*watch

	isPolling bool      // the subscription's last message was streamDown
	outages   int       // consecutive fetching turns that ended in an outage
	retryAt   time.Time // until then, only overdue pairs are fetched
}

// run takes turns fetching and listening, and reports the pairs that are overdue after both. It doesn't report them
// sooner, because a connection can die silently, and a slow caller leaves fresh prices unread.
func (f *follower) run(ctx context.Context) error {
	for _, pair := range f.subscription.pairs {
		f.watches = append(f.watches, &watch{pair: pair, deadline: deadlineAt(time.Now().Add(f.timeToFetchAll()))})
	}
	for {
		overdue, err := f.fetch(ctx)
		if err != nil {
			return err
		}
		if err := f.listen(ctx, overdue); err != nil {
			return err
		}
		if err := f.report(overdue); err != nil {
			return err
		}
	}
}

// timeToFetchAll returns how long it may take to fetch every pair, even through a proxy's rate limit.
func (f *follower) timeToFetchAll() time.Duration {
	return startTime + time.Duration(len(f.subscription.pairs))*pollPerPair
}

// where returns the watches that satisfy a condition.
func (f *follower) where(condition func(*watch) bool) []*watch {
	return slices.DeleteFunc(slices.Clone(f.watches), func(w *watch) bool { return !condition(w) })
}

// fetch requests latest prices for one turn, or until there is an outage. It returns the overdue pairs that must not
// wait for another such turn.
func (f *follower) fetch(ctx context.Context) ([]*watch, error) {
	overdue := f.where((*watch).isOverdue)
	for _, w := range overdue {
		w.needsFetch = true
	}
	end := time.Now().Add(fetchTurn)
	for _, w := range f.toFetch(overdue) {
		if time.Now().After(end) {
			break
		}
		if err := f.fetchPair(ctx, w); isOutage(err) {
			f.recordOutage(err)
			return f.where((*watch).isOverdue), nil // including those that expired during the request
		} else if err != nil {
			return nil, err
		}
		f.outages, f.retryAt = 0, time.Time{}
	}
	return overdue, nil
}

// toFetch returns the pairs of one turn: the overdue ones, or if there are none, all that need it. Those that have
// waited longest come first, so that a pair whose requests fail doesn't block the others.
func (f *follower) toFetch(overdue []*watch) []*watch {
	pairs := slices.Clone(overdue)
	if len(overdue) == 0 && !time.Now().Before(f.retryAt) {
		pairs = f.where(func(w *watch) bool { return w.needsFetch })
	}
	slices.SortStableFunc(pairs, func(a, b *watch) int { return a.fetchedAt.Compare(b.fetchedAt) })
	return pairs
}

// fetchPair requests a pair's latest price, and emits it if it is new. It is no error if the node has no fresh one,
// because the subscription may still deliver one before the deadline.
func (f *follower) fetchPair(ctx context.Context, w *watch) error {
	w.fetchedAt = time.Now()
	p, err := f.client.latest(ctx, w.pair, f.timeout())
	if isOutage(err) && time.Since(w.fetchedAt) < quickFailure && global.Wait(ctx, quickFailure) {
		p, err = f.client.latest(ctx, w.pair, f.timeout()) // one failed request must not make a pair stale
	}
	switch {
	case err == nil:
		w.needsFetch, w.problem = false, nil
		return f.emitIfNew(w, p)
	case errors.Is(err, ErrStale), errors.Is(err, ErrHTTP) && !isOutage(err):
		w.needsFetch, w.problem = false, err
		return nil
	}
	return err
}

// timeout returns the time limit for a request. A node that hangs may delay the report of an expired price only by
// fetchTurn.
func (f *follower) timeout() time.Duration {
	untilExpiry := f.client.node.HTTP.Timeout
	for _, w := range f.where((*watch).hasHadPrice) {
		untilExpiry = min(untilExpiry, w.deadline.remaining())
	}
	return max(untilExpiry, 0).Round(time.Millisecond) + fetchTurn
}

// recordOutage makes an outage the problem of each pair that awaits the node's response, and schedules a retry.
func (f *follower) recordOutage(outage error) {
	for _, w := range f.watches {
		if w.needsFetch || w.isOverdue() && w.problem == nil {
			w.needsFetch, w.problem = true, outage
		}
	}
	delay := backoff(f.outages)
	if f.isPolling { // the subscription's next attempt goes first, and either replays the rounds or triggers a fetch
		delay = maxRetry
	}
	f.outages++
	f.retryAt = time.Now().Add(delay)
}

// listen emits the subscription's new prices for one turn. If events were missed, it ends the turn early, so that
// the fetched price comes before newer ones. But overdue pairs get the whole turn, which is their last chance.
func (f *follower) listen(ctx context.Context, overdue []*watch) error {
	for end := time.Now().Add(listenTurn); time.Now().Before(end); {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(time.Until(end)):
			return nil
		case m := <-f.subscription.messages:
			if err := f.handle(m); err != nil {
				return err
			}
			if m.kind != rowArrived && len(overdue) == 0 {
				return nil
			}
		}
	}
	return nil
}

func (f *follower) handle(m message) error {
	f.isPolling = m.kind == streamDown
	switch m.kind {
	case rowArrived:
		return f.readRow(m.row)
	case eventsMissed, streamDown:
		f.retryAt = time.Time{}
		for _, w := range f.watches {
			w.needsFetch = true
		}
	case streamFailed:
		return m.err
	}
	return nil
}

// readRow emits a row's price if it is wanted, new and fresh.
func (f *follower) readRow(row []byte) error {
	unverified := objectOf(row)
	pair, round := unverified.text("pair"), unverified.time("round_time")
	if pair == "" {
		return malformed(errors.New("the event's data is not a row"))
	}
	// Every node can filter by a single pair, so another pair's row must then fail verification.
	i := slices.IndexFunc(f.watches, func(w *watch) bool { return w.pair == pair || len(f.watches) == 1 })
	if i < 0 {
		return nil
	}
	w := f.watches[i]
	// Verifying the thousands of old rows that a node replays would stall the stream.
	if !round.IsZero() && (!round.After(w.round) || time.Since(round) > f.client.verifier.maxAge) {
		return nil
	}
	p, err := f.client.verifier.Verify(row, w.pair)
	if errors.Is(err, ErrStale) {
		return nil
	} else if err != nil {
		return err
	}
	return f.emitIfNew(w, p)
}

func (f *follower) emitIfNew(w *watch, p Price) error {
	if !p.RoundTime.After(w.round) {
		return nil
	}
	w.round, w.problem = p.RoundTime, nil
	w.deadline = deadlineAt(p.datedAt().Add(f.client.verifier.maxAge))
	f.subscription.resetBackoff()
	return f.emit(p, nil)
}

// report emits ErrStale for each of the pairs that is still overdue. Before a pair's first price nothing can expire,
// so its report waits until the problem is known.
func (f *follower) report(overdue []*watch) error {
	for _, w := range overdue {
		if !w.isOverdue() || !w.hasHadPrice() && w.problem == nil {
			continue
		}
		w.deadline = deadlineAt(time.Now().Add(max(f.client.verifier.maxAge, f.timeToFetchAll())))
		if err := f.emit(Price{Pair: w.pair}, w.staleError()); err != nil {
			return err
		}
	}
	return nil
}
