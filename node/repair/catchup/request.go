package catchup

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
	"github.com/gossip-price/gossip-price/node/repair/finality"
)

// This file requests a range of rounds from one peer, and validates the responses (rules 7.1 and 7.2).

const (
	// busyPatience is how long a catch-up waits for a busy peer. It outlasts a starting node's request for the current
	// round. The next catch-up is a minute away, and may pick a peer that is also behind.
	busyPatience = 10 * time.Second
	busyPoll     = 100 * time.Millisecond
	// maxOvertaken limits the responses for one range that have only known certificates. That happens when another peer
	// delivers them first. At the limit, the request for the range fails.
	maxOvertaken = 8
)

// reserve claims a peer until release, and reports false if it is busy. A peer serves one request at a time.
func (s *Syncer) reserve(id peer.ID) bool {
	_, busy := s.busy.LoadOrStore(id, true)
	return !busy
}

// reserveWhenFree is like reserve, but waits up to busyPatience for a busy peer.
func (s *Syncer) reserveWhenFree(ctx context.Context, id peer.ID) bool {
	deadline := time.Now().Add(busyPatience)
	for !s.reserve(id) {
		if !time.Now().Before(deadline) || !global.Wait(ctx, busyPoll) {
			return false
		}
	}
	return true
}

func (s *Syncer) isReserved(id peer.ID) bool {
	_, busy := s.busy.Load(id)
	return busy
}

func (s *Syncer) release(id peer.ID) { s.busy.Delete(id) }

// noRound stands for the round of a certificate when there is no certificate.
const noRound consensus.Round = 0

// outcome is the result of one or more exchanges with a peer. An exchange is one Want and its Found.
type outcome struct {
	ok        bool
	fetched   int                // the number of new certificates
	statement finality.Statement // from the first response, so that everything fetched is at least as recent
}

// fetch sends requests to a peer in order, and stops at the first one that fails. The caller must have reserved the peer.
func (s *Syncer) fetch(ctx context.Context, id peer.ID, requests ...request) outcome {
	total := outcome{ok: true}
	for i, r := range requests {
		o := s.fetchRange(ctx, id, r.first, r.last)
		if i == 0 {
			total.statement = o.statement
		}
		total.fetched += o.fetched
		if !o.ok {
			total.ok = false
			break
		}
	}
	return total
}

// fetchRange repeats exchanges with a peer until the peer has nothing more for a range of rounds (rule 7.1). The caller
// must have reserved the peer.
//
// A Want can only list rounds that are multiples of its interval. If the peer has a round that was signed under another
// interval, fetchRange continues backward from that round, with an interval that divides both. For example, a node with
// 60-second rounds receives the round of 12:01:20, and switches to 20 seconds. With a shorter interval, the range may not
// fit in one Want.
func (s *Syncer) fetchRange(ctx context.Context, id peer.ID, oldest, until consensus.Round) (total outcome) {
	grid := s.Policy                // the policy with the interval of the next Want
	var overtaken []consensus.Round // the last rounds of responses with nothing new
	for i := 0; ctx.Err() == nil && len(overtaken) < maxOvertaken; i++ {
		from, interval := max(oldest, grid.WantFrom(until)), consensus.Round(grid.Interval/time.Second)
		o, last := s.exchange(ctx, id, &grid, from, until)
		if i == 0 {
			total.statement = o.statement
		}
		switch {
		case o.fetched > 0: // the response may have been truncated, so repeat the Want
			total.fetched += o.fetched
		case last != noRound && last%interval != 0: // that round was signed under another interval
			grid.Interval, until = time.Duration(gcd(last, interval))*time.Second, last
		case !o.ok:
			return total
		case last != noRound && !slices.Contains(overtaken, last): // another peer was faster, but there may be more
			overtaken = append(overtaken, last)
		case from > oldest: // the Want didn't reach the beginning of the range
			until = from - interval
		default:
			total.ok = true
			return total
		}
	}
	return total
}

// gcd returns the greatest common divisor of a and b.
func gcd(a, b consensus.Round) consensus.Round {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// exchange sends one Want to a peer that the caller has reserved, writes the new certificates to the journal, and logs and
// counts the result. last is the round of the last valid certificate in the response, new or not, or noRound.
func (s *Syncer) exchange(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) (o outcome, last consensus.Round) {
	certificates, statement, err := s.requestCertificates(ctx, id, grid, from, until)
	o, last = outcome{statement: statement}, noRound
	if len(certificates) > 0 {
		last = certificates[len(certificates)-1].Round
		o.fetched, err = s.Keeper.KeepFetched(ctx, certificates)
	}
	if o.fetched > 0 {
		log := logattr.WithCertificates(s.Log, certificates)
		log.Info("missed certificates fetched", "certificates", o.fetched, "peer", id)
	}
	s.Synced(o.fetched, err)
	if err != nil {
		s.Log.Debug("certificate sync failed", "peer", id, "err", err)
	}
	o.ok = err == nil
	return o, last
}

// requestCertificates sends a Want to a peer, and returns the valid certificates and the statement of its Found.
func (s *Syncer) requestCertificates(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) ([]*consensus.Certificate, finality.Statement, error) {
	want, err := s.buildWant(ctx, grid, from, until)
	if err != nil {
		return nil, finality.Statement{}, err
	}
	response, err := s.Peers.Request(ctx, id, syncProtocol(s.Policy.Network), want)
	if err != nil {
		return nil, finality.Statement{}, err
	}
	found := new(wire.Found)
	var certificates []*consensus.Certificate
	if err = consensus.Decode(response, found, consensus.MaxFound); err == nil {
		certificates, err = s.verifyFound(found, from, LastSecond(until, grid.Interval))
	}
	if errors.Is(err, consensus.ErrRejected) {
		s.Peers.Penalize(id)
	}
	return certificates, statementIn(found), err
}

// statementIn returns a response's statement (rule 7.6). A malformed statement counts as none.
func statementIn(found *wire.Found) finality.Statement {
	bounds := found.GetUnsettled()
	isAbsent := found.GetBefore() == 0
	if isAbsent || len(bounds)%2 != 0 || len(bounds) > 2*finality.MaxUnsettled {
		return finality.NoStatement()
	}
	statement := finality.Statement{ClosedBefore: consensus.Round(found.GetBefore())}
	for ends := range slices.Chunk(bounds, 2) {
		first, last := consensus.Round(ends[0]), consensus.Round(ends[1])
		statement.Unsettled = append(statement.Unsettled, finality.Range{First: first, Last: last})
	}
	return statement
}

// LastSecond returns the last second of a round. A round of another interval can begin as late as that.
func LastSecond(round consensus.Round, interval time.Duration) consensus.Round {
	return round + consensus.Round(interval/time.Second) - 1
}

// buildWant builds a request that lists the pairs the journal already has for a range of grid's rounds.
func (s *Syncer) buildWant(ctx context.Context, grid *consensus.Policy, from, until consensus.Round) ([]byte, error) {
	entries, err := s.Journal.Index(ctx, from, until)
	if err != nil {
		return nil, err
	}
	certified := func(yield func(consensus.Round, []price.Pair) bool) {
		for _, entry := range entries {
			if !yield(entry.Round, entry.Pairs) {
				return
			}
		}
	}
	return grid.NewWantByCertificates(from, until, certified)
}

// verifyFound returns the certificates in a peer's response that have a quorum and are in the requested
// range. A single forged certificate invalidates the whole response.
func (s *Syncer) verifyFound(found *wire.Found, from, until consensus.Round) ([]*consensus.Certificate, error) {
	var certificates []*consensus.Certificate
	for _, report := range found.GetReports() {
		c, err := s.Engine.ReceiveCertificate(s.Now(), report)
		if errors.Is(err, consensus.ErrRejected) {
			return nil, err
		}
		if err == nil && from <= c.Round && c.Round <= until {
			certificates = append(certificates, c)
		}
	}
	return certificates, nil
}
