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
	"github.com/gossip-price/gossip-price/node/internal/finality"
	"github.com/gossip-price/gossip-price/node/internal/logattr"
)

const (
	// busyPatience is how long a catch-up waits for a busy peer. It outlasts a starting node's request for the current
	// round. The next catch-up is a minute away, and may pick a peer that is also behind.
	busyPatience = 10 * time.Second
	busyPoll     = 100 * time.Millisecond
	// maxOvertaken limits the responses for one range that have only known certificates.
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

// outcome is the result of one or more exchanges with a peer.
type outcome struct {
	ok        bool
	fetched   int                // the number of new certificates
	last      consensus.Round    // the round of the last valid certificate, new or not
	statement finality.Statement // from the first response
}

// fetchRange requests a range of rounds from a peer (rule 7.1). If the peer has a round of another interval, it
// continues from there with a step that divides both. A smaller step may need several requests for the range. The
// caller must have reserved the peer.
func (s *Syncer) fetchRange(ctx context.Context, id peer.ID, oldest, until consensus.Round) (total outcome) {
	grid := s.Policy
	var overtaken []consensus.Round // the last rounds of responses with nothing new
	for ctx.Err() == nil && len(overtaken) < maxOvertaken {
		from := max(oldest, grid.WantFrom(until))
		o := s.syncWithPeer(ctx, id, &grid, from, until)
		if total.statement.Before == 0 {
			total.statement = o.statement
		}
		switch step := consensus.Round(grid.Interval / time.Second); {
		case o.fetched > 0: // the response may have been truncated
			total.fetched += o.fetched
		case o.last%step != 0:
			grid.Interval, until = time.Duration(gcd(o.last, step))*time.Second, o.last
		case o.ok && o.last != 0 && !slices.Contains(overtaken, o.last): // another peer was faster, but there may be more
			overtaken = append(overtaken, o.last)
		case o.ok && from > oldest:
			until = from - step
		default:
			total.ok = o.ok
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

// syncWithPeer performs one exchange with a peer that the caller has reserved, writes the new certificates to the
// journal, and logs and counts the result.
func (s *Syncer) syncWithPeer(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) outcome {
	certificates, statement, err := s.requestCertificates(ctx, id, grid, from, until)
	o := outcome{statement: statement}
	if len(certificates) > 0 {
		o.last = certificates[len(certificates)-1].Round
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
	return o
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

// statementIn returns a response's statement (rule 7.6).
func statementIn(found *wire.Found) finality.Statement {
	bounds := found.GetUnsettled()
	if found.GetBefore() == 0 || len(bounds)%2 != 0 || len(bounds) > 2*finality.MaxUnsettled {
		return finality.NoStatement()
	}
	statement := finality.Statement{Before: consensus.Round(found.GetBefore())}
	for span := range slices.Chunk(bounds, 2) {
		first, last := consensus.Round(span[0]), consensus.Round(span[1])
		statement.Unsettled = append(statement.Unsettled, finality.Span{First: first, Last: last})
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
