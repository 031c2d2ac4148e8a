package node

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
)

// janitor does the chores that no price waits for: it saves the known peers, prunes the journal, and checks
// the rights of the database user.
type janitor struct {
	identity
	stores
	link *link

	mu      sync.Mutex // guards what follows
	excess  []string   // rights that the user has and a node does not need
	missing []string   // rights that a node needs and the user lacks
}

const (
	firstChores = 3 * time.Second
	chorePeriod = 10 * time.Minute
)

func newJanitor(self identity, s stores, l *link) *janitor {
	return &janitor{identity: self, stores: s, link: l}
}

// Run does the chores until ctx ends.
func (j *janitor) Run(ctx context.Context) {
	pause := firstChores
	for global.Wait(ctx, pause) {
		j.savePeers(ctx)
		j.pruneJournal(ctx)
		j.checkRights(ctx)
		pause = chorePeriod
	}
}

// savePeers remembers which peers to dial after the next start.
func (j *janitor) savePeers(ctx context.Context) {
	peers, err := json.Marshal(j.link.network.Known())
	if err == nil {
		err = j.journal.SavePeers(ctx, peers)
	}
	if err != nil && ctx.Err() == nil {
		j.log.Warn("save peers", "err", err)
	}
}

// loadPeers returns what savePeers has saved.
func loadPeers(ctx context.Context, journal *store.Journal) ([]peer.AddrInfo, error) {
	saved, err := journal.Peers(ctx)
	if err != nil {
		return nil, err
	}
	var peers []peer.AddrInfo
	_ = json.Unmarshal(saved, &peers) // ignore entries written by another version
	return peers, nil
}

func (j *janitor) pruneJournal(ctx context.Context) {
	err := j.journal.Prune(ctx, j.roundAgo(j.cfg.Archive))
	if err != nil && ctx.Err() == nil {
		j.log.Warn("keep journal in order", "err", err)
	}
}

func (j *janitor) checkRights(ctx context.Context) {
	excess, missing, err := j.prices.Rights(ctx)
	if err != nil {
		return // the writer reports a store that does not answer
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.excess = excess
	j.missing = missing
}

// wrongRights returns what checkRights last found.
func (j *janitor) wrongRights() (excess, missing []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.excess, j.missing
}
