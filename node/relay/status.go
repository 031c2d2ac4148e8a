package relay

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/deploy/contracts"
	"github.com/gossip-price/gossip-price/global/evmrpc"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
)

// status is a relay's state as one lane sees it. Its slices and maps are replaced, never modified in place.
type status struct {
	nodeStatus
	laneStatus
}

// nodeStatus is what a relay knows about its nodes and their roster.
type nodeStatus struct {
	nodeErr     error        // why the last stream ended; cleared when a stream opens
	roster      *roster.File // nil unless GP_SIGNERS is a file
	rosterCheck health.Check
	evidence    rosterEvidence
	unpushed    price.Pair // a pair that the nodes sign and the relay should push, but that is not in Pairs

	nodeThresholds map[price.Pair]uint64 // in ppm; a pair that is signed every round has none

	haltedAt  map[price.Pair]time.Time // when the nodes last reported each pair as halted
	fillingAt map[price.Pair]time.Time // likewise, as an average whose window is filling
	late      map[price.Pair]latePair  // as of the last query
}

// laneStatus is what one lane knows about the chain.
type laneStatus struct {
	lane     *lane
	contract *contracts.Deployed // nil until the lane has connected
	settings contracts.Settings

	// Results of the last poll that read the contract successfully.
	seen           []seenPrice // in the order of Pairs; nil before the first poll
	head           evmrpc.Block
	readAt         time.Time
	deliveryTime   time.Duration
	balance, spent float64 // in the native token; spent is today's total

	unreadSince time.Time // start of the current run of failed or unfinished reads; zero if none
	readErr     error     // from the last read
	pushErr     error     // from the last failed push; cleared when a transaction is accepted or mined
	unminedErr  error     // set while the RPC accepts transactions that are never mined
	progress    string    // state of the last transaction; empty if it succeeded
	task        task      // as of the last poll
	waitReason  string    // why the last poll sent nothing, if the reason was not an error

	// Signs of a faulty provider.
	polledAt  time.Time // start of the last finished poll
	slowErr   error     // a request has hung since then, while another lane is prompt; set by statuses
	behindErr error     // its latest block is old
	staleErr  error     // its state is older than a mined push
	claimErr  error     // its nonce or fees are wrong
	lastErr   error     // like pushErr, but only an accepted transaction of its own clears it
	overtaken time.Time // when another lane last delivered a price in its place
}

// seenPrice is a stored price that is visible to the contract's consumers, and how the contract has compared
// with the nodes' prices so far.
type seenPrice struct {
	contracts.Stored
	deliveryTime time.Duration // frozen when the price is first seen, so that its age limit doesn't drift
	owed         *duePrice     // the first price due to replace this one, even if the cache has dropped it

	agreed                bool             // some poll has found that the contract agrees with the nodes
	firstApart, lastApart time.Time        // span of the polls that have found otherwise; zero after a recovery
	suspect               contracts.Stored // the contract's price at firstApart
}

// statuses returns each lane's status, in the order in which the lanes may push.
func (r *Relay) statuses() (all []status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isSlow := func(l *lane) bool { return l.provider.Repeats.LastAt().After(l.own.polledAt) }
	isPrompt := func(l *lane) bool { return !isSlow(l) && l.own.unreadFor(time.Now()) < evmrpc.RepeatAfter/2 }
	for _, l := range r.lanes {
		s := status{r.status, l.own}
		if isSlow(l) && slices.ContainsFunc(r.lanes, isPrompt) {
			s.slowErr = errSlow
		}
		all = append(all, s)
	}
	slices.SortStableFunc(all, func(a, b status) int { return a.demotedAt().Compare(b.demotedAt()) })
	return all
}

// witnesses returns the statuses of the lanes that have a current view of the contract. If none has, it returns the
// status with the latest view.
func (r *Relay) witnesses() []status {
	all := r.statuses()
	latest := slices.MaxFunc(all, func(a, b status) int { return a.readAt.Compare(b.readAt) })
	if all = slices.DeleteFunc(all, func(s status) bool { return s.seen == nil || s.viewFault() != nil }); len(all) > 0 {
		return all
	}
	return []status{latest}
}

// snapshot returns the status of the first witness.
func (r *Relay) snapshot() status { return r.witnesses()[0] }

// snapshot returns the lane's own status.
func (l *lane) snapshot() status {
	l.mu.Lock()
	defer l.mu.Unlock()
	return status{l.status, l.own}
}

func (r *Relay) update(change func(*nodeStatus)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	change(&r.status)
}

func (l *lane) note(change func(*laneStatus)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	change(&l.own)
}

// endRead records the outcome of a read, and returns its error without secrets.
func (l *lane) endRead(err error) error {
	if errors.Is(err, contracts.ErrNoContract) {
		err = fmt.Errorf("no contract at GP_RELAYCONTRACT (%s) on chain %s", l.Contract, l.chainID)
	}
	err = contracts.PlainError(err, l.RPC)
	l.note(func(s *laneStatus) {
		if s.readErr = err; err == nil {
			s.unreadSince = time.Time{}
		}
	})
	return err
}
