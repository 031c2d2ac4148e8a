// Package catchup fetches the certificates that a node missed from its peers, and serves their requests in turn.
// See rules 7.1 to 7.6 in docs/internals/protocol.md.
package catchup

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"
	"golang.org/x/time/rate"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/finality"
)

// Peers is a node's connection to the other nodes.
type Peers interface {
	// TopicPeers returns the connected gossip nodes. The caller may modify the slice.
	TopicPeers() []peer.ID
	// AddressOf returns a peer's signer address, or zero if it has none.
	AddressOf(id peer.ID) signing.Address
	// HeardSince reports whether gossip has arrived from a peer since t.
	HeardSince(id peer.ID, t time.Time) bool
	// Request sends a request to one of a peer's services, and returns the response.
	Request(ctx context.Context, id peer.ID, protocol string, request []byte) ([]byte, error)
	// Penalize lowers the score of a peer that sent an invalid response.
	Penalize(id peer.ID)
}

// Keeper writes certificates to the journal.
type Keeper interface {
	// KeepFetched writes verified certificates, and returns how many were new.
	KeepFetched(ctx context.Context, list []*consensus.Certificate) (int, error)
	// Statement returns what the node can say about its own signing.
	Statement() finality.Statement
	// Completed is called when the journal has every member's certificates for some rounds.
	Completed(rounds finality.Span)
}

// Config holds a Syncer's settings and dependencies.
type Config struct {
	Policy consensus.Policy
	Self   signing.Address
	// HasBootstrap is whether GP_BOOTSTRAPADDR is set, which means that the node isn't alone in an open network.
	HasBootstrap bool
	// Since is the round that the first catch-up with each peer goes back to.
	Since consensus.Round

	Peers   Peers
	Engine  *consensus.Engine // verifies certificates
	Journal *store.Journal    // only read
	Keeper  Keeper
	Now     func() time.Time
	Log     *slog.Logger
	// Synced is called after each request, with the number of new certificates.
	Synced func(fetched int, err error)
}

// Syncer fetches missed certificates from peers and hands them to the keeper. It is safe for concurrent use.
type Syncer struct {
	Config
	missed        chan missedRound  // capacity 1
	overdue       chan overdueRound // capacity 1
	syncRequested atomic.Bool       // set by SyncAllSoon
	busy          sync.Map          // the peers that are reserved

	compared    atomic.Pointer[comparisons]
	unconfirmed atomic.Uint64 // the oldest round that ConfirmSoon was called for, or 0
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
	// syncPage is the number of old rounds that a routine catch-up compares at a time. It covers a whole day if rounds
	// last five minutes or more. Searching a day takes 20 minutes with 15-second rounds, and five hours with
	// 1-second ones.
	syncPage = 300
	// maxCompared limits the peers whose last catch-up is remembered.
	maxCompared = 256
)

// New returns a Syncer. Call Run to start it.
func New(cfg Config) *Syncer {
	s := &Syncer{Config: cfg, missed: make(chan missedRound, 1), overdue: make(chan overdueRound, 1)}
	s.compared.Store(newComparisons(cfg.Since))
	return s
}

func (s *Syncer) currentTerm() roster.Term { return s.Policy.At(s.Now()) }

// Run requests missed certificates from peers until ctx is canceled.
//
// A catch-up covers the rounds since the last one with the same peer, which repairs an outage or a partition at once.
// Other gaps are rare, so the routine catch-ups search the older rounds one page at a time (rule 7.4).
func (s *Syncer) Run(ctx context.Context) {
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() { s.fetchMissed(ctx) })
	requests.Go(func() { s.fetchOverdue(ctx) })
	newcomers := rate.NewLimiter(rate.Every(syncInterval/syncPeers), syncPeers)
	lastSync, page := time.Now(), 0
	var lastWitnesses time.Time
	var before []peer.ID
	for global.Wait(ctx, global.UntilTick(peerPoll)) {
		peers := s.syncCandidates()
		syncRequested := s.syncRequested.Swap(false)
		requested := 0 // how many peers to query
		if syncRequested {
			s.compared.Store(newComparisons(0)) // a catch-up in flight updates the old one
			requested = syncPeers
		}
		var unconfirmed consensus.Round
		if time.Since(lastWitnesses) >= syncInterval && s.unconfirmed.Load() != 0 {
			unconfirmed, lastWitnesses = consensus.Round(s.unconfirmed.Swap(0)), time.Now()
			requested = max(requested, s.currentTerm().Quorum, len(s.currentTerm().Members))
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
			requests.Go(func() {
				s.catchUp(ctx, id, c, counter, unconfirmed)
				if rounds, ok := s.Evidence().HeardFromEveryone(); ok {
					s.Keeper.Completed(rounds)
				}
			})
			if isDue {
				page++
			}
		}
		before = peers
	}
}

// comparisons holds the last successful catch-up with each peer.
type comparisons struct {
	byPeer    *lru.Cache[peer.ID, comparison]
	otherwise consensus.Round // for all other peers
}

// comparison is a successful catch-up.
type comparison struct {
	finality.Witness
	// When it began, by both clocks, so that it stays usable after the wall clock is set back.
	wall, monotonic time.Time
}

func newComparisons(otherwise consensus.Round) *comparisons {
	byPeer, _ := lru.New[peer.ID, comparison](maxCompared) // only fails for a size below 1
	return &comparisons{byPeer: byPeer, otherwise: otherwise}
}

// SyncAllSoon makes Run forget its earlier catch-ups, and query two peers in its next pass.
func (s *Syncer) SyncAllSoon() { s.syncRequested.Store(true) }

// syncCandidates returns the topic peers in random order, members first.
func (s *Syncer) syncCandidates() []peer.ID {
	peers := s.Peers.TopicPeers()
	rand.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
	term := s.currentTerm()
	var members, others []peer.ID
	for _, id := range peers {
		if term.Has(s.Peers.AddressOf(id)) {
			members = append(members, id)
		} else {
			others = append(others, id)
		}
	}
	return append(members, others...)
}

// pages divides the rounds that a node wants into pages of syncPage rounds, counting back from the current round.
type pages struct {
	step   consensus.Round // the interval
	oldest consensus.Round
	recent consensus.Round // where the newest page begins
}

func (s *Syncer) pagesAt(now consensus.Round) pages {
	p := pages{step: consensus.Round(s.Policy.Interval / time.Second), oldest: s.Policy.WantFrom(now)}
	p.recent = p.before(now)
	return p
}

func (p pages) length() consensus.Round { return syncPage * p.step }

// before returns the first round of the page that ends with r.
func (p pages) before(r consensus.Round) consensus.Round {
	return max(p.oldest+p.length(), r-r%p.step) - p.length()
}

// older returns the last round of one of the older pages, which the counter selects in rotation.
func (p pages) older(counter int) consensus.Round {
	count := (p.recent - p.oldest + p.length() - 1) / p.length()
	return p.recent - consensus.Round(counter)%count*p.length()
}

// catchUp requests the missing certificates of the newest page, of the rounds since the last catch-up with the peer,
// and of one older page, which the counter selects in rotation. A gap in that page is unlikely to be the only one, so it
// then requests everything. The newest page goes first, so that a peer that never responds costs little.
//
// For rule 7.6, it also goes back to unconfirmed, unless that is 0 or an earlier catch-up with the peer covered it.
func (s *Syncer) catchUp(
	ctx context.Context, id peer.ID, compared *comparisons, counter int, unconfirmed consensus.Round,
) {
	if !s.reserveWhenFree(ctx, id) {
		s.Log.Debug("catch-up skipped because the peer is busy", "peer", id)
		return
	}
	defer s.release(id)

	result := comparison{wall: s.Now(), monotonic: time.Now()}
	now := s.Policy.RoundAt(result.wall)
	p := s.pagesAt(now)
	newest := s.fetchRange(ctx, id, p.recent, now)
	if !newest.ok {
		return
	}
	result.Statement = newest.statement
	if p.recent == p.oldest {
		compared.byPeer.Add(id, result)
		return
	}

	since, fetchedOld := compared.otherwise, 0
	result.From = p.recent
	if last, found := compared.byPeer.Get(id); found {
		since = s.Policy.RoundAt(last.wall)
		if result.Before > last.Before { // the new statement also counts for the rounds in between
			since = min(since, last.Before)
		}
		result.From, fetchedOld = s.renewWitness(ctx, id, p, last.Witness, result.Statement)
	}
	if since > now { // the clock was set back
		since = 0
	}
	if unconfirmed != 0 && unconfirmed < result.From {
		since = min(since, unconfirmed)
	}
	if since < p.recent+p.length()/2 { // the rounds just before since may have reached the peer later
		if !s.fetchRange(ctx, id, p.before(since), p.recent).ok {
			return
		}
		result.From = min(result.From, p.before(since))
	}
	if result.From <= p.oldest { // older rounds are left to the gap finder
		result.From = 0
	}

	until := p.older(counter)
	older := s.fetchRange(ctx, id, p.before(until), until)
	if fetchedOld+older.fetched > 0 {
		older = s.fetchRange(ctx, id, p.oldest, p.recent)
	}
	if older.ok {
		compared.byPeer.Add(id, result)
	}
}

// renewWitness keeps a peer a witness under its next statement (rule 7.6), by requesting the rounds that it has settled
// since its last one. It returns the oldest round for which the peer is now a witness, and the number of new
// certificates.
//
// After a crash, this node can settle its own rounds only once every member is a witness for them. Until then, each call
// goes back one more page.
func (s *Syncer) renewWitness(
	ctx context.Context, id peer.ID, p pages, last finality.Witness, next finality.Statement,
) (from consensus.Round, fetched int) {
	fetch := func(first, until consensus.Round) (ok bool) {
		first, until = max(first, p.oldest), min(until, p.recent-1)
		if first > until {
			return true
		}
		o := s.fetchRange(ctx, id, first-first%p.step, until-until%p.step+p.step)
		fetched += o.fetched
		return o.ok
	}
	for _, settled := range next.SettledSince(last.Statement) {
		if !fetch(max(settled.First, last.From), settled.Last) {
			return p.recent, fetched
		}
	}
	further := min(last.From, p.before(last.From))
	if s.Keeper.Statement().HasUnsettled(finality.Span{First: p.oldest, Last: last.From}) && fetch(further, last.From) {
		return further, fetched
	}
	return last.From, fetched
}
