package node

import (
	"encoding/json"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global/input"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
	"github.com/gossip-price/gossip-price/node/history"
)

// EventKind is a kind of Event.
type EventKind string

// The kinds of events.
const (
	Observed  EventKind = "observed"  // the node has fetched its own prices: Attempt, Quotes
	Certified EventKind = "certified" // a certificate is on disk: Certificate
	Stored    EventKind = "stored"    // rows are known to be in the price store: Rows, By
)

// Event is something that has happened on a node, for devnets and tests.
type Event struct {
	Kind        EventKind
	Attempt     consensus.Attempt
	Quotes      []price.Quote
	Certificate *consensus.Certificate
	Rows        []consensus.Row
	By          signing.Address // of Stored: the member that says so; zero: the node has seen the rows itself
}

// announcer passes the results of the parts on to the node's memory, to the log and to Parts.Observe. It
// decides nothing, and is safe for concurrent use.
type announcer struct {
	identity
	memory
	emit       func(Event)
	certifying sync.Mutex                // certificates are announced one call at a time
	lastStored atomic.Pointer[time.Time] // when the writer last saw a price in the store; nil: never
}

func newAnnouncer(self identity, m memory, emit func(Event)) *announcer {
	if emit == nil {
		emit = func(Event) {}
	}
	return &announcer{identity: self, memory: m, emit: emit}
}

// announceObserved tells how a fetch of the node's own prices went.
func (a *announcer) announceObserved(f fetchResult) {
	a.history.Fetched(f.attempt, f.answers)
	result := health.SourceOf(&a.policy, a.now(), f.pairs, f.answers, f.err)
	a.lastFetch.recordFetch(f, result)
	a.lastFetch.recordQuotes(f.quotes)
	if len(f.quotes) == 0 {
		return
	}
	a.metrics.countFetch(f.attempt.Round, f.quotes, f.took)
	a.emit(Event{Kind: Observed, Attempt: f.attempt, Quotes: f.quotes})
}

// announceEnded tells of attempts that are over.
func (a *announcer) announceEnded(attempts []consensus.AttemptState) {
	if len(attempts) == 0 {
		return
	}
	a.history.Ended(attempts)
	for _, attempt := range attempts {
		for _, observation := range attempt.Observations {
			a.metrics.countObservation(observation.Observer)
		}
		a.recordQuietPairs(attempt)
	}
}

// recordQuietPairs counts a round that needed no certificate like one that has it, so no alert fires.
func (a *announcer) recordQuietPairs(attempt consensus.AttemptState) {
	var verified, stored []price.Pair
	for _, quiet := range attempt.Quiet {
		isStored, known := a.history.LatestStored(quiet.Pair)
		if !quiet.Quorum || !known {
			continue
		}
		verified = append(verified, quiet.Pair)
		if isStored {
			stored = append(stored, quiet.Pair)
		}
	}
	a.metrics.recordPairs(stepVerified, attempt.Round, verified)
	a.metrics.recordPairs(stepStored, attempt.Round, stored)
}

// announceFetched tells of fetched certificates that are on disk. They get no lines in the log: a node may
// fetch thousands at once.
func (a *announcer) announceFetched(kept []*consensus.Certificate) { a.announceSigned(kept, nil) }

// announceSigned tells of certificates that are on disk, and logs those that the node saw being signed.
func (a *announcer) announceSigned(kept, witnessed []*consensus.Certificate) {
	if len(kept) == 0 {
		return
	}
	a.certifying.Lock()
	defer a.certifying.Unlock()
	a.history.Certified(kept)
	for _, c := range kept {
		a.metrics.countCertificate(c)
		sameRoot := func(other *consensus.Certificate) bool { return other.Root == c.Root }
		if slices.ContainsFunc(witnessed, sameRoot) {
			a.announceQuorum(c)
		}
		if a.feed.Used() { // rows are costly, and most nodes have no subscriber
			for _, pair := range c.Pairs {
				a.feed.Certified(c.Row(a.policy.Network, pair))
			}
		}
		a.emit(Event{Kind: Certified, Certificate: c})
	}
}

// announceQuorum logs a certificate, and measures how long its quorum took.
func (a *announcer) announceQuorum(c *consensus.Certificate) {
	start, _, _ := a.policy.Times(c.Attempt)
	took := max(0, c.Completed.Sub(start))
	a.metrics.quorumSeconds.Observe(took.Seconds())
	log := a.log.With("round", loggedRound(c.Round), "round_time", roundTime(c.Round))
	if len(c.Pairs) == 1 {
		log.Info("price signed by a quorum", "pair", c.Pairs[0], "price", c.Answer(c.Pairs[0]).Price,
			"signers", len(c.Attestations), "ms", took.Milliseconds())
		return
	}
	log.Info("prices signed by a quorum", "prices", len(c.Pairs),
		"signers", len(c.Attestations), "ms", took.Milliseconds())
}

// announceStored tells of the prices that the writer found in the price store, and of those that it wrote.
func (a *announcer) announceStored(found, written []store.Outcome) {
	if len(written) > 0 {
		log := logOfRounds(a.log, written, roundOfOutcome)
		log.Info("prices written to the price store", "prices", len(written))
	}
	var nobody signing.Address // the node has seen the rows itself
	foundRows := a.recordStored(found)
	a.announceRows(foundRows, nobody)
	writtenRows := a.recordStored(written)
	a.announceRows(writtenRows, nobody)
	for i := range writtenRows {
		waited := a.now().Sub(writtenRows[i].LastSignedTime.Time)
		a.metrics.storeSeconds.Observe(max(0, waited).Seconds())
	}
}

// recordStored marks prices as stored in the history, and returns the rows for which that is news.
func (a *announcer) recordStored(outcomes []store.Outcome) []consensus.Row {
	if len(outcomes) == 0 {
		return nil
	}
	a.lastStored.Store(new(a.now()))
	prices := make([]history.StoredPrice, len(outcomes))
	for i, outcome := range outcomes {
		prices[i] = history.StoredPrice{Round: outcome.Round, Pair: outcome.Pair, Row: outcome.Row}
	}
	return a.history.Stored(prices)
}

// announceStoredByOthers tells of the prices that are in this node's store if a member's heartbeat is true.
func (a *announcer) announceStoredByOthers(storeID string) {
	if storeID == "" { // this node has not reached its store
		return
	}
	until, by := a.members.StoredUntil(storeID, 1)
	rows := a.history.StoredUntil(until, by)
	if len(rows) > 0 {
		logOfRounds(a.log, rows, roundOfRow).Info("prices stored", "prices", len(rows), "by", by.Short())
	}
	a.announceRows(rows, by)
}

func (a *announcer) announceRows(rows []consensus.Row, by signing.Address) {
	if len(rows) == 0 {
		return
	}
	a.metrics.countStored(rows)
	for i := range rows {
		a.feed.Stored(rows[i], by)
	}
	a.emit(Event{Kind: Stored, Rows: rows, By: by})
}

// roundTime is the log field round_time, with the text that the API and the rows have.
func roundTime(round consensus.Round) string { return round.Start().UTC().Format(consensus.TimeFormat) }

// logOfRounds returns the log for a line about prices that may be of several rounds. round_time is the newest
// of them, and first_round_time the oldest. There must be a price.
func logOfRounds[P any](log *slog.Logger, prices []P, roundOf func(P) consensus.Round) *slog.Logger {
	first := roundOf(prices[0])
	last := first
	for _, p := range prices {
		first = min(first, roundOf(p))
		last = max(last, roundOf(p))
	}
	if first == last {
		return log.With("round_time", roundTime(last))
	}
	return log.With("round_time", roundTime(last), "first_round_time", roundTime(first))
}

func roundOfRow(row consensus.Row) consensus.Round { return row.Round() }

func roundOfOutcome(outcome store.Outcome) consensus.Round { return outcome.Round }

func roundOfCertificate(c *consensus.Certificate) consensus.Round { return c.Round }

// loggedRound is the log field round: the time of day in UTC.
type loggedRound consensus.Round

// String is the form for people.
func (r loggedRound) String() string { return input.FormatClock(consensus.Round(r).Start()) }

// MarshalJSON writes no Z: programs parse this field as the first release writes it.
func (r loggedRound) MarshalJSON() ([]byte, error) {
	return json.Marshal(consensus.Round(r).Start().Format(time.TimeOnly))
}
