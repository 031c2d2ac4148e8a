package node

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/consensus/wire"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/global/price"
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
	syncRequested atomic.Bool      // set by syncAllSoon
	busy          sync.Map         // the peers that are reserved

	compared       atomic.Pointer[comparisons]
	finalityWanted atomic.Bool // a client is waiting for caughtUp to advance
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
	// busyPatience is how long a catch-up waits for a busy peer. It outlasts a starting node's request for the current
	// round. The next catch-up is a minute away, and may pick a peer that is also behind.
	busyPatience = 10 * time.Second
	busyPoll     = 100 * time.Millisecond
	// syncPage is the number of old rounds that a routine catch-up compares at a time. It covers a whole day if rounds
	// last five minutes or more.
	syncPage = 300
	// maxCompared limits the peers whose last catch-up is remembered.
	maxCompared = 256
	// maxOvertaken limits the responses for one range that have only known certificates.
	maxOvertaken = 8
)

func newSyncer(self identity, m memory, l *link, journal *store.Journal, k *keeper) *syncer {
	restored := m.restored
	if self.policy.DeviationThreshold > 0 { // the last price of a pair that was just added can be this old
		restored = min(restored, self.roundAgo(self.policy.Heartbeat))
	}
	s := &syncer{
		identity: self,
		engine:   m.engine,
		journal:  journal,
		keeper:   k,
		link:     l,
		metrics:  m.metrics,
		missed:   make(chan missedRound, 1),
	}
	s.compared.Store(newComparisons(restored))
	return s
}

// Run requests missed certificates from peers until ctx is canceled.
//
// A catch-up covers the rounds since the last one with the same peer, which repairs an outage or a partition at once.
// Other gaps are rare, so the routine catch-ups search the older rounds one page at a time (rule 7.4).
func (s *syncer) Run(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() { s.fetchMissed(ctx) })
	newcomers := rate.NewLimiter(rate.Every(syncInterval/syncPeers), syncPeers)
	lastSync, lastWitnesses, page := time.Now(), time.Now(), 0
	var before []peer.ID
	for global.Wait(ctx, global.UntilTick(peerPoll)) {
		peers := s.syncCandidates()
		syncRequested := s.syncRequested.Swap(false)
		requested := 0 // how many peers to query
		if syncRequested {
			s.compared.Store(newComparisons(0)) // a catch-up in flight updates the old one
			requested = syncPeers
		}
		if time.Since(lastWitnesses) >= syncInterval && s.finalityWanted.Swap(false) {
			requested = max(requested, s.witnessesNeeded())
			lastWitnesses = time.Now()
		}
		for i, id := range peers {
			isRequested := i < requested
			isNew := !slices.Contains(before, id)
			takeNewcomer := isNew && newcomers.Allow()
			isDue := time.Since(lastSync) >= syncInterval // true for the first peer at most
			if !isRequested && !takeNewcomer && !isDue {
				continue
			}
			lastSync = time.Now()
			c, counter := s.compared.Load(), page
			requests.Go(func() { s.catchUp(ctx, id, c, counter) })
			if isDue {
				page++
			}
		}
		before = peers
	}
}

// comparisons holds the start of the last successful catch-up with each peer.
type comparisons struct {
	byPeer    *lru.Cache[peer.ID, moment]
	otherwise consensus.Round // for all other peers
}

// moment is a reading of both clocks, so that it stays usable after the wall clock is set back.
type moment struct{ wall, monotonic time.Time }

func newComparisons(otherwise consensus.Round) *comparisons {
	byPeer, _ := lru.New[peer.ID, moment](maxCompared) // only fails for a size below 1
	return &comparisons{byPeer: byPeer, otherwise: otherwise}
}

// witnessesNeeded returns how many other members a node must catch up with, so that the rest can't form a quorum.
func (s *syncer) witnessesNeeded() int {
	term := s.currentTerm()
	if term.Open { // the number of members is unknown
		if len(s.cfg.BootstrapAddr) > 0 || len(s.link.topicPeers()) > 0 || s.compared.Load().byPeer.Len() > 0 {
			return max(1, term.Quorum-1)
		}
		return term.Quorum - 1
	}
	needed := max(0, min(len(term.Members), consensus.MaxSigners)-term.Quorum)
	if !term.Has(s.Address()) || needed == 0 && len(term.Members) > 1 { // a node can miss a certificate that it co-signed
		needed++
	}
	return needed
}

// caughtUp returns the latest time since which the node has caught up with enough members, or the zero time.
func (s *syncer) caughtUp() time.Time {
	if s.keeper.err() != nil { // certificates may be waiting for the journal
		return time.Time{}
	}
	now, needed := s.now().UTC(), s.witnessesNeeded()
	if needed == 0 {
		return now
	}
	term, byPeer := s.currentTerm(), s.compared.Load().byPeer
	var ages []time.Duration
	for _, id := range byPeer.Keys() {
		if began, ok := byPeer.Peek(id); ok && term.Has(s.link.addresses.of(id)) {
			ages = append(ages, max(now.Sub(began.wall), time.Since(began.monotonic)))
		}
	}
	if len(ages) < needed {
		return time.Time{}
	}
	slices.Sort(ages)
	return now.Add(-ages[needed-1])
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

// syncAllSoon makes Run forget its earlier catch-ups, and query two peers in its next pass.
func (s *syncer) syncAllSoon() { s.syncRequested.Store(true) }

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

// reserve claims a peer until release, and reports false if it is busy. A peer serves one request at a time.
func (s *syncer) reserve(id peer.ID) bool {
	_, busy := s.busy.LoadOrStore(id, true)
	return !busy
}

// reserveWhenFree is like reserve, but waits up to busyPatience for a busy peer.
func (s *syncer) reserveWhenFree(ctx context.Context, id peer.ID) bool {
	deadline := time.Now().Add(busyPatience)
	for !s.reserve(id) {
		if !time.Now().Before(deadline) || !global.Wait(ctx, busyPoll) {
			return false
		}
	}
	return true
}

func (s *syncer) release(id peer.ID) { s.busy.Delete(id) }

// catchUp requests the missing certificates of the newest page, of the rounds since the last catch-up with the peer,
// and of one older page, which the counter selects in rotation. A gap in that page is unlikely to be the only one, so it
// then requests everything. The newest page goes first, so that a peer that never responds costs little.
func (s *syncer) catchUp(ctx context.Context, id peer.ID, compared *comparisons, counter int) {
	if !s.reserveWhenFree(ctx, id) {
		s.log.Debug("catch-up skipped because the peer is busy", "peer", id)
		return
	}
	defer s.release(id)

	began := moment{wall: s.now(), monotonic: time.Now()}
	now, step := s.policy.RoundAt(began.wall), consensus.Round(s.policy.Interval/time.Second)
	oldest, length := s.policy.WantFrom(now), syncPage*step
	pageBefore := func(r consensus.Round) consensus.Round { return max(oldest+length, r-r%step) - length }
	recent := pageBefore(now)
	if _, ok := s.fetchRange(ctx, id, recent, now); !ok {
		return
	}
	if recent == oldest {
		compared.byPeer.Add(id, began)
		return
	}
	since := compared.otherwise
	if last, found := compared.byPeer.Get(id); found {
		since = s.policy.RoundAt(last.wall)
	}
	if since > now { // the clock was set back
		since = 0
	}
	if since < recent+length/2 { // the rounds just before since may have reached the peer later
		if _, ok := s.fetchRange(ctx, id, pageBefore(since), recent); !ok {
			return
		}
	}
	pages := (recent - oldest + length - 1) / length
	until := recent - consensus.Round(counter)%pages*length
	fetched, ok := s.fetchRange(ctx, id, pageBefore(until), until)
	if fetched > 0 {
		_, ok = s.fetchRange(ctx, id, oldest, recent)
	}
	if ok {
		compared.byPeer.Add(id, began)
	}
}

// fetchRange requests a range of rounds from a peer (rule 7.1), and returns the number of new certificates and whether
// it succeeded. If the peer has a round of another interval, it continues from there with a step that divides both.
// A smaller step may need several requests for the range. The caller must have reserved the peer.
func (s *syncer) fetchRange(ctx context.Context, id peer.ID, oldest, until consensus.Round) (total int, _ bool) {
	grid := s.policy
	var overtaken []consensus.Round // the last rounds of responses with nothing new
	for ctx.Err() == nil && len(overtaken) < maxOvertaken {
		from := max(oldest, grid.WantFrom(until))
		fetched, last, ok := s.syncWithPeer(ctx, id, &grid, from, until)
		switch step := consensus.Round(grid.Interval / time.Second); {
		case fetched > 0: // the response may have been truncated
			total += fetched
		case last%step != 0:
			for r := last; r%step != 0; { // Euclid's algorithm
				r, step = step, r%step
			}
			grid.Interval, until = time.Duration(step)*time.Second, last
		case ok && last != 0 && !slices.Contains(overtaken, last): // another peer was faster, but there may be more
			overtaken = append(overtaken, last)
		case ok && from > oldest:
			until = from - step
		default:
			return total, ok
		}
	}
	return total, false
}

// fetchRound requests one round's certificates from count peers, and waits until they respond or ctx is done.
// It skips busy peers, because waiting for them would delay the node's observation.
func (s *syncer) fetchRound(ctx context.Context, round consensus.Round, count int) {
	var requests sync.WaitGroup
	peers := s.syncCandidates()
	for _, id := range peers[:min(count, len(peers))] {
		if !s.reserve(id) {
			continue
		}
		requests.Go(func() {
			defer s.release(id)
			s.syncWithPeer(ctx, id, &s.policy, round, round)
		})
	}
	requests.Wait()
}

// syncWithPeer fetches certificates from a peer that the caller has reserved, and logs and counts the result.
// It returns the results of fetchCertificates, and whether the exchange succeeded.
func (s *syncer) syncWithPeer(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) (fetched int, last consensus.Round, ok bool) {
	fetched, last, err := s.fetchCertificates(ctx, id, grid, from, until)
	s.metrics.countSync(fetched, err)
	if err != nil {
		s.log.Debug("certificate sync failed", "peer", id, "err", err)
	}
	return fetched, last, err == nil
}

// fetchCertificates performs one exchange with a peer, and writes the new certificates to the journal.
// It returns their number, and the round of the last valid certificate, new or not.
func (s *syncer) fetchCertificates(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) (int, consensus.Round, error) {
	certificates, err := s.requestCertificates(ctx, id, grid, from, until)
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

// requestCertificates sends a Want to a peer, and returns the valid certificates of its Found.
func (s *syncer) requestCertificates(
	ctx context.Context, id peer.ID, grid *consensus.Policy, from, until consensus.Round,
) ([]*consensus.Certificate, error) {
	want, err := s.buildWant(ctx, grid, from, until)
	if err != nil {
		return nil, err
	}
	found, err := s.link.network.Request(ctx, id, syncProtocol(s.policy.Network), want)
	if err != nil {
		return nil, err
	}
	certificates, err := s.verifyFound(found, from, lastSecond(until, grid.Interval))
	if errors.Is(err, consensus.ErrRejected) {
		s.link.network.Penalize(id)
	}
	return certificates, err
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
