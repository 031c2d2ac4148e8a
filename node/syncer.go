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

// catchUp requests all missing certificates from a peer, and repeats until it gets nothing new (rule 7.1).
func (s *syncer) catchUp(ctx context.Context, id peer.ID) {
	for ctx.Err() == nil {
		until := s.currentRound()
		fetched := s.syncWithPeer(ctx, id, s.policy.WantFrom(until), until)
		if fetched == 0 {
			return
		}
	}
}

// fetchRound requests one round's certificates from count peers, and waits until they respond or ctx is done.
func (s *syncer) fetchRound(ctx context.Context, round consensus.Round, count int) {
	var requests sync.WaitGroup
	peers := s.syncCandidates()
	for _, id := range peers[:min(count, len(peers))] {
		requests.Go(func() { s.syncWithPeer(ctx, id, round, round) })
	}
	requests.Wait()
}

// syncWithPeer fetches certificates from a peer, unless a request to it is already in flight. It logs and counts
// the result, and returns the number of new certificates.
func (s *syncer) syncWithPeer(ctx context.Context, id peer.ID, from, until consensus.Round) int {
	_, busy := s.busy.LoadOrStore(id, true)
	if busy {
		return 0
	}
	defer s.busy.Delete(id)
	fetched, err := s.fetchCertificates(ctx, id, from, until)
	s.metrics.countSync(fetched, err)
	if err != nil {
		s.log.Debug("certificate sync failed", "peer", id, "err", err)
	}
	return fetched
}

// fetchCertificates performs one exchange with a peer: it sends a Want, verifies the Found, and writes new
// certificates to the journal.
func (s *syncer) fetchCertificates(
	ctx context.Context, id peer.ID, from, until consensus.Round,
) (int, error) {
	want, err := s.buildWant(ctx, from, until)
	if err != nil {
		return 0, err
	}
	found, err := s.link.network.Request(ctx, id, syncProtocol(s.policy.Network), want)
	if err != nil {
		return 0, err
	}
	certificates, err := s.verifyFound(found, from, until)
	if errors.Is(err, consensus.ErrRejected) {
		s.link.network.Penalize(id)
	}
	if err != nil || len(certificates) == 0 {
		return 0, err
	}
	fetched, err := s.keeper.keepFetched(ctx, certificates)
	if fetched > 0 {
		log := logWithRounds(s.log, certificates, roundOfCertificate)
		log.Info("missed certificates fetched", "certificates", fetched, "peer", id)
	}
	return fetched, err
}

// buildWant builds a request that lists the pairs the journal already has for a range of rounds.
func (s *syncer) buildWant(ctx context.Context, from, until consensus.Round) ([]byte, error) {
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
	return s.policy.NewWantByCertificates(from, until, certified)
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
func (s *syncServer) serveWant(ctx context.Context, _ peer.ID, request []byte) ([]byte, error) {
	want, err := consensus.ReadWant(request)
	if err != nil {
		return nil, blameSender(err)
	}
	if want.Interval != s.policy.Interval { // a different round interval gets an empty Found (rule 7.1)
		return nil, nil
	}
	entries, err := s.journal.Index(ctx, want.From, want.Until)
	if err != nil {
		return nil, err
	}
	var roots []signing.Digest
	for _, entry := range entries {
		if want.LacksAny(entry.Round, entry.Pairs) && s.stillCounts(entry) {
			roots = append(roots, entry.Root)
		}
		if len(roots) == maxRoots {
			break
		}
	}
	reports, err := s.journal.Reports(ctx, roots, consensus.MaxFound)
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
