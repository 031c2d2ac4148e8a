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

// janitor runs periodic maintenance off the critical path. It saves the known peers, prunes the journal and
// checks the database user's privileges.
type janitor struct {
	environment
	stores
	link *link

	mu      sync.Mutex // guards the fields below
	excess  []string   // privileges that the user has but a node doesn't need
	missing []string   // privileges that a node needs but the user doesn't have
}

const (
	firstMaintenance    = 3 * time.Second
	maintenanceInterval = 10 * time.Minute
)

func newJanitor(env environment, s stores, l *link) *janitor {
	return &janitor{environment: env, stores: s, link: l}
}

// Run performs maintenance until ctx is canceled.
func (j *janitor) Run(ctx context.Context) {
	pause := firstMaintenance
	for global.Wait(ctx, pause) {
		j.savePeers(ctx)
		j.pruneJournal(ctx)
		j.checkPrivileges(ctx)
		pause = maintenanceInterval
	}
}

// savePeers saves the peers to dial after a restart.
func (j *janitor) savePeers(ctx context.Context) {
	peers, err := json.Marshal(j.link.network.Known())
	if err == nil {
		err = j.journal.SavePeers(ctx, peers)
	}
	if err != nil && ctx.Err() == nil {
		j.log.Warn("failed to save peers", "err", err)
	}
}

// loadPeers returns the peers that savePeers saved.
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
		j.log.Warn("failed to prune journal", "err", err)
	}
}

func (j *janitor) checkPrivileges(ctx context.Context) {
	excess, missing, err := j.prices.Rights(ctx)
	if err != nil {
		return // the writer already reports an unreachable database
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.excess = excess
	j.missing = missing
}

// privilegeProblems returns the latest result of checkPrivileges.
func (j *janitor) privilegeProblems() (excess, missing []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.excess, j.missing
}
