package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	fetchTurn    = 2 * time.Second // short, because the caller may be holding an expired price
	listenTurn   = 250 * time.Millisecond
	quickFailure = 300 * time.Millisecond // a request that fails this fast is retried after as long again
	startTime    = 3 * time.Second        // how long the first price may take, plus pollPerPair for each pair
)

// follower is the loop of a stream. It has one rule: each pair has a deadline, by which the caller gets either a new
// price or an ErrStale. A price moves the deadline to its expiry, and an ErrStale moves it on by the maximum age.
//
// A pair that is overdue isn't reported at once, because a connection can die silently, and a slow caller leaves fresh
// prices unread. First comes one turn of fetching, which all overdue pairs share, and one of listening. Turns are
// short, so that neither kind starves the other, and a report is never much delayed. But before a pair's first price
// nothing can expire, so there is no such hurry.
//
// A follower runs on the caller's goroutine, and verifies each price just before it emits it, so that a price can't
// expire in between.
type follower struct {
	client       *Client
	subscription *subscription
	emit         emitFunc
	watches      []*watch
	patience     time.Duration // how long it may take to fetch every pair, even through a proxy's rate limit

	isPolling bool      // the subscription's last message was streamDown
	outages   int       // consecutive turns that ended in a failed request
	fetchAt   time.Time // when to try again after an outage, unless a pair is overdue before that
}

// watch is what a follower knows about one pair.
type watch struct {
	pair     string
	round    time.Time // of the last price, or zero
	deadline deadline

	needsFetch bool      // the node may have a price that the subscription won't send
	fetchedAt  time.Time // when the last request began
	problem    error     // why the last request found no fresh price, or nil
}

func (w *watch) hasHadPrice() bool { return !w.round.IsZero() }

func newFollower(c *Client, s *subscription, emit emitFunc) *follower {
	f := &follower{client: c, subscription: s, emit: emit, patience: startTime + time.Duration(len(s.pairs))*pollPerPair}
	for _, pair := range s.pairs {
		f.watches = append(f.watches, &watch{pair: pair, deadline: deadlineAt(time.Now().Add(f.patience))})
	}
	return f
}

func (f *follower) run(ctx context.Context) error {
	for {
		overdue := f.overdue()
		if err := f.fetch(ctx, overdue); isOutage(err) {
			overdue = f.overdue() // more requests would only delay the bad news for these too
		} else if err != nil {
			return err
		}
		if err := f.listen(ctx, len(overdue) > 0); err != nil {
			return err
		}
		for _, w := range overdue {
			if err := f.reportIfOverdue(ctx, w); err != nil {
				return err
			}
		}
	}
}

func (f *follower) overdue() []*watch {
	return f.filter(func(w *watch) bool { return w.deadline.hasPassed() })
}

func (f *follower) filter(keep func(*watch) bool) (kept []*watch) {
	for _, w := range f.watches {
		if keep(w) {
			kept = append(kept, w)
		}
	}
	return kept
}

// fetch requests the latest prices for one turn: first of the overdue pairs, and then of the others that need it. It
// stops at the first request that fails.
func (f *follower) fetch(ctx context.Context, overdue []*watch) error {
	start := time.Now()
	if len(overdue) == 0 && start.Before(f.fetchAt) {
		return nil
	}
	for _, w := range overdue {
		w.needsFetch = true
	}
	others := f.filter(func(w *watch) bool { return w.needsFetch && !slices.Contains(overdue, w) })
	for _, w := range slices.Concat(longestWaitingFirst(overdue), longestWaitingFirst(others)) {
		if time.Since(start) > fetchTurn {
			break
		}
		if err := f.fetchPair(ctx, w); err != nil {
			if isOutage(err) {
				f.postponeFetches(err)
			}
			return err
		}
		f.outages = 0
	}
	return nil
}

func longestWaitingFirst(watches []*watch) []*watch {
	return slices.SortedStableFunc(slices.Values(watches), func(a, b *watch) int { return a.fetchedAt.Compare(b.fetchedAt) })
}

// fetchPair requests a pair's latest price, and emits it if it is new. It is no error if the node won't give a fresh one.
func (f *follower) fetchPair(ctx context.Context, w *watch) error {
	w.fetchedAt = time.Now()
	p, err := f.latestWithRetry(ctx, w.pair)
	switch {
	case err == nil:
		w.needsFetch, w.problem = false, nil
		return f.emitIfNew(ctx, w, p)
	case errors.Is(err, ErrStale), errors.Is(err, ErrHTTP) && !isOutage(err):
		w.needsFetch, w.problem = false, err // the subscription may still deliver a price before the deadline
		return nil
	}
	return err
}

// latestWithRetry retries once after a quick failure, so that one failed request doesn't make a pair stale.
func (f *follower) latestWithRetry(ctx context.Context, pair string) (Price, error) {
	start := time.Now()
	p, err := f.client.latest(ctx, pair, f.timeout())
	if isOutage(err) && time.Since(start) < quickFailure && global.Wait(ctx, quickFailure) {
		return f.client.latest(ctx, pair, f.timeout())
	}
	return p, err
}

// timeout returns the time limit for a request. A node that hangs may delay the report of an expired price only by
// fetchTurn.
func (f *follower) timeout() time.Duration {
	untilExpiry := f.client.node.HTTP.Timeout
	for _, w := range f.filter((*watch).hasHadPrice) {
		untilExpiry = min(untilExpiry, w.deadline.remaining())
	}
	return max(untilExpiry, 0).Round(time.Millisecond) + fetchTurn
}

// postponeFetches records an outage as the reason why the remaining pairs have no new price.
func (f *follower) postponeFetches(outage error) {
	delay := backoff(f.outages)
	if f.isPolling { // the subscription's next attempt goes first, and either replays the rounds or triggers a fetch
		delay = maxRetry
	}
	f.outages++
	f.fetchAt = time.Now().Add(delay)
	for _, w := range f.watches {
		isUnexplained := w.deadline.hasPassed() && w.problem == nil // it has expired during the failed request
		if w.needsFetch || isUnexplained {
			w.needsFetch, w.problem = true, outage
		}
	}
}

// listen emits the subscription's new prices for one turn. If events were missed, it ends the turn early, so that
// the fetched price comes before newer ones, unless this turn is the last chance for an overdue pair.
func (f *follower) listen(ctx context.Context, isLastChance bool) error {
	end := time.Now().Add(listenTurn)
	for time.Now().Before(end) {
		var m message
		select {
		case m = <-f.subscription.messages:
		case <-time.After(time.Until(end)):
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
		f.isPolling = m.kind == streamDown
		switch m.kind {
		case streamFailed:
			return m.err
		case rowArrived:
			if err := f.readRow(ctx, m.row); err != nil {
				return err
			}
		case eventsMissed, streamDown:
			f.fetchAt = time.Time{}
			for _, w := range f.watches {
				w.needsFetch = true
			}
			if !isLastChance {
				return nil
			}
		}
	}
	return nil
}

// readRow emits a row's price if it is wanted, new and fresh.
func (f *follower) readRow(ctx context.Context, row []byte) error {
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
	return f.emitIfNew(ctx, w, p)
}

func (f *follower) emitIfNew(ctx context.Context, w *watch, p Price) error {
	if ctx.Err() != nil || !p.RoundTime.After(w.round) {
		return ctx.Err()
	}
	w.round, w.problem = p.RoundTime, nil
	w.deadline = deadlineAt(p.datedAt().Add(f.client.verifier.maxAge))
	f.subscription.resetBackoff()
	return f.emit(p, nil)
}

func (f *follower) reportIfOverdue(ctx context.Context, w *watch) error {
	isUnasked := w.needsFetch && w.problem == nil
	if ctx.Err() != nil || !w.deadline.hasPassed() || (isUnasked && !w.hasHadPrice()) {
		return ctx.Err()
	}
	w.deadline = deadlineAt(time.Now().Add(max(f.client.verifier.maxAge, f.patience)))
	problem, _ := errors.AsType[*clientError](w.problem)
	problem = cmp.Or(problem, errorf(ErrStale, "no newer one has arrived in time, and the reason isn't known yet"))
	return f.emit(Price{Pair: w.pair}, &clientError{
		kind: ErrStale, halted: problem.halted,
		detail: fmt.Errorf("the %s price is stale or missing: %w", w.pair, problem.detail),
	})
}

// deadline passes when either of the machine's clocks says so.
type deadline struct {
	wall      time.Time // can be set back
	monotonic time.Time // can stop while the machine sleeps
}

func deadlineAt(t time.Time) deadline {
	now, wall := time.Now(), t.Round(0)
	return deadline{wall: wall, monotonic: now.Add(wall.Sub(now))}
}

func (d deadline) remaining() time.Duration { return min(time.Until(d.wall), time.Until(d.monotonic)) }

func (d deadline) hasPassed() bool { return d.remaining() < 0 }
