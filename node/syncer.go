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

// syncer fetches the certificates that this node has missed from its peers, and gives them to the keeper.
// syncServer is the peer's side.
type syncer struct {
	identity
	engine  *consensus.Engine
	journal *store.Journal
	keeper  *keeper
	link    *link
	metrics *metrics
	missed  chan missedRound // of capacity 1
	mustAsk atomic.Bool      // askSoon was called
	busy    sync.Map         // the IDs of the peers being asked: a peer answers one request at a time
}

// Rule 7.4: a node asks two of the peers that come, one peer a minute, two before each later attempt, three after
// a round whose last attempt lacked its certificate, but one if the node observes parts; members first.
const (
	askPeriod     = time.Minute
	askAtOnce     = 2
	askAfterRound = 3
	askInParts    = 1
	// peerPoll is how often the syncer checks whether peers have come.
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

// Run asks peers for what this node has missed, until ctx ends.
func (s *syncer) Run(ctx context.Context) {
	var asking sync.WaitGroup
	defer asking.Wait()
	asking.Go(func() { s.fetchMissed(ctx) })
	newcomers := rate.NewLimiter(rate.Every(askPeriod/askAtOnce), askAtOnce)
	lastAsked := time.Now()
	var before []peer.ID
	for global.Wait(ctx, global.UntilTick(peerPoll)) {
		peers := s.peersToAsk()
		mustAsk := s.mustAsk.Swap(false)
		for i, id := range peers {
			askAtRequest := mustAsk && i < askAtOnce
			isNew := !slices.Contains(before, id)
			askAsNewcomer := isNew && newcomers.Allow()
			askAsRoutine := time.Since(lastAsked) >= askPeriod // true for the first peer at most
			if askAtRequest || askAsNewcomer || askAsRoutine {
				lastAsked = time.Now()
				asking.Go(func() { s.catchUp(ctx, id) })
			}
		}
		before = peers
	}
}

// missedRound has ended without a certificate.
type missedRound struct {
	round     consensus.Round
	peerCount int // how many are asked for it
}

// askForMissed makes Run ask for a round that has ended without a certificate, unless it is still asking for
// earlier ones. Peers that have the certificate may have sent no copies of its messages.
func (s *syncer) askForMissed(missed missedRound) {
	select {
	case s.missed <- missed:
	default:
	}
}

// fetchMissed does the work of askForMissed until ctx ends.
func (s *syncer) fetchMissed(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case missed := <-s.missed:
			asking, cancel := context.WithTimeout(ctx, s.policy.Interval/2)
			s.fetchRound(asking, missed.round, missed.peerCount)
			cancel()
		}
	}
}

// askSoon makes Run ask two peers in its next pass.
func (s *syncer) askSoon() { s.mustAsk.Store(true) }

// peersToAsk returns the members in a random order, and after them the other peers.
func (s *syncer) peersToAsk() []peer.ID {
	peers := s.link.topicPeers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	term := s.runningTerm()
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

// catchUp asks a peer for all that this node lacks, again while that helps (rule 7.1).
func (s *syncer) catchUp(ctx context.Context, id peer.ID) {
	for ctx.Err() == nil {
		until := s.runningRound()
		fetched := s.askPeer(ctx, id, s.policy.WantFrom(until), until)
		if fetched == 0 {
			return
		}
	}
}

// fetchRound asks some peers for the certificates of one round, and waits for their answers until ctx ends.
func (s *syncer) fetchRound(ctx context.Context, round consensus.Round, count int) {
	var asking sync.WaitGroup
	peers := s.peersToAsk()
	for _, id := range peers[:min(count, len(peers))] {
		asking.Go(func() { s.askPeer(ctx, id, round, round) })
	}
	asking.Wait()
}

// askPeer fetches from a peer that is not being asked already, and logs and counts the result. It returns the
// number of new certificates.
func (s *syncer) askPeer(ctx context.Context, id peer.ID, from, until consensus.Round) int {
	_, busy := s.busy.LoadOrStore(id, true)
	if busy {
		return 0
	}
	defer s.busy.Delete(id)
	fetched, err := s.fetchCertificates(ctx, id, from, until)
	s.metrics.countSync(fetched, err)
	if err != nil {
		s.log.Debug("ask for certificates", "peer", id, "err", err)
	}
	return fetched
}

// fetchCertificates is one exchange with a peer: it sends a Want, verifies the Found, and keeps what is new.
func (s *syncer) fetchCertificates(
	ctx context.Context, id peer.ID, from, until consensus.Round,
) (int, error) {
	want, err := s.makeWant(ctx, from, until)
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
		log := logOfRounds(s.log, certificates, roundOfCertificate)
		log.Info("missed certificates fetched", "certificates", fetched, "peer", id)
	}
	return fetched, err
}

// makeWant returns a request that says which pairs of some rounds the journal has.
func (s *syncer) makeWant(ctx context.Context, from, until consensus.Round) ([]byte, error) {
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

// verifyFound returns those certificates of a peer's answer that a quorum signed, and that were asked for.
// One forged certificate spoils the whole answer.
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

// syncServer answers the syncers of peers from the journal.
type syncServer struct {
	policy  consensus.Policy
	journal *store.Journal
}

const (
	// shortestCertificate is about the size of a certificate with one pair, in bytes.
	shortestCertificate = 512
	// maxRoots bounds the certificates of an answer.
	maxRoots = consensus.MaxFound / shortestCertificate
)

func syncProtocol(network string) string { return global.Topic(network, "sync") }

// syncService returns what gossip needs to pass the requests of peers to a syncServer.
func syncService(policy consensus.Policy, journal *store.Journal) gossip.ServeConfig {
	server := &syncServer{policy: policy, journal: journal}
	return gossip.ServeConfig{
		Protocol:    syncProtocol(policy.Network),
		MaxRequest:  consensus.WireSize(consensus.MaxWant),
		MaxResponse: consensus.WireSize(consensus.MaxFound),
		Handler:     server.answerWant,
	}
}

// answerWant returns a Found with the certificates that the asker lacks, the oldest first (rule 7.1).
func (s *syncServer) answerWant(ctx context.Context, _ peer.ID, request []byte) ([]byte, error) {
	want, err := consensus.ReadWant(request)
	if err != nil {
		return nil, blameSender(err)
	}
	if want.Interval != s.policy.Interval { // with another interval Found is empty (rule 7.1).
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

// stillCounts reports whether an asker with this node's roster takes a certificate: those that were taken by
// a smaller quorum than their round has, or by a roster with further members, are left out (rule 7.1).
func (s *syncServer) stillCounts(entry store.Entry) bool {
	then := past.FromJournal(*entry.Term)
	term := s.policy.In(entry.Round)
	return then.Satisfies(term) && len(then.Without(term)) == 0
}

// encodeFound makes a wire.Found of reports that are encoded already.
func encodeFound(reports [][]byte) (found []byte) {
	const reportsField = 1
	for _, report := range reports {
		found = protowire.AppendTag(found, reportsField, protowire.BytesType)
		found = protowire.AppendBytes(found, report)
	}
	return found
}
