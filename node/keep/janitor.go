package keep

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/libp2p/go-libp2p/core/peer"

	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/internal/environment"
)

// Janitor runs periodic maintenance off the critical path. It saves the known peers, prunes the journal and
// checks the database user's privileges.
type Janitor struct {
	environment.Env
	Journal    *store.Journal
	Prices     store.Prices
	KnownPeers func() []peer.AddrInfo

	mu      sync.Mutex // guards the fields below
	excess  []string   // privileges that the user has but a node doesn't need
	missing []string   // privileges that a node needs but the user doesn't have
}

const (
	firstMaintenance    = 3 * time.Second
	maintenanceInterval = 10 * time.Minute
)

// Run performs maintenance until ctx is canceled.
func (j *Janitor) Run(ctx context.Context) {
	pause := firstMaintenance
	for global.Wait(ctx, pause) {
		j.SavePeers(ctx)
		j.pruneJournal(ctx)
		j.checkPrivileges(ctx)
		pause = maintenanceInterval
	}
}

// SavePeers saves the peers to dial after a restart.
func (j *Janitor) SavePeers(ctx context.Context) {
	peers, err := json.Marshal(j.KnownPeers())
	if err == nil {
		err = j.Journal.SavePeers(ctx, peers)
	}
	if err != nil && ctx.Err() == nil {
		j.Log.Warn("failed to save peers", "err", err)
	}
}

// LoadPeers returns the peers that SavePeers saved.
func LoadPeers(ctx context.Context, journal *store.Journal) ([]peer.AddrInfo, error) {
	saved, err := journal.Peers(ctx)
	if err != nil {
		return nil, err
	}
	var peers []peer.AddrInfo
	_ = json.Unmarshal(saved, &peers) // ignore entries written by another version
	return peers, nil
}

func (j *Janitor) pruneJournal(ctx context.Context) {
	err := j.Journal.Prune(ctx, j.RoundAgo(j.Config.Archive))
	if err != nil && ctx.Err() == nil {
		j.Log.Warn("failed to prune journal", "err", err)
	}
}

func (j *Janitor) checkPrivileges(ctx context.Context) {
	excess, missing, err := j.Prices.Rights(ctx)
	if err != nil {
		return // the writer already reports an unreachable database
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.excess = excess
	j.missing = missing
}

// PrivilegeProblems returns the latest result of checkPrivileges.
func (j *Janitor) PrivilegeProblems() (excess, missing []string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.excess, j.missing
}
