package relay

import (
	"slices"

	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/health"
)

// A relay keeps pushing a paused pair, so that the contract's owner can see whether the price has recovered. It also
// stays ready, because otherwise the pause would hide any fault of the other pairs.

const pauseRemedy = "Once the price is right, the contract's owner must send the call from " +
	"`gossip-price contract resume`."

// isPaused reports whether the contract hid r.Pairs[i] from consumers at the last poll.
func (s *status) isPaused(i int) bool { return i < len(s.seen) && s.seen[i].Paused }

func (r *Relay) pausedPairs() (paused []price.Pair) {
	s := r.snapshot()
	for i, pair := range r.Pairs {
		if s.isPaused(i) {
			paused = append(paused, pair)
		}
	}
	return paused
}

// withPauses adds the paused pairs to the chain check.
func (r *Relay) withPauses(check health.Check) health.Check {
	paused := r.pausedPairs()
	if len(paused) == 0 {
		return check
	}
	check.Detail += "; paused on chain: " + health.Named(paused, ", ")
	if check.State == health.OK {
		check.State, check.Meaning, check.Remedy = health.Warning, "Consumers get no price for a paused pair.", pauseRemedy
	}
	return check
}

// reportPauses logs each change of the paused pairs.
func (r *Relay) reportPauses() {
	paused := r.pausedPairs()
	switch {
	case slices.Equal(paused, r.reported.paused):
	case len(paused) == 0:
		r.Log.Info("no pair is paused on chain")
	default:
		r.Log.Warn("pairs are paused on chain", "pairs", health.Named(paused, ", "), "remedy", pauseRemedy)
	}
	r.reported.paused = paused
}
