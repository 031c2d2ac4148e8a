package margin

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/gossip-price/gossip-price/consensus"
	"github.com/gossip-price/gossip-price/consensus/signing"
	"github.com/gossip-price/gossip-price/global/price"
	"github.com/gossip-price/gossip-price/node/internal/agreement"
	"github.com/gossip-price/gossip-price/node/members"
)

const participationRounds = 16

// A fault is persistent if it shows in persistentRounds of the last recentRounds in which a pair had a median.
// They need not be consecutive, so an intermittent fault is reported too.
const (
	persistentRounds = 3
	recentRounds     = 6
)

// addParticipation counts the rounds in which each member had a price, and finds its largest current deviation.
func addParticipation(n *members.Network, current []*agreement.Verdict) {
	var distinct [][]*agreement.Verdict
	for _, round := range n.Verdicts {
		var verdicts []*agreement.Verdict
		for i := range round {
			if i == 0 || !isAlike(&round[i], &round[i-1]) {
				verdicts = append(verdicts, &round[i])
			}
		}
		distinct = append(distinct, verdicts)
	}
	for i := range n.Members {
		m := &n.Members[i]
		var p members.Participation
		for k := len(distinct) - 1; k >= 0 && p.Rounds < participationRounds; k-- {
			countRound(&p, m, distinct[k])
		}
		for _, v := range current {
			d := v.Deviation(v.Of(m.Address))
			if d != nil && (p.Deviation == nil || max(*d, -*d) > max(*p.Deviation, -*p.Deviation)) {
				p.Deviation, p.Pair = d, v.Pair
			}
		}
		if m.Participation = &p; p.Rounds == 0 {
			m.Participation = nil
		}
	}
}

func countRound(p *members.Participation, m *members.Member, verdicts []*agreement.Verdict) {
	var asked, observed, outlier int // each 0 or 1
	for _, v := range verdicts {
		switch vote := v.Of(m.Address); {
		case vote.Stance == agreement.NotAsked, vote.Stance == agreement.Pending && m.Online():
		case vote.Price.IsZero():
			asked = 1
		case vote.Stance == agreement.Outlier:
			asked, observed, outlier = 1, 1, 1
		default:
			asked, observed = 1, 1
		}
	}
	p.Rounds += asked
	p.Observed += observed
	p.Outliers += outlier
}

// Tracker reports members that are online, but persistently disagree or send no price. The zero value is ready
// to use, and is safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	offline map[signing.Address]time.Time // when each current member was last seen to be offline
}

// AddProblems adds the persistent faults in n.Verdicts to n.Problems, each for the member's worst pair.
func (t *Tracker) AddProblems(n *members.Network) {
	offline := t.lastOffline(n)
	worst := map[faultKey]fault{}
	for pair := range n.Verdicts[0] {
		for key, f := range recentFaults(n, pair, offline) {
			if f.rounds > worst[key].rounds {
				worst[key] = f
			}
		}
	}
	for _, m := range n.Members {
		for _, kind := range []members.Kind{members.Outlier, members.Absent} {
			f := worst[faultKey{m.Address, kind}]
			if f.rounds < persistentRounds || !m.Online() || m.Address == n.Self { // own_prices covers this node
				continue
			}
			text := fmt.Sprintf("is online, but this node received no %s price from it", f.last.Pair)
			if kind == members.Outlier {
				text = fmt.Sprintf("is an outlier (%s %s)", f.last.Pair, f.last.Fault(f.last.Of(m.Address)))
			}
			n.Problems = append(n.Problems, members.Problem{
				Kind:    kind,
				Members: []signing.Address{m.Address},
				Text:    fmt.Sprintf("%s %s in %d of the last %d rounds", n.Names.Label(m.Address), text, f.rounds, f.of),
				Since:   consensus.Time{Time: f.first.Start()},
			})
		}
	}
	slices.SortStableFunc(n.Problems, func(a, b members.Problem) int { return a.Since.Compare(b.Since.Time) })
}

// OwnOutliers returns the pairs for which this node is repeatedly an outlier. It finds out a round before the other
// members report it.
func OwnOutliers(n *members.Network) (pairs []price.Pair) {
	for pair := range n.Verdicts[0] {
		if f := recentFaults(n, pair, nil)[faultKey{n.Self, members.Outlier}]; f.rounds >= persistentRounds-1 {
			pairs = append(pairs, f.last.Pair)
		}
	}
	return pairs
}

func (t *Tracker) lastOffline(n *members.Network) map[signing.Address]time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	offline := make(map[signing.Address]time.Time, len(n.Members))
	for _, m := range n.Members {
		if last := t.offline[m.Address]; !m.Online() {
			offline[m.Address] = n.Time.Time
		} else if !last.After(n.Time.Time) { // the clock may have been set back
			offline[m.Address] = last
		}
	}
	t.offline = offline
	return offline
}

type faultKey struct {
	member signing.Address
	kind   members.Kind
}

// fault describes how often a member failed in one way, for one pair.
type fault struct {
	rounds, of int
	first      consensus.Round
	last       *agreement.Verdict
}

func recentFaults(n *members.Network, pair int, offline map[signing.Address]time.Time) map[faultKey]fault {
	recent := make([]*agreement.Verdict, 0, recentRounds)
	for _, round := range slices.Backward(n.Verdicts) {
		if v := &round[pair]; !v.Median.IsZero() && len(recent) < recentRounds {
			recent = append(recent, v)
		}
	}
	faults := map[faultKey]fault{}
	for _, v := range recent {
		// If most members seem to have no price, the cause is more likely the pair or this node.
		isAvailable := v.Settled() || 2*v.Priced > len(v.Votes)
		for _, vote := range v.Votes {
			key := faultKey{vote.Member, members.Outlier}
			isMissing := vote.Stance == agreement.Absent || vote.Stance == agreement.NoPrice
			if isMissing && isAvailable && v.Round.Start().After(offline[vote.Member]) {
				key.kind = members.Absent
			} else if vote.Stance != agreement.Outlier {
				continue
			}
			faults[key] = fault{faults[key].rounds + 1, len(recent), v.Round, cmp.Or(faults[key].last, v)}
		}
	}
	return faults
}
