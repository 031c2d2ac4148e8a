package client

import (
	"context"
	"errors"
	"iter"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/global"
)

const (
	listenTurn = 250 * time.Millisecond
	fetchTurn  = 2 * time.Second // short, because the caller may be holding an expired price
)

// Stream yields the latest price of each pair, and then each new one, over a single connection. A pair's prices come
// in ascending order of round, but rounds can be skipped. The stream reconnects until ctx is done, and polls while it
// can't connect.
//
// If a pair has no fresh price at the start, or its last price gets older than Config.MaxAge, the stream yields one
// error that matches [ErrStale], with a Price that has only its Pair set. Stop using that pair's last price. The
// stream continues, and the pair resumes with its next price. To switch to another node instead, leave the loop. If
// the node blames a halt, the error also matches [ErrHalted], and if that changes, the pair is reported again.
//
// Any other error is the last item: an invalid row, a permanent HTTP error such as 401, or the error of ctx. However
// the loop ends, the stream closes its connection and leaves no goroutine behind.
func (c *Client) Stream(ctx context.Context, pairs ...string) iter.Seq2[Price, error] {
	pairs = withoutDuplicates(pairs)
	return sequence(func(emit emitFunc) error {
		if len(pairs) == 0 {
			return errorf(ErrUsage, `pass at least one pair, such as "ETH-USD"`)
		}
		f := follower{Client: c, emit: emit}
		for _, pair := range pairs {
			if err := c.verifier.checkUsage(pair); err != nil {
				return err
			}
			f.watches = append(f.watches, newWatch(pair, c.verifier.maxAge))
		}
		f.subscription = &subscription{node: c.node, pairs: pairs, messages: make(chan message)}

		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		running.Go(func() { f.subscription.run(ctx) })
		return f.run(ctx)
	})
}

func withoutDuplicates(pairs []string) (unique []string) {
	for _, pair := range pairs {
		if !slices.Contains(unique, pair) {
			unique = append(unique, pair)
		}
	}
	return unique
}

// follower keeps each pair's price fresh, or reports that it can't. It takes turns at fetching prices and at
// listening to the subscription, so that neither starves the other. An expired pair is reported only after both have
// had a turn, because a connection can die silently, and a slow caller leaves fresh prices unread.
//
// It runs on the caller's goroutine, and verifies each price just before it emits it, so that a price can't expire
// in between.
type follower struct {
	*Client
	subscription *subscription
	watches      []*watch
	emit         emitFunc

	isPolling bool      // the subscription's last message was attemptEnded
	outages   int       // consecutive turns that ended in a failed request
	catchUpAt time.Time // when to fetch the pairs that are behind
}

func (f *follower) run(ctx context.Context) error {
	for {
		if err := f.fetchDue(ctx); err != nil {
			return err
		}
		if err := f.listen(ctx); err != nil {
			return err
		}
		if err := f.reportFailures(ctx); err != nil {
			return err
		}
	}
}

// fetchDue requests the latest price of the pairs that have expired or are behind, for one turn.
func (f *follower) fetchDue(ctx context.Context) error {
	start := time.Now()
	due := f.due()
	foundAny := false
	for _, w := range due {
		if time.Since(start) > fetchTurn {
			break
		}
		found, err := f.fetch(ctx, w)
		if isOutage(err) {
			f.handleOutage(err)
			return nil
		} else if err != nil {
			return err
		}
		f.outages = 0
		foundAny = foundAny || found
	}
	if !foundAny { // after a whole turn without a price, more requests would only delay the bad news
		for _, w := range due {
			if w.hasExpired() && w.fetchedAt.Before(start) {
				w.fail(nil)
				w.isBehind = true
			}
		}
	}
	return nil
}

// due returns the pairs to fetch: first the expired ones, and then those that are behind.
func (f *follower) due() []*watch {
	var expired, behind []*watch
	for _, w := range f.watches {
		if w.hasExpired() {
			expired = append(expired, w)
		} else if (w.isBehind || w.needsRecheck()) && !time.Now().Before(f.catchUpAt) {
			behind = append(behind, w)
		}
	}
	longestWaitingFirst := func(a, b *watch) int { return a.fetchedAt.Compare(b.fetchedAt) }
	slices.SortStableFunc(expired, longestWaitingFirst)
	slices.SortStableFunc(behind, longestWaitingFirst)
	return append(expired, behind...)
}

// fetch requests a pair's latest price, and emits it if it is new. It is no error if the node has no fresh price.
func (f *follower) fetch(ctx context.Context, w *watch) (found bool, err error) {
	lackedPrice := w.lacksPrice()
	w.fetchedAt = time.Now()
	p, err := f.latestWithRetry(ctx, w.pair)
	if err != nil && !errors.Is(err, ErrStale) && HTTPStatus(err) != http.StatusNotFound {
		return false, err
	}
	w.isBehind = false
	if err == nil && p.RoundTime.After(w.round) {
		f.subscription.failures.Store(0)
		return true, f.accept(ctx, w, p)
	}
	if lackedPrice {
		w.fail(err)
	}
	return false, nil
}

// latestWithRetry retries once after a quick failure, so that one failed request doesn't make a pair stale. It ends
// at most fetchTurn after the next expiry, so that a node that hangs can't delay that report any longer.
func (f *follower) latestWithRetry(ctx context.Context, pair string) (Price, error) {
	start := time.Now()
	untilExpiry := f.node.http.Timeout
	for _, w := range f.watches {
		untilExpiry = min(untilExpiry, w.remaining())
	}
	timeout := max(untilExpiry, 0) + fetchTurn
	p, err := f.latest(ctx, pair, timeout)
	if !isOutage(err) || time.Since(start) >= fetchTurn/2 || !global.Wait(ctx, listenTurn) {
		return p, err
	}
	return f.latest(ctx, pair, max(timeout-time.Since(start), listenTurn).Round(time.Millisecond))
}

// handleOutage postpones the remaining requests, and fails the pairs that can't wait for them.
func (f *follower) handleOutage(err error) {
	delay := backoff(f.outages)
	if f.isPolling { // the subscription's next attempt goes first, and either replays the rounds or triggers a fetch
		delay = maxRetry
	}
	f.outages++
	f.catchUpAt = time.Now().Add(delay)
	// A long list of pairs can exceed a proxy's rate limit at the start, but then gets its prices in time.
	isThrottled := HTTPStatus(err) == http.StatusTooManyRequests
	for _, w := range f.watches {
		if w.hasExpired() || w.lacksPrice() && !isThrottled {
			w.fail(err)
			w.isBehind = true
		}
	}
}

// listen emits the subscription's new prices for one turn. If events were missed, it ends the turn early, so that
// their price comes before newer ones. But a failed pair gets the whole turn, which is its last chance.
func (f *follower) listen(ctx context.Context) error {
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
		f.isPolling = m.kind == attemptEnded
		switch m.kind {
		case ended:
			return m.err
		case rowArrived:
			if err := f.readRow(ctx, m.row); err != nil {
				return err
			}
		case eventsMissed, attemptEnded:
			f.catchUpAt = time.Time{}
			for _, w := range f.watches {
				w.isBehind = true
			}
			if !slices.ContainsFunc(f.watches, func(w *watch) bool { return w.state == failed }) {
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
	if !round.IsZero() && (!round.After(w.round) || time.Since(round) > w.maxAge) {
		return nil
	}
	p, err := f.verifier.Verify(row, w.pair)
	if errors.Is(err, ErrStale) {
		return nil
	} else if err != nil {
		return err
	}
	return f.accept(ctx, w, p)
}

func (f *follower) accept(ctx context.Context, w *watch, p Price) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	w.renew(p)
	return f.emit(p, nil)
}

func (f *follower) reportFailures(ctx context.Context) error {
	for _, w := range f.watches {
		if w.state != failed || ctx.Err() != nil {
			continue
		}
		w.state = reported
		if err := f.emit(Price{Pair: w.pair}, w.failure); err != nil {
			return err
		}
	}
	return nil
}
