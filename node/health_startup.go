package node

import (
	"context"
	"maps"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/store"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// excuseStart returns the round up to which quorum_reached assumes that no price was needed. With
// GP_DEVIATIONTHRESHOLD, a node can't know that until the next round. The journal remembers a start until a
// quorum follows it, so that restarting again doesn't renew the excuse.
func excuseStart(ctx context.Context, env environment, journal *store.Journal) consensus.Round {
	if env.policy.DeviationThreshold == 0 {
		return 0
	}
	// Errors are left to the journal check, so that a node can start on a full disk.
	if round, _ := journal.UnconfirmedStart(ctx); round != 0 && round <= env.currentRound() {
		return round
	}
	_ = journal.SetUnconfirmedStart(ctx, env.currentRound())
	return env.currentRound()
}

// excusedRound returns the result of excuseStart, lowered if the clock has been set back since.
func (n *Node) excusedRound() consensus.Round {
	n.excused.Store(min(n.excused.Load(), uint64(n.currentRound())))
	return consensus.Round(n.excused.Load())
}

// confirmStart waits for a quorum, and then lets the next restart be excused again.
func (n *Node) confirmStart(ctx context.Context) {
	for n.excused.Load() != 0 && global.Wait(ctx, global.UntilTick(health.Period)) {
		rounds := slices.Collect(maps.Values(n.history.LastRounds()))
		confirmed := len(rounds) > 0 && uint64(slices.Max(rounds)) >= n.excused.Load()
		if confirmed && n.journal.SetUnconfirmedStart(ctx, 0) == nil {
			return
		}
	}
}
