package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/gossip"
	"github.com/gossip-price/gossip-price/node/internal/past"
)

// syncer fetches missed certificates from peers and hands them to the keeper. syncServer is the serving side.
type syncer struct {
	identity
	engine        *consensus.Engine
	journal       *store.Journal
	keeper        *keeper
	link          *link
	metrics       *metrics
	missed        chan missedRound // capacity 1
	syncRequested atomic.Bool      // set by syncSoon
	busy          sync.Map         // peers with a request in flight; a peer serves one request at a time
}

// Rule 7.4: a node queries two newly connected peers, one peer every minute, and two peers before each later
// attempt. After a round whose last attempt ended without its certificate, it queries three peers, or one if
// it is observing its pairs in rotation. It prefers members.
const (
	syncInterval        = time.Minute
	syncPeers           = 2
	syncPeersAfterMiss  = 3
	syncPeersOverloaded = 1
	// peerPoll is how often the syncer looks for new peers.
	peerPoll = 3 * time.Second
)

func newSyncer(self identity, m memory, l *link, journal *store.Journal, k *keeper) *syncer {
	return &syncer{
		identity: self,
		engine:   m.engine,
		journal:  journal,
		keeper:   k,
		link:     l,
		metrics:  m.metrics,
		missed:   make(chan missedRound, 1),
	}
}

// Run requests missed certificates from peers until ctx is canceled.
func (s *syncer) Run(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() { s.fetchMissed(ctx) })
	newcomers := rate.NewLimiter(rate.Every(syncInterval/syncPeers), syncPeers)
	lastSync := time.Now()
	var before []peer.ID
	for global.Wait(ctx, global.UntilTick(peerPoll)) {
		peers := s.syncCandidates()
		syncRequested := s.syncRequested.Swap(false)
		for i, id := range peers {
			isRequested := syncRequested && i < syncPeers
			isNew := !slices.Contains(before, id)
			takeNewcomer := isNew && newcomers.Allow()
			isDue := time.Since(lastSync) >= syncInterval // true for the first peer at most
			if isRequested || takeNewcomer || isDue {
				lastSync = time.Now()
				requests.Go(func() { s.catchUp(ctx, id) })
			}
		}
		before = peers
	}
}

// missedRound is a round that ended without a certificate.
type missedRound struct {
	round     consensus.Round
	peerCount int // how many peers to query
}

// requestMissed queues a request for a round that ended without a certificate, unless one is already queued.
// Peers may have the certificate without having forwarded its messages.
func (s *syncer) requestMissed(missed missedRound) {
	select {
	case s.missed <- missed:
	default:
	}
}

// fetchMissed serves the queue of requestMissed until ctx is canceled.
func (s *syncer) fetchMissed(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case missed := <-s.missed:
			fetchCtx, cancel := context.WithTimeout(ctx, s.policy.Interval/2)
			s.fetchRound(fetchCtx, missed.round, missed.peerCount)
			cancel()
		}
	}
}

// syncSoon makes Run query two peers in its next pass.
func (s *syncer) syncSoon() { s.syncRequested.Store(true) }

// syncCandidates returns the topic peers in random order, members first.
func (s *syncer) syncCandidates() []peer.ID {
	peers := s.link.topicPeers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	term := s.currentTerm()
	var members, others []peer.ID
	for _, id := range peers {
		if term.Has(s.link.addresses.of(id)) {
			members = append(members, id)
		} else {
			others = append(others, id)
		}
	}
	return append(members, others...)
}

// catchUp requests all missing certificates from a peer (rule 7.1). If the peer has a round of another interval,
// it continues from there with a step that divides both. A smaller step may need several requests for the range.
func (s *syncer) catchUp(ctx context.Context, id peer.ID) {
	grid, until := s.policy, s.currentRound()
	oldest := grid.WantFrom(until)
	for ctx.Err() == nil {
		from := max(oldest, grid.WantFrom(until))
		fetched, last, ok := s.syncWithPeer(ctx, id, &grid, from, until)
		switch step := consensus.Round(grid.Interval / time.Second); {
		case fetched > 0: // the response may have been truncated
		case last%step != 0:
			for r := last; r%step != 0; { // Euclid's algorithm
				r, step = step, r%step
			}
			grid.Interval, until = time.Duration(step)*time.Second, last
		case ok && from > oldest:
			until = from - step
		default:
			return
		}
	}
}

// fetchRound requests one round's certificates from count peers, and waits until they respond or ctx is done.
func (s *syncer) fetchRound(ctx context.Context, round consensus.Round, count int) {
	var requests sync.WaitGroup
	peers := s.syncCandidates()
	for _, id := range peers[:min(count, len(peers))] {
		requests.Go(func() { s.syncWithPeer(ctx, id, &s.policy, round, round) })
	}
	requests.Wait()
}

// syncWithPeer fetches certificates from a peer, unless a request to it is already in flight. It logs and counts
// the result. It returns the results of fetchCertificates, and whether the exchange succeeded.
func (s *syncer) syncWithPeer(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) (fetched int, last consensus.Round, ok bool) {
	_, busy := s.busy.LoadOrStore(id, true)
	if busy {
		return 0, 0, false
	}
	defer s.busy.Delete(id)
	fetched, last, err := s.fetchCertificates(ctx, id, grid, from, until)
	s.metrics.countSync(fetched, err)
	if err != nil {
		s.log.Debug("certificate sync failed", "peer", id, "err", err)
	}
	return fetched, last, err == nil
}

// fetchCertificates performs one exchange with a peer: it sends a Want, verifies the Found, and writes new
// certificates to the journal. It returns their number, and the round of the last valid certificate, new or not.
func (s *syncer) fetchCertificates(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) (int, consensus.Round, error) {
	want, err := s.buildWant(ctx, grid, from, until)
	if err != nil {
		return 0, 0, err
	}
	found, err := s.link.network.Request(ctx, id, syncProtocol(s.policy.Network), want)
	if err != nil {
		return 0, 0, err
	}
	certificates, err := s.verifyFound(found, from, lastSecond(until, grid.Interval))
	if errors.Is(err, consensus.ErrRejected) {
		s.link.network.Penalize(id)
	}
	if err != nil || len(certificates) == 0 {
		return 0, 0, err
	}
	fetched, err := s.keeper.keepFetched(ctx, certificates)
	if fetched > 0 {
		log := logWithRounds(s.log, certificates, roundOfCertificate)
		log.Info("missed certificates fetched", "certificates", fetched, "peer", id)
	}
	return fetched, certificates[len(certificates)-1].Round, err
}

// lastSecond returns the last second of a round. A round of another interval can begin as late as that.
func lastSecond(round consensus.Round, interval time.Duration) consensus.Round {
	return round + consensus.Round(interval/time.Second) - 1
}

// buildWant builds a request that lists the pairs the journal already has for a range of grid's rounds.
func (s *syncer) buildWant(ctx context.Context, grid *consensus.Policy, from, until consensus.Round) ([]byte, error) {
	entries, err := s.journal.Index(ctx, from, until)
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
func (s *syncer) verifyFound(data []byte, from, until consensus.Round) ([]*consensus.Certificate, error) {
	found := new(wire.Found)
	if err := consensus.Decode(data, found, consensus.MaxFound); err != nil {
		return nil, err
	}
	var certificates []*consensus.Certificate
	for _, report := range found.GetReports() {
		c, err := s.engine.ReceiveCertificate(s.now(), report)
		if errors.Is(err, consensus.ErrRejected) {
			return nil, err
		}
		if err == nil && from <= c.Round && c.Round <= until {
			certificates = append(certificates, c)
		}
	}
	return certificates, nil
}

// syncServer serves peers' sync requests from the journal.
type syncServer struct {
	policy  consensus.Policy
	journal *store.Journal
}

const (
	// shortestCertificate is the approximate size, in bytes, of a certificate with one pair.
	shortestCertificate = 512
	// maxRoots limits the certificates in one response.
	maxRoots = consensus.MaxFound / shortestCertificate
)

func syncProtocol(network string) string { return global.Topic(network, "sync") }

// syncService returns the gossip service that routes sync requests to a syncServer.
func syncService(policy consensus.Policy, journal *store.Journal) gossip.ServeConfig {
	server := &syncServer{policy: policy, journal: journal}
	return gossip.ServeConfig{
		Protocol:    syncProtocol(policy.Network),
		MaxRequest:  consensus.WireSize(consensus.MaxWant),
		MaxResponse: consensus.WireSize(consensus.MaxFound),
		Handler:     server.serveWant,
	}
}

// serveWant returns a Found with the certificates that the requester is missing, oldest first (rule 7.1).
// The requester can't say which rounds between its own it has, so it gets only the newest of those, at the end.
func (s *syncServer) serveWant(ctx context.Context, _ peer.ID, request []byte) ([]byte, error) {
	want, err := consensus.ReadWant(request)
	if err != nil {
		return nil, blameSender(err)
	}
	entries, err := s.journal.Index(ctx, want.From, lastSecond(want.Until, want.Interval))
	if err != nil {
		return nil, err
	}
	var roots, between []signing.Digest
	for _, entry := range entries {
		switch {
		case !want.LacksAny(entry.Round, entry.Pairs) || !s.stillCounts(entry):
		case entry.Round%consensus.Round(want.Interval/time.Second) == 0:
			roots = append(roots, entry.Root)
		default:
			between = append(between[:0], entry.Root)
		}
		if len(roots) == maxRoots {
			break
		}
	}
	reports, err := s.journal.Reports(ctx, append(roots, between...), consensus.MaxFound)
	if err != nil {
		return nil, err
	}
	return encodeFound(reports), nil
}

// stillCounts reports whether a requester with this node's roster would accept a certificate. It excludes
// certificates accepted under a smaller quorum, or under a roster with additional members (rule 7.1).
func (s *syncServer) stillCounts(entry store.Entry) bool {
	then := past.FromJournal(*entry.Term)
	term := s.policy.In(entry.Round)
	return then.Satisfies(term) && len(then.Without(term)) == 0
}

// encodeFound builds a wire.Found from reports that are already encoded.
func encodeFound(reports [][]byte) (found []byte) {
	const reportsField = 1
	for _, report := range reports {
		found = protowire.AppendTag(found, reportsField, protowire.BytesType)
		found = protowire.AppendBytes(found, report)
	}
	return found
}
