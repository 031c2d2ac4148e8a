package health

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/history"
	"github.com/gossip-price/gossip-price/node/status/members"
	"github.com/gossip-price/gossip-price/node/status/sources"
)

// Snapshot holds the facts about a node at one moment. The node fills it in from memory, without any I/O.
type Snapshot struct {
	Now       time.Time // by the wall clock
	Taken     time.Time // by the monotonic clock, which times the debouncing
	Started   time.Time // by the wall clock
	Policy    consensus.Policy
	Self      signing.Address
	Bootstrap bool          // the node is a bootstrap node, which has fewer checks
	Settle    time.Duration // GP_SETTLEPERIOD
	Flush     time.Duration // GP_FLUSHINTERVAL

	// Peers is the number of peers subscribed to the topics. On a bootstrap node, it is the number of connected
	// peers that belong to the network.
	Peers int
	// Network is this node's view of the members. A bootstrap node's checks use only its Foreign peers.
	Network members.Network

	Verdicts   [][]agreement.Verdict          // History.Verdicts
	LastRounds map[price.Pair]consensus.Round // History.LastRounds
	Halts      []history.Halt                 // History.Halts
	Overdue    []history.Overdue              // History.Overdue
	Excused    consensus.Round                // the node's first start since it last saw a quorum
	Own        history.Own                    // History.Own
	Source     Source
	Sources    []sources.State // Tracker.States
	Thin       []price.Quote   // Tracker.Thin
	Caps       []string        // sources.DescribeCaps
	Loading    bool            // the averages still await the journal, the database, or a first catch-up with a peer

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
}

// term returns the members and quorum of the current round.
func (s *Snapshot) term() roster.Term { return s.Policy.At(s.Now) }

// haltedPairs returns the sorted pairs that are halted, and those that only this node's sources report as halted.
func (s *Snapshot) haltedPairs() (halted, overruled []price.Pair) {
	for _, h := range s.Halts {
		switch {
		case !h.Overruled:
			halted = append(halted, h.Pair)
		case h.Filling == nil: // the averages check covers a window that only this node is missing
			overruled = append(overruled, h.Pair)
		}
	}
	return halted, overruled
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

// Speed describes the node's load during the last attempt.
type Speed struct {
	Load   consensus.Load
	Worked time.Duration // the node's processing time, including time spent waiting for a CPU
}

// Signer describes the KMS or HSM that holds the node's key. It is zero for a local key.
type Signer struct {
	Location string        // GP_REMOTEKEY
	Err      error         // why the signer is down
	Failures int           // among the last 16 signatures
	Latency  time.Duration // average of the recent signatures
}
