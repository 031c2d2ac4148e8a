// Package health has all checks of a node on itself. Each says what was found, with figures, what it means
// and what to do.
//
// The node gathers facts in a Snapshot. Each Rule turns them into a Check, and the Board debounces the
// results.
//
// To add a check:
//
//  1. Add a Rule to the table in the file of its subject: quorum.go, store.go, machine.go, settings.go or
//     network.go.
//  2. Write its function below that table.
//  3. Run UPDATE_DOCS=1 go test ./test/docs, which writes it into the documents.
//
// TestChecks fails until it has a case that sets off the new check.
package health

import (
	"errors"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/history"
	"github.com/gossip-price/gossip-price/node/members"
)

// State is how a check ended.
type State string

// The states.
const (
	OK      State = "ok"
	Warning State = "warning" // somebody should look
	Failing State = "failing" // prices don't reach their quorum, or are not stored
)

// Check is one check of a node on itself.
type Check struct {
	Name    string         `json:"name"` // one word or more, joined by underscores
	State   State          `json:"state"`
	Detail  string         `json:"detail"`            // what was found, with figures
	Meaning string         `json:"meaning,omitempty"` // what follows from it; empty if the check is ok
	Remedy  string         `json:"remedy,omitempty"`  // what to do; empty if the check is ok
	Since   consensus.Time `json:"since"`             // when this state began; null: at the start
}

// Snapshot has the facts that the checks evaluate. The node fills it in from memory, without any I/O.
type Snapshot struct {
	Now    time.Time
	Policy consensus.Policy
	Self   signing.Address
	Flush  time.Duration // GP_FLUSHINTERVAL

	// Peers counts the subscribers of the topics. A bootstrap node counts the peers that serve the network.
	Peers int
	// Network is what is known of the members. A bootstrap node fills in only Problems.
	Network members.Network

	LastRounds map[price.Pair]consensus.Round // History.LastRounds
	Own        history.Own                    // History.Own
	Source     Source
	Sources    []history.SourceState // History.Sources

	RosterErr  error    // why the content of the file of GP_SIGNERS is not in force
	Journal    error    // why certificates can't be kept, such as a full or hanging disk; nil: they can
	Outbox     error    // why the journal can't be read, or can't note what is stored
	Store      error    // why the last try to reach or write the price store failed
	FalseRows  []string // ids of stored rows that have a wrong id, proof or signature
	Unreadable []string // ids of entries of the price store that can't be read
	Backlog    Backlog
	Machine    Machine
	Speed      Speed

	run run // the Board fills it in
}

// term returns the members and the quorum of the running round.
func (s *Snapshot) term() roster.Term { return s.Policy.At(s.Now) }

// Source is how the last fetch of the node's own prices ended.
type Source struct {
	Fetched time.Time    // when it ended; zero: there was none yet
	Prices  int          // how many came
	Missing []price.Pair // pairs without a price
	// Err says why the first missing pair has no price. It is nil if the source does not know the pair. Until
	// the first fetch has ended, it is the last error.
	Err      error
	Recorded bool // the source replays recorded prices
}

// SourceOf sums up a fetch of some pairs that ended with quotes and an error. If the first missing pair has a
// quote, the answers of its sources replace the error, because they say more.
func SourceOf(
	policy *consensus.Policy, now time.Time, pairs []price.Pair, quotes []price.Quote, err error,
) Source {
	missing := withoutPrice(pairs, quotes)
	recorded := false
	for i := range quotes {
		recorded = recorded || quotes[i].Recorded
	}
	for i := range quotes {
		if q := &quotes[i]; len(missing) > 0 && q.Pair == missing[0] && len(q.Sources) > 0 {
			err = errors.New(history.SourcesOf(*q, policy.MaxDeviation).Join(", "))
		}
	}
	return Source{
		Fetched:  now,
		Prices:   len(pairs) - len(missing),
		Missing:  missing,
		Err:      err,
		Recorded: recorded,
	}
}

// withoutPrice returns the pairs for which no quote has a price.
func withoutPrice(pairs []price.Pair, quotes []price.Quote) []price.Pair {
	// Sources usually answer in the order of the pairs, and then no map is needed.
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

// Backlog has the prices that wait to be stored.
type Backlog struct {
	Waiting int       // certified prices that are not known to be stored
	Due     time.Time // when the oldest of them became due; zero: there is none
	Stored  time.Time // when this node last saw a price in the store; zero: none since the start
	Refused int       // prices that the database refuses
	Reason  string    // why it refused one of them
}

// Machine is the last known state of the disk, the key file and the database user.
type Machine struct {
	Free    uint64   // bytes that are free on the disk of GP_DATADIR
	FreeErr error    // why Free is not known
	KeyFile string   // empty: the key is in GP_PRIVATEKEY
	KeyErr  error    // what is wrong with the key file
	Excess  []string // what the database user may do and a node does not need
	Missing []string // what the database user may not do and a node needs
}
