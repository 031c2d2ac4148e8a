package metrics

import (
	"time"

	"github.com/gossip-price/gossip-price/consensus"
)

const (
	// joinTime is how long a node may need to find its peers after startup. Rounds that begin during that time
	// aren't counted as missed, so a restart doesn't raise the counter.
	joinTime = 30 * time.Second
	// lateCertificate is how long, on top of GP_CLOCKSKEW, a certificate may arrive after its round ends.
	lateCertificate = 5 * time.Second
)

// missedRounds counts the rounds in which a pair got no price. It needs no timer, because each price and each
// scrape accounts for the gap since the last decided round.
type missedRounds struct {
	policy  *consensus.Policy
	decided consensus.Round // the newest round that has a price, needs none, or was counted as missed
	count   int64
}

func newMissedRounds(policy *consensus.Policy, now time.Time) *missedRounds {
	return &missedRounds{policy: policy, decided: policy.RoundAt(now.Add(joinTime))}
}

// recordPrice records a round that has a certificate or needs none.
func (m *missedRounds) recordPrice(round consensus.Round) {
	m.countUntil(m.policy.RoundAt(round.Start().Add(-m.policy.Interval)))
	m.decided = max(m.decided, round)
}

// total returns the number of finished rounds without a price.
func (m *missedRounds) total(now time.Time) int64 {
	m.decided = min(m.decided, m.policy.RoundAt(now.Add(joinTime))) // the clock may have been set back
	m.countUntil(m.policy.RoundAt(now.Add(-m.policy.Interval - m.policy.ClockSkew - lateCertificate)))
	return m.count
}

// countUntil counts every undecided round up to and including last as missed.
func (m *missedRounds) countUntil(last consensus.Round) {
	if last > m.decided {
		m.count += int64(last.Start().Sub(m.decided.Start()) / m.policy.Interval)
		m.decided = last
	}
}
