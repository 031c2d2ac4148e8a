// Package catchup fetches the certificates that a node missed from its peers, and serves their requests in turn
// (rules 7.1 to 7.6 in docs/internals/protocol.md). It may use gossip, consensus, the journal and package finality,
// but not the database.
//
// Gossip delivers a message only once, so a node that was stopped or cut off is missing certificates, and can't tell
// which. It finds out in a catch-up: it tells one peer what it has for some rounds, and the peer responds with the rest. A
// node can request the last 24 hours, but comparing them all every minute would be expensive. So it divides them into
// pages of 300 rounds, and requests an older page only for a reason.
//
// A catch-up has a second purpose. The peer's response includes a statement about what the peer may have signed. Once the
// node has that statement and the peer's certificates for some rounds, the peer is a witness for those rounds. Package
// finality needs witnesses to call an answer final.
//
// For example, with one-minute rounds a page lasts five hours. A node was cut off at 05:00, and reconnects to a peer at
// 12:00. It requests:
//
//  1. The newest page, 07:00 to 12:00. The response includes the peer's statement.
//  2. 00:00 to 07:00, for the lookback, which begins at its last catch-up with the peer. The request starts one page
//     earlier, because the peer may have received earlier certificates late.
//  3. One older page, in case there is a gap that it has no reason to suspect. If that page has a new certificate, it
//     requests all older pages.
//
// The peer is then a witness from 00:00, or from earlier if it was one before. A catch-up with the same peer at 12:01
// finds its lookback within the newest page, so it has only steps 1 and 3.
//
// schedule.go decides when to catch up and with whom, and plan.go decides which rounds to request. This file carries out
// those decisions, through the requests in request.go. completeness.go reports what the catch-ups have shown, round.go
// requests single rounds, and server.go is the peer's side.
package catchup

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/roster"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/repair/finality"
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
	// WitnessedByAll is called when every member is a witness for some rounds, so the journal has all of their certificates.
	WitnessedByAll(rounds finality.Range)
}

// Config holds a Syncer's settings and dependencies.
type Config struct {
	Policy consensus.Policy
	Self   signing.Address
	// HasBootstrap is whether GP_BOOTSTRAPADDR is set, which means that the node isn't alone in an open network.
	HasBootstrap bool
	// Since is where the lookback begins in the first catch-up with each peer, usually the newest round in the journal.
	Since consensus.Round

	Peers   Peers
	Engine  *consensus.Engine // verifies certificates
	Journal *store.Journal    // only read
	Keeper  Keeper
	Now     func() time.Time
	Log     *slog.Logger
	// Synced is called after each request, with the number of new certificates.
	Synced func(fetched int, err error)
	// FoundGap, if set, reports whether the node has noticed since the last call that it is missing rounds that it needs.
	FoundGap func() bool
}

// Syncer fetches missed certificates from peers and hands them to the keeper. It is safe for concurrent use.
type Syncer struct {
	Config
	missed  chan missedRound  // capacity 1
	overdue chan overdueRound // capacity 1
	busy    sync.Map          // the peers that are reserved

	history     atomic.Pointer[history]
	startOver   atomic.Bool   // set by StartOverSoon
	hasCaughtUp atomic.Bool   // a catch-up has succeeded
	awaitedFrom atomic.Uint64 // the oldest round for which a client awaits witnesses, or nothingAwaited
}

// nothingAwaited means that no client is waiting for a final answer. It is later than every round, so any round that a
// client does await is older.
const nothingAwaited = finality.EndOfTime

// New returns a Syncer. Call Run to start it.
func New(cfg Config) *Syncer {
	s := &Syncer{Config: cfg, missed: make(chan missedRound, 1), overdue: make(chan overdueRound, 1)}
	s.history.Store(newHistory(cfg.Since))
	s.awaitedFrom.Store(uint64(nothingAwaited))
	return s
}

// history holds the last successful catch-up with each peer. A catch-up that fails leaves it unchanged, so the next one
// with that peer makes up for it.
type history struct {
	byPeer *lru.Cache[peer.ID, pastCatchUp]
	// firstSince is where the lookback begins in the first catch-up with a peer.
	firstSince consensus.Round
}

// pastCatchUp is a successful catch-up.
type pastCatchUp struct {
	witness finality.Witness // the peer's statement, and the rounds that it is a witness for
	// When the catch-up began, by both clocks, so that its age is known even after the wall clock is set back.
	wall, monotonic time.Time
}

// maxHistory limits the peers in a history.
const maxHistory = 256

func newHistory(firstSince consensus.Round) *history {
	byPeer, _ := lru.New[peer.ID, pastCatchUp](maxHistory) // only fails for a size below 1
	return &history{byPeer: byPeer, firstSince: firstSince}
}

// StartOverSoon makes Run forget its history, and with it all witnesses, and catch up with two peers in its next pass.
// From then on, the first catch-up with each peer requests every page.
func (s *Syncer) StartOverSoon() { s.startOver.Store(true) }

// Run requests missed certificates from peers until ctx is canceled. Each catch-up runs in its own goroutine, so that a
// slow peer doesn't delay the others.
func (s *Syncer) Run(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { s.fetchMissed(ctx) })
	running.Go(func() { s.fetchOverdue(ctx) })

	schedule := newSchedule(time.Now())
	for global.Wait(ctx, global.UntilTick(passInterval)) {
		for _, j := range s.dueJobs(schedule) {
			h := s.history.Load()
			running.Go(func() {
				s.catchUp(ctx, j, h)
				if rounds, ok := s.Evidence().WitnessedByAll(); ok {
					s.Keeper.WitnessedByAll(rounds)
				}
			})
		}
	}
}

// dueJobs returns the catch-ups to start in this pass, including those that FoundGap, StartOverSoon and
// GatherWitnessesSoon have asked for.
func (s *Syncer) dueJobs(schedule *schedule) []job {
	peers, now := s.membersFirst(), time.Now()
	d := demand{awaitedFrom: nothingAwaited}
	if s.FoundGap != nil && schedule.gaps.TokensAt(now) >= 1 && s.FoundGap() {
		schedule.gaps.AllowN(now, 1)
		d.peers = peersForGap
	}
	if s.startOver.Swap(false) {
		s.history.Store(newHistory(finality.BeginningOfTime)) // a catch-up in flight updates the old one
		d.peers = peersToStartOver
	}
	if s.oldestAwaited() != nothingAwaited && schedule.gatherings.AllowN(now, 1) {
		term := s.currentTerm()
		d.peers = max(d.peers, len(term.Members), term.Quorum) // an open network has a quorum, but no list of members
		d.awaitedFrom = consensus.Round(s.awaitedFrom.Swap(uint64(nothingAwaited)))
	}
	return schedule.choose(now, peers, d)
}

func (s *Syncer) oldestAwaited() consensus.Round { return consensus.Round(s.awaitedFrom.Load()) }

func (s *Syncer) currentTerm() roster.Term { return s.Policy.At(s.Now()) }

// membersFirst returns the connected peers in random order, except that members precede the others.
func (s *Syncer) membersFirst() []peer.ID {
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

// catchUp fetches the certificates that a peer has and this node doesn't. If it succeeds, it adds the peer to the history
// as a witness. If it fails, the certificates that it has fetched so far are still kept.
//
// The newest page goes first, so that a peer that never responds costs only one small request.
func (s *Syncer) catchUp(ctx context.Context, j job, h *history) {
	if !s.reserveWhenFree(ctx, j.peer) {
		s.Log.Debug("catch-up skipped because the peer is busy", "peer", j.peer)
		return
	}
	defer s.release(j.peer)

	wall, monotonic := s.Now(), time.Now()
	pages := pagesAt(&s.Policy, s.Policy.RoundAt(wall))
	newest := s.fetch(ctx, j.peer, pages.newestRequest())
	if !newest.ok {
		return
	}

	witness := finality.Witness{Statement: newest.statement, From: pages.newestFrom}
	if pages.hasOlder() {
		p := plan{pages: pages, statement: newest.statement, since: h.firstSince, awaitedFrom: j.awaitedFrom, turn: j.turn}
		if last, found := h.byPeer.Get(j.peer); found {
			p.since, p.previous = s.Policy.RoundAt(last.wall), &last.witness
		}
		var ok bool
		if witness.From, ok = s.fetchOlderPages(ctx, j.peer, p); !ok {
			return
		}
	}
	if witness.From <= pages.oldest { // no request can go back further, and older rounds are left to the gap finder
		witness.From = finality.BeginningOfTime
	}
	h.byPeer.Add(j.peer, pastCatchUp{witness: witness, wall: wall, monotonic: monotonic})
	s.hasCaughtUp.Store(true)
}

// fetchOlderPages sends a plan's requests. It returns the oldest round that the peer is a witness for, and whether the
// catch-up succeeded.
func (s *Syncer) fetchOlderPages(ctx context.Context, id peer.ID, p plan) (witnessFrom consensus.Round, ok bool) {
	witnessFrom, gaps := p.pages.newestFrom, 0
	if p.previous != nil {
		witnessFrom, gaps = s.updateWitness(ctx, id, p)
	}

	// Certificates in the lookback are expected, so they don't count as gaps.
	if lookback, needed := p.lookbackRequest(witnessFrom); needed {
		if !s.fetch(ctx, id, lookback).ok {
			return witnessFrom, false
		}
		witnessFrom = min(witnessFrom, lookback.first)
	}

	// A search only repairs gaps. The peer doesn't become a witness for the rounds that it covers.
	search := s.fetch(ctx, id, p.routineSearchRequest())
	if gaps += search.fetched; gaps > 0 {
		search = s.fetch(ctx, id, p.fullSearchRequest())
	}
	return witnessFrom, search.ok
}

// updateWitness fetches what the node needs in order to apply a peer's new statement to older rounds (rule 7.6). It
// returns the oldest round that the peer is a witness for, and the number of new certificates. A request that fails here
// doesn't fail the catch-up. It only leaves the peer a witness for fewer rounds.
//
// Suppose that the peer is a witness from 00:00, and its previous statement listed the round of 03:00 as unsettled. If
// the new statement doesn't, the peer may have obtained a certificate for 03:00. The node must fetch that round before it
// relies on the new statement, or it could conclude that nothing was signed at 03:00.
func (s *Syncer) updateWitness(ctx context.Context, id peer.ID, p plan) (witnessFrom consensus.Round, fetched int) {
	settled := s.fetch(ctx, id, p.settledRequests()...)
	if !settled.ok {
		return p.pages.newestFrom, settled.fetched
	}

	// The node's own statement is read only here, because the certificates above may have settled some of its rounds.
	requests, extendedFrom := p.extensionRequests(s.Keeper.Statement())
	extension := s.fetch(ctx, id, requests...)
	fetched = settled.fetched + extension.fetched
	if !extension.ok {
		return p.previous.From, fetched
	}
	return extendedFrom, fetched
}
