package health

import (
	"slices"
	"time"

	"github.com/gossip-price/gossip-price/node/status/agreement"
	"github.com/gossip-price/gossip-price/node/status/members"
)

// startTime is how long a node may take to find its peers, fetch its prices and hear the others' status heartbeats.
const startTime = 10 * time.Second

// isStarting reports whether the node has just started, and all its problems may be due to that.
func (r *Report) isStarting(problems [][]Check) bool {
	if !r.isRecent(r.Started) || slices.ContainsFunc(slices.Concat(problems...), r.showsFault) {
		return false
	}
	for _, c := range r.Network.counts {
		for _, e := range slices.Concat(c.faulty, c.doubtful) {
			if !r.isArriving(e.member, c.verdict) {
				return false
			}
		}
	}
	return true
}

func (r *Report) isRecent(start time.Time) bool { return r.Now.Sub(start).Abs() < startTime }

// showsFault reports whether a problem is one that a healthy node doesn't have while it starts.
func (r *Report) showsFault(c Check) bool {
	switch c.Name {
	case PeersCheck, QuorumPossibleCheck, QuorumReachedCheck:
		return false
	case PriceCheck:
		return !r.Source.Fetched.IsZero() || r.Source.Err != nil
	case averagesCheck:
		return !r.Loading
	}
	return true
}

// isArriving reports whether a member that doesn't count toward the margin may only need more time to start or connect.
func (r *Report) isArriving(m *members.Member, v *agreement.Verdict) bool {
	switch vote := v.Of(m.Address); {
	case vote.IsOutlier() || v.IsTie():
		return false
	case m.LastHeard.IsZero():
		return true
	}
	isFetching := m.BlockedBy == PriceCheck
	return r.isRecent(m.Started.Time) && (isFetching || r.Network.Outlook.Doubts[m.Address] == "")
}
