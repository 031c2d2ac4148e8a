// Package health implements a node's health checks. Each result states what was found and, unless the check
// is ok, the impact and the remedy.
//
// This package is implementation, and its exported names may change. Applications start at
// [github.com/gossip-price/gossip-price/node/client].
//
// The node collects its state in a Snapshot. Each Rule evaluates the snapshot to a Check, and the Board
// debounces the results.
//
// To add a check:
//
//  1. Add a Rule to the table in the file for its subject: quorum.go, store.go, machine.go, settings.go or
//     network.go.
//  2. Write its function below that table. If it can tell causes apart, attach advice for each one.
//  3. Run UPDATE_DOCS=1 go test ./test/docs to regenerate docs/reference/checks.md.
//
// TestEachFaultTriggersExactlyOneCheck fails until it has a case that triggers the new check.
package health

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// State is the outcome of a check.
type State string

// Check states, from best to worst.
const (
	OK      State = "ok"
	Warning State = "warning" // needs attention, but the node is still ready
	Failing State = "failing" // prices are not being signed or stored
)

// Check is the result of one health check.
type Check struct {
	Name    string         `json:"name"` // in snake case
	State   State          `json:"state"`
	Detail  string         `json:"detail"`            // what was found, with names and numbers
	Meaning string         `json:"meaning,omitempty"` // the impact; empty if the check is ok
	Remedy  string         `json:"remedy,omitempty"`  // what to do; empty if the check is ok
	Since   consensus.Time `json:"since"`             // when this state began; null if unchanged since startup

	// Subject identifies what was checked. Only a node's signer check has one: the key's location.
	Subject string `json:"subject,omitempty"`
	// Skipped means that doctor could not run the check. State is then OK, because another check reports the obstacle.
	Skipped bool `json:"skipped,omitempty"`
	// Background is the end of Detail, if that isn't about the problem. Only doctor sets it.
	Background string `json:"-"`
}

// Heading returns the start of Detail, which can stand for all of it where space is short. A detail has the form
// "heading" or "heading: particulars".
func (c Check) Heading() string {
	heading, _, _ := strings.Cut(c.Detail, ": ")
	return heading
}

// Snapshot is the node state that the checks evaluate. The node fills it in from memory, without any I/O.
type Snapshot struct {
	Now    time.Time
	Policy consensus.Policy
	Self   signing.Address
	Flush  time.Duration // GP_FLUSHINTERVAL

	// Peers is the number of peers subscribed to the topics. On a bootstrap node, it is the number of connected
	// peers that belong to the network.
	Peers int
	// Network is this node's view of the members. A bootstrap node's checks use only its Problems.
	Network members.Network

	LastRounds map[price.Pair]consensus.Round // History.LastRounds
	Halts      []history.Halt                 // History.Halts
	Excused    consensus.Round                // the node's first start since it last saw a quorum
	Explain    func(price.Pair) string        // why a pair got no price in the last attempt; may be nil
	Own        history.Own                    // History.Own, but Far is by the rule of safety_margin
	Source     Source
	Sources    []history.SourceState // History.Sources
	Thin       []price.Quote         // History.Thin

	RosterErr  error    // why the GP_SIGNERS file could not be applied
	Journal    error    // why the journal can't be written, such as a full or hung disk
	Outbox     error    // why pending prices can't be read from the journal or marked as stored
	Store      error    // why the last database connection or write failed
	FalseRows  []string // IDs of stored rows with an invalid ID, proof or signature
	Unreadable []string // IDs of stored rows that can't be decoded
	Gaps       []string // the periods whose prices the database is missing, as "between TIME and TIME"
	GapCommand string   // the mirror command that fills Gaps
	Backlog    Backlog
	Machine    Machine
	Speed      Speed
	Signer     Signer

	run run // set by the Board
}

// term returns the members and quorum of the current round.
func (s *Snapshot) term() roster.Term { return s.Policy.At(s.Now) }

// haltedPairs returns the sorted pairs that are halted, and those that only this node's sources report as halted.
func (s *Snapshot) haltedPairs() (halted, overruled []price.Pair) {
	for _, h := range s.Halts {
		if h.Overruled {
			overruled = append(overruled, h.Pair)
		} else {
			halted = append(halted, h.Pair)
		}
	}
	return halted, overruled
}

// Source is the result of the node's latest price fetch.
type Source struct {
	Fetched time.Time    // when the fetch finished; zero before the first one
	Prices  int          // number of pairs with a price
	Missing []price.Pair // pairs without a price, except for halted and old ones
	Old     []price.Pair // signed pairs whose response at startup was well-formed, but older than max_age
	// Err explains why the first missing pair has no price. It is nil if the source doesn't list the pair.
	// Until the first fetch finishes, it is the latest request error.
	Err      error
	Recorded bool // the source replays recorded prices
}

// SourceOf summarizes a fetch of pairs that returned quotes and err. If the first missing pair has a quote,
// its per-source responses replace err, because they are more specific.
func SourceOf(
	policy *consensus.Policy, now time.Time, pairs []price.Pair, quotes []price.Quote, err error,
) Source {
	missing := withoutPrice(pairs, quotes)
	prices := len(pairs) - len(missing)
	recorded := false
	halted := map[price.Pair]bool{}
	for i := range quotes {
		recorded = recorded || quotes[i].Recorded
		if errors.Is(quotes[i].Err, price.ErrHalted) {
			halted[quotes[i].Pair] = true
		}
	}
	missing = slices.DeleteFunc(missing, func(pair price.Pair) bool { return halted[pair] })
	for i := range quotes {
		if q := &quotes[i]; len(missing) > 0 && q.Pair == missing[0] && len(q.Sources) > 0 {
			err = newQuoteError(q, quotes, policy.MaxDeviation)
		}
	}
	return Source{
		Fetched:  now,
		Prices:   prices,
		Missing:  missing,
		Err:      err,
		Recorded: recorded,
	}
}

// quoteError lists each source's response for a pair that got no price.
type quoteError struct {
	responses string
	remedy    string // for each cause that the responses point to
}

func (e *quoteError) Error() string { return e.responses }

// remediable is an error from a fetch that may know its own remedy.
type remediable interface {
	error
	Remedy() string
}

// newQuoteError explains why q, one of the quotes of a fetch, has no price.
func newQuoteError(q *price.Quote, quotes []price.Quote, maxDeviation uint64) error {
	responses := history.SourcesOf(*q, maxDeviation)
	var failed, remedies []string
	var noLeg price.Pair
	var skipped, unlisted bool
	for _, source := range q.Sources {
		if errors.Is(source.Err, price.ErrNotAsked) && !errors.Is(source.Err, price.ErrHalted) {
			source.Err = cmp.Or(outageOf(source.Source, quotes), source.Err) // fewer pairs won't help a source that is down
		}
		if errors.Is(source.Err, price.ErrNoSuchPair) { // it may have advice of its own as well
			unlisted = true
		}
		advice, hasAdvice := errors.AsType[remediable](source.Err)
		switch {
		case !source.Price.IsZero(), errors.Is(source.Err, price.ErrHalted):
		case hasAdvice && advice.Remedy() != "":
			if !slices.Contains(remedies, advice.Remedy()) {
				remedies = append(remedies, advice.Remedy())
			}
		case errors.Is(source.Err, price.ErrNoSuchPair):
		case errors.Is(source.Err, price.ErrNotAsked):
			skipped = true
		case source.Conversion != nil && !source.Conversion.Price.IsZero():
			noLeg = source.Conversion.Leg.Pair
		default:
			failed = append(failed, source.Source)
		}
	}
	if len(failed) > 0 {
		remedies = append(remedies,
			checkAccess(Named(failed, ", ")))
	}
	if unlisted {
		remedies = append(remedies, unlistedRemedy(q.Pair))
	}
	if noLeg != "" {
		remedies = append(remedies, fmt.Sprintf("Check the direct sources for %s, which the conversion needs.", noLeg))
	}
	if skipped {
		remedies = append(remedies, "Reduce GP_PAIRS, or use sources that return many pairs in one request.")
	}
	disagree := slices.ContainsFunc(responses.Answers, func(a history.SourceAnswer) bool { return a.Far })
	if disagree && slices.ContainsFunc(q.Sources, func(s price.SourcePrice) bool { return s.Reused && s.Err == nil }) {
		remedies = append(remedies, "The sources disagree, and a response is being reused. If the market has moved, "+
			"the price resumes at the next refresh. To avoid such pauses, give the pair two working sources without refresh.")
	} else if disagree {
		remedies = append(remedies, "The sources disagree. To keep pricing in a volatile market, use GP_PRICERULE=median "+
			"with at least three sources, and set GP_MEDIANTOLERANCE (such as 45%) or raise it. A pair's tolerance in "+
			"GP_FEEDS overrides that. If one source is wrong, remove it from GP_SOURCES or GP_FEEDS.")
	}
	if len(remedies) == 0 && q.Err != nil {
		remedies = append(remedies, "If the sources are right, adjust the pair's min and max in GP_FEEDS. "+
			"For a custom source, check exponent and invert first.")
	}
	return &quoteError{responses: responses.Join(", "), remedy: strings.Join(remedies, " ")}
}

// outageOf returns one of a source's errors if every request that it got in a fetch failed, and otherwise nil.
func outageOf(name string, quotes []price.Quote) (failure error) {
	for i := range quotes {
		for _, source := range quotes[i].Sources {
			if source.Source != name || errors.Is(source.Err, price.ErrNotAsked) {
				continue
			}
			lacksOnlyLeg := source.Conversion != nil && !source.Conversion.Price.IsZero()
			isExcused := errors.Is(source.Err, price.ErrHalted) || errors.Is(source.Err, price.ErrNoSuchPair)
			if !source.Price.IsZero() || lacksOnlyLeg || isExcused {
				return nil
			}
			failure = source.Err
		}
	}
	return failure
}

func checkAccess(sources string) string {
	return fmt.Sprintf("Check this machine's access to %s, and its settings in GP_SOURCES, GP_FEEDS or GP_PRICEURL.", sources)
}

func unlistedRemedy(pair price.Pair) string {
	return fmt.Sprintf("Choose sources that list %s in GP_SOURCES or GP_FEEDS, or remove the pair from GP_PAIRS.", pair)
}

// withoutPrice returns the pairs for which no quote has a price.
func withoutPrice(pairs []price.Pair, quotes []price.Quote) []price.Pair {
	// Fast path: quotes usually arrive in the order of the pairs, which avoids building a map.
	for len(pairs) > 0 && len(quotes) > 0 && quotes[0].Pair == pairs[0] && !quotes[0].Price.IsZero() {
		pairs = pairs[1:]
		quotes = quotes[1:]
	}
	priced := make(map[price.Pair]bool, len(quotes))
	for i := range quotes {
		priced[quotes[i].Pair] = !quotes[i].Price.IsZero()
	}
	return slices.DeleteFunc(slices.Clone(pairs), func(pair price.Pair) bool { return priced[pair] })
}

// Backlog describes the pending prices: signed, but not yet stored.
type Backlog struct {
	Waiting int       // signed prices that this node has not seen in the database
	Due     time.Time // when the oldest one became due; zero if there is none
	Stored  time.Time // when this node last saw a price in the database; zero if never
	Refused int       // prices that the database rejected
	Reason  string    // the database's error for one of them
}

// Machine is the last known state of the disk, the key file and the database user.
type Machine struct {
	Free    uint64   // free bytes on the GP_DATADIR volume
	FreeErr error    // why Free is unknown
	KeyFile string   // empty if the key is remote, comes from GP_PRIVATEKEY or needed a pipe
	KeyErr  error    // why the key file is unsafe or unusable
	Excess  []string // privileges that the database user has but a node doesn't need
	Missing []string // privileges that a node needs but the database user doesn't have
}
