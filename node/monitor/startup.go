package monitor

import (
	"context"
	"maps"
	"slices"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/global"
	"github.com/gossip-price/gossip-price/node/health"
)

// ExcuseStart sets the round up to which quorum_reached assumes that no price was needed. With
// GP_DEVIATIONTHRESHOLD, a node can't know that until the next round. The journal remembers a start until a
// quorum follows it, so that restarting again doesn't renew the excuse.
func (n *Node) ExcuseStart(ctx context.Context) {
	if n.Policy.DeviationThreshold == 0 {
		return
	}
	// Errors are left to the journal check, so that a node can start on a full disk.
	round, _ := n.Keeper.Journal.UnconfirmedStart(ctx)
	if round == 0 || round > n.CurrentRound() {
		round = n.CurrentRound()
		_ = n.Keeper.Journal.SetUnconfirmedStart(ctx, round)
	}
	n.excused.Store(uint64(round))
}

// excusedRound returns the round of ExcuseStart, lowered if the clock has been set back since.
func (n *Node) excusedRound() consensus.Round {
	n.excused.Store(min(n.excused.Load(), uint64(n.CurrentRound())))
	return consensus.Round(n.excused.Load())
}

// ConfirmStart waits for a quorum, and then lets the next restart be excused again.
func (n *Node) ConfirmStart(ctx context.Context) {
	for n.excused.Load() != 0 && global.Wait(ctx, global.UntilTick(health.Period)) {
		rounds := slices.Collect(maps.Values(n.History.LastRounds()))
		confirmed := len(rounds) > 0 && uint64(slices.Max(rounds)) >= n.excused.Load()
		if confirmed && n.Keeper.Journal.SetUnconfirmedStart(ctx, 0) == nil {
			return
		}
	}
}
